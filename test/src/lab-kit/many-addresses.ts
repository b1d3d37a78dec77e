// A lab in which three nodes, of Systole or keepalived, share many addresses in front of a client. `alpha` is preferred, and then `bravo`.
// Systole's cluster is made by `init` and `join`; the third node gives it consensus.
import type { ChildProcess } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import type { Sweep, Traffic } from "./address-users.js";
import type { Host } from "./host.js";
import { formCluster } from "./init-and-join.js";
import type { LabNode } from "./lab-node.js";
import { Lab } from "./lab.js";
import { memberLines, THREE, TWO, yamlFiles } from "./machine-files.js";
import { LabError, waitFor } from "./wait.js";

type Name = (typeof THREE)[number];

export interface ManyAddressesOptions {
  readonly implementation: "systole" | "keepalived";
  /** How many addresses there are of each family. */
  readonly ipv4: number;
  readonly ipv6: number;
  /** Each address is a group of its own. keepalived has one instance in any case, because an interface can have only 255. */
  readonly asGroups: boolean;
  /** Systole's `deadtime`, instead of `DEAD_MS`. */
  readonly deadMs?: number;
  /** Systole runs only on `alpha` and `bravo`, with a file that is written by hand and has no rules of placement. */
  readonly isPair?: boolean;
}

const USERS = fileURLToPath(new URL("../../dist/lab-kit/address-users.js", import.meta.url));
const PATIENCE_MS = 120_000;
const ADVERT_MS = 830;
const PRIORITIES = { alpha: 150, bravo: 100, charlie: 50 } as const;
/** The silence after which the other node takes over: `deadtime`, and the master-down interval of RFC 5798. */
export const DEAD_MS = {
  systole: 3000,
  keepalived: ADVERT_MS * (3 + (256 - PRIORITIES.bravo) / 256),
} as const;
/** keepalived sends only this many addresses in its advertisements. */
const ADVERTISED = 20;

/** A program that answers each line with a line of JSON. */
class Dialogue {
  readonly #child: ChildProcess;
  readonly #lines: AsyncIterator<string>;

  constructor(host: Host, args: readonly string[]) {
    this.#child = host.spawn([process.execPath, USERS, ...args], ["pipe", "pipe", "inherit"]);
    if (this.#child.stdout === null) throw new LabError("the program has no output");
    this.#lines = createInterface({ input: this.#child.stdout })[Symbol.asyncIterator]();
  }

  async answer(line?: string): Promise<unknown> {
    if (line !== undefined) this.#child.stdin?.write(`${line}\n`);
    const { value, done } = await this.#lines.next();
    if (done === true) throw new LabError("the users of the addresses have ended");
    return JSON.parse(value);
  }
}

export class ManyAddresses {
  private constructor(
    readonly hosts: Lab,
    readonly addresses: readonly string[],
    private readonly options: ManyAddressesOptions,
    private readonly users: Dialogue,
  ) {}

  /** No daemon runs yet. */
  static async open(options: ManyAddressesOptions): Promise<ManyAddresses> {
    const addresses = [
      ...Array.from(
        { length: options.ipv4 },
        (_, at) => `10.20.${String(at >> 7)}.${String((at & 127) + 1)}`,
      ),
      ...Array.from({ length: options.ipv6 }, (_, at) => `fd20::1:${(at + 1).toString(16)}`),
    ];
    const hosts = await Lab.withFiles({ nodes: THREE });
    try {
      for (const [index, host] of [...hosts.nodes.map((node) => node.host), hosts.client].entries()) {
        const own = [`10.20.255.${String(index + 1)}/16`, `fd20::${String(index + 1)}/64 nodad`];
        await host.must(["ip", "-batch", "-"], own.map((one) => `address add dev eth0 ${one}\n`).join(""));
      }
      for (const [index, name] of THREE.entries()) {
        const node = hosts.node(name);
        node.write([{ path: "/etc/keepalived/keepalived.conf", text: keepalivedConf(name, addresses) }]);
        node.become(options.implementation);
        await new Dialogue(node.host, ["serve", name, `fd20::${String(index + 1)}`]).answer();
      }
      await knowNeighbours(hosts, addresses);
      const users = new Dialogue(hosts.client, ["ask", ...addresses]);
      await users.answer();
      return new ManyAddresses(hosts, addresses, options, users);
    } catch (error) {
      await hosts.close();
      throw error;
    }
  }

  node(name: Name): LabNode {
    return this.hosts.node(name);
  }

  /** Resolves when `alpha` answers at all addresses, and the cluster is at rest. */
  async start(): Promise<void> {
    const { implementation, deadMs = DEAD_MS.systole, isPair = false } = this.options;
    const settings = `timings: { keepalive: 500ms, deadtime: ${String(deadMs)}ms }`;
    const groups = groupsYaml(this.addresses, this.options);
    if (implementation === "keepalived") for (const name of THREE) await this.node(name).start();
    else if (isPair) {
      const files = yamlFiles(`cluster: many-addresses\n${settings}\n${memberLines(TWO)}\n${groups}`);
      for (const name of TWO) this.node(name).write(files);
      for (const name of TWO) await this.node(name).start();
    } else await formCluster(this.hosts, { settings, apply: groups });
    await this.untilHolds("alpha", this.addresses.length);
    if (implementation === "systole")
      await this.until("a stable cluster", async () => (await this.hosts.status("alpha"))?.stable === true);
    await this.untilAnswers("alpha");
  }

  /** How many of the addresses the node has. */
  async held(name: Name): Promise<number> {
    const listed = new Set((await this.node(name).host.must(["ip", "-brief", "address"])).split(/[\s/]/u));
    return this.addresses.filter((address) => listed.has(address)).length;
  }

  untilHolds(name: Name, count: number): Promise<void> {
    return this.until(
      `${name} to have ${String(count)} addresses`,
      async () => (await this.held(name)) === count,
    );
  }

  /** Resolves to the time at which the node answered at the last address, in ms since 1970. */
  async untilAnswers(name: Name): Promise<number> {
    const { lastAtMs, unanswered } = (await this.users.answer(`sweep ${name}`)) as Sweep;
    if (unanswered > 0)
      throw new LabError(`${name} does not answer at ${String(unanswered)} addresses\n${this.hosts.logs()}`);
    return lastAtMs;
  }

  /** What the users lose while `act` runs. */
  async trafficDuring(act: () => Promise<void>): Promise<Traffic> {
    await this.users.answer("begin");
    await act();
    return (await this.users.answer("end")) as Traffic;
  }

  /** Gives the addresses of `alpha` to `bravo`. keepalived has no command for that, and is stopped. */
  async move(): Promise<void> {
    if (this.options.implementation === "keepalived") await this.node("alpha").stop();
    else await this.hosts.systole("alpha", "standby");
  }

  private async until(what: string, probe: () => Promise<boolean>): Promise<void> {
    await waitFor(what, probe, { timeoutMs: PATIENCE_MS, everyMs: 200, describe: () => this.hosts.logs() });
  }
}

/**
 * The limit of the neighbour table, 1024 entries by default, is one for all namespaces of a machine. Entries that are marked as learned elsewhere do not
 * count, and follow announcements as others do.
 */
async function knowNeighbours(hosts: Lab, addresses: readonly string[]): Promise<void> {
  const mac =
    /ether (\S+)/u.exec(await hosts.node("alpha").host.must(["ip", "link", "show", "eth0"]))?.[1] ?? "";
  const lines = addresses.map((one) => `neigh add ${one} dev eth0 lladdr ${mac} nud stale extern_learn\n`);
  await hosts.client.must(["ip", "-batch", "-"], lines.join(""));
}

function withPrefix(address: string): string {
  return `${address}/${address.includes(":") ? "64" : "16"}`;
}

function groupsYaml(addresses: readonly string[], { asGroups }: ManyAddressesOptions): string {
  const resources = addresses.map((address) => `"${withPrefix(address)}/eth0"`);
  const groups = asGroups ? resources : [resources.join(", ")];
  return `groups:
${groups.map((list, at) => `  g${String(at)}: { prefer: [alpha, bravo], resources: [${list}] }\n`).join("")}`;
}

function keepalivedConf(node: Name, addresses: readonly string[]): string {
  const ipv4 = addresses.filter((address) => !address.includes(":")).slice(0, ADVERTISED);
  // The instance speaks IPv4, and must advertise an address.
  const advertised = ipv4.length > 0 ? ipv4 : ["10.20.254.1"];
  const lines = (some: readonly string[]): string =>
    some.map((one) => `    ${withPrefix(one)} dev eth0\n`).join("");
  const others = addresses.slice(ipv4.length);
  return `global_defs {
  vrrp_version 3
}
vrrp_instance VI {
  state BACKUP
  interface eth0
  virtual_router_id 51
  priority ${String(PRIORITIES[node])}
  advert_int ${String(ADVERT_MS / 1000)}
  virtual_ipaddress {
${lines(advertised)}  }
${others.length === 0 ? "" : `  virtual_ipaddress_excluded {\n${lines(others)}  }\n`}}
`;
}
