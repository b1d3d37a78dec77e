// A lab for clusters with placement rules: any number of nodes with the same files, a client, and power cuts.
import type { ChildProcess } from "node:child_process";
import { rmSync } from "node:fs";
import { createInterface } from "node:readline";
import { holdsAddress } from "./address-holders.js";
import type { Attempt } from "./answer-log.js";
import { CLIENT } from "./cluster-files.js";
import { askStatus, type StatusDocument } from "./daemon-status.js";
import { HostView, type ViewFile } from "./host-view.js";
import { Host, type CommandResult } from "./host.js";
import { createLabHosts } from "./lab-hosts.js";
import { LabNode } from "./lab-node.js";
import { LabNetwork } from "./network.js";
import { LAUNCHER, OWN_DIRECTORIES, OWN_FILES, PROGRAMS } from "./programs.js";
import { CLIENT_PROGRAM } from "./requirements.js";
import { LabError, waitFor } from "./wait.js";

/** For a command that waits for the cluster. */
const LONGEST_MS = 120_000;
/** For a cluster to settle. */
const PATIENCE_MS = 60_000;

interface PlacementLabOptions<Name extends string> {
  /** Address of each node, without its prefix length. */
  readonly nodes: Readonly<Record<Name, string>>;
  readonly files: readonly ViewFile[];
  /** The cluster's addresses; a machine that loses its power loses them. */
  readonly held: readonly string[];
  /** The nodes also have `eth1`, with their addresses in 10.10.181.0/24. */
  readonly hasSecondNetwork?: boolean;
}

export class PlacementLab<Name extends string> {
  private readonly users: ChildProcess[] = [];

  private constructor(
    private readonly directory: string,
    private readonly nodes: ReadonlyMap<Name, LabNode<Name>>,
    private readonly others: readonly Host[],
    readonly client: Host,
    readonly network: LabNetwork,
    private readonly held: readonly string[],
    readonly secondNetwork: LabNetwork | undefined,
  ) {}

  /** Creates the hosts. No daemon runs yet. Throws LabError when a requirement is missing. */
  static async open<Name extends string>(options: PlacementLabOptions<Name>): Promise<PlacementLab<Name>> {
    const { directory, hosts, start } = createLabHosts();
    try {
      const switchHost = await start("switch");
      const client = await start("client");
      const nodes = new Map<Name, LabNode<Name>>();
      const attachments = [{ host: client, address: `${CLIENT}/24` }];
      for (const [name, address] of Object.entries(options.nodes) as [Name, string][]) {
        const view = new HostView({
          labDir: directory,
          hostName: name,
          own: OWN_DIRECTORIES,
          ownFiles: OWN_FILES,
        });
        view.write([...machineFiles(name, options.nodes), ...options.files]);
        const host = await start(name, view.mounts());
        nodes.set(name, new LabNode(name, host, view, PROGRAMS.systole));
        attachments.push({ host, address: `${address}/24` });
      }
      const network = await LabNetwork.build(switchHost, attachments);
      const secondSwitch = options.hasSecondNetwork === true ? await start("switch2") : undefined;
      const second = attachments
        .slice(1)
        .map(({ host, address }) => ({ host, address: address.replace(".180.", ".181.") }));
      const secondNetwork =
        secondSwitch && (await LabNetwork.build(secondSwitch, second, { device: "eth1" }));
      const others = [switchHost, client, ...(secondSwitch ? [secondSwitch] : [])];
      return new PlacementLab(directory, nodes, others, client, network, options.held, secondNetwork);
    } catch (error) {
      await Promise.all(hosts.map((host) => host.close()));
      rmSync(directory, { recursive: true, force: true });
      throw error;
    }
  }

  node(name: Name): LabNode<Name> {
    const node = this.nodes.get(name);
    if (node === undefined) throw new LabError(`no node is named ${name}`);
    return node;
  }

  /** Cuts the machine's power: link, processes and addresses are gone at once. */
  async cutPower(name: Name): Promise<void> {
    const node = this.node(name);
    await this.network.pullCable(node.host);
    await node.losePower(this.held[0] ?? "");
    for (const address of this.held)
      await node.host.run(["ip", "address", "del", `${address}/24`, "dev", "eth0"]);
  }

  /** Boots the machine and starts its daemon. */
  async restorePower(name: Name): Promise<void> {
    await this.network.plugCable(this.node(name).host);
    await this.node(name).start();
  }

  /** The nodes whose kernel has the address. */
  holdersOf(address: string): readonly Name[] {
    return [...this.nodes.values()]
      .filter(({ host }) => holdsAddress(host.pid, address))
      .map(({ name }) => name);
  }

  /** Undefined when no daemon answers. */
  statusOn(name: Name): Promise<StatusDocument | undefined> {
    return askStatus(this.node(name).host);
  }

  /** Resolves when each node of `names` is stable and its status, as text, is `expected`. */
  async settled(
    expected: string,
    names: readonly Name[],
    asText: (status: StatusDocument) => string = placesOf,
  ): Promise<void> {
    const seen = new Map<Name, string>();
    const isSo = async (): Promise<boolean> => {
      for (const name of names) {
        const status = await this.statusOn(name);
        seen.set(name, status === undefined ? "no answer" : `${asText(status)} (${status.why})`);
        if (status?.stable !== true || asText(status) !== expected) return false;
      }
      return true;
    };
    const describe = (): string => [...seen].map((one) => one.join(": ")).join("\n");
    const what = `${expected} on ${names.join(", ")}`;
    await waitFor(what, isSo, { timeoutMs: PATIENCE_MS, everyMs: 200, describe });
  }

  /** Requests the page at `address` every `everyMs` until `stopAsking`, or until the lab is closed. Returns the attempts, a list that grows. */
  askAlways(address: string, timeoutMs = 2000, everyMs = 10): readonly Attempt[] {
    const attempts: Attempt[] = [];
    const command = [process.execPath, CLIENT_PROGRAM, address, String(everyMs), String(timeoutMs)];
    const user = this.client.spawn(command, ["pipe", "pipe", "inherit"]);
    this.users.push(user);
    if (user.stdout !== null)
      createInterface({ input: user.stdout }).on("line", (line) =>
        attempts.push(JSON.parse(line) as Attempt),
      );
    return attempts;
  }

  stopAsking(): void {
    for (const user of this.users.splice(0)) user.stdin?.end();
  }

  /** Runs a `systole` command on a node and returns its output. Throws LabError when it fails. */
  systole(name: Name, ...args: readonly string[]): Promise<string> {
    return this.node(name).host.must([process.execPath, LAUNCHER, ...args]);
  }

  /** Like `systole`, but returns any exit code. */
  run(name: Name, ...args: readonly string[]): Promise<CommandResult> {
    return this.node(name).host.run([process.execPath, LAUNCHER, ...args], "", LONGEST_MS);
  }

  /** Ends every process and removes every file. Throws LabError when something is left. */
  async close(): Promise<void> {
    this.stopAsking();
    const hosts = [...[...this.nodes.values()].map(({ host }) => host), ...this.others.toReversed()];
    const survivors = (await Promise.all(hosts.map((host) => host.close()))).flat();
    rmSync(this.directory, { recursive: true, force: true });
    if (survivors.length === 0) return;
    throw new LabError(
      `left behind: ${survivors.map(({ pid, commandLine }) => `${pid} ${commandLine}`).join(", ")}`,
    );
  }
}

/** `web alpha, mail bravo`; a group that is not fully started is `web?`. */
export function placesOf({ groups }: StatusDocument): string {
  return groups
    .map(({ key, owner, resources }) =>
      resources.every(({ state }) => state === "started") ? `${key} ${owner ?? "no node"}` : `${key}?`,
    )
    .join(", ");
}

function machineFiles(name: string, nodes: Readonly<Record<string, string>>): readonly ViewFile[] {
  const hosts = Object.entries(nodes).map(([node, address]) => `${address} ${node}\n`);
  return [
    { path: "/etc/hosts", text: `127.0.0.1 localhost\n${hosts.join("")}` },
    { path: "/etc/hostname", text: `${name}\n` },
    { path: "/var/log/nginx/error.log", text: "" },
  ];
}
