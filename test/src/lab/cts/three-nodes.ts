// The hosts and files of the three-node cluster. Each node is on two switches and is the home node of one group; a client requests the page
// all the time.
import { existsSync, rmSync } from "node:fs";
import { createInterface } from "node:readline";
import { AnswerLog, type Attempt } from "../answer-log.js";
import { CLIENT, nginxConf } from "../cluster-files.js";
import { HostView, type ViewFile } from "../host-view.js";
import { Host } from "../host.js";
import { createLabHosts } from "../lab-hosts.js";
import { LabNode } from "../lab-node.js";
import { LabNetwork } from "../network.js";
import { OWN_DIRECTORIES, OWN_FILES, PROGRAMS } from "../programs.js";
import { CLIENT_PROGRAM } from "../requirements.js";

export const NAMES = ["master", "cluster1", "cluster2"] as const;
export type Name = (typeof NAMES)[number];

export const DEAD_MS = 1500;
export const KEEPALIVE_MS = 100;

/** What a group runs besides its address. */
type Service = { readonly kind: "nginx" } | { readonly kind: "mark"; readonly path: string };

export interface Group {
  readonly home: Name;
  readonly address: string;
  readonly service: Service;
}

const MARKS = "/run/marks";

export function markGroup(home: Name, address: string, mark: string): Group {
  return { home, address, service: { kind: "mark", path: `${MARKS}/${mark}` } };
}

export const GROUPS: readonly Group[] = [
  { home: "master", address: "10.10.180.220", service: { kind: "nginx" } },
  markGroup("cluster1", "10.10.180.230", "blue"),
  markGroup("cluster2", "10.10.180.240", "green"),
];

/** The last part of a node's address, the same in both networks. */
const NUMBERS: Readonly<Record<Name, number>> = { master: 221, cluster1: 222, cluster2: 223 };

function ownAddress(name: Name, medium: "eth0" | "eth1"): string {
  return `${medium === "eth0" ? "10.10.180" : "10.10.181"}.${String(NUMBERS[name])}`;
}

/** The address as haresources writes it, which is also the name of the group. */
export function keyOf({ address }: Group): string {
  return `${address}/24/eth0:${String(Number(address.split(".").at(-1)) - 220)}`;
}

export function haresources(groups: readonly Group[]): string {
  const lines = groups.map((group) => {
    const { home, service } = group;
    const second = service.kind === "nginx" ? "nginx" : `mark::${service.path.slice(MARKS.length + 1)}`;
    return `${home} ${keyOf(group)} ${second}\n`;
  });
  return lines.join("");
}

const HA_CF = `logfile /var/log/ha-log
keepalive ${String(KEEPALIVE_MS)}ms
deadtime ${String(DEAD_MS)}ms
warntime ${String(DEAD_MS / 2)}ms
initdead 2
udpport 694
bcast eth0 eth1
auto_failback on
${NAMES.map((name) => `node ${name}\n`).join("")}`;

/** A resource script in heartbeat's style: the service is a file on the machine that runs it. */
const MARK_SCRIPT = `#!/bin/sh
mark=${MARKS}/$1
case $2 in
  start) mkdir -p ${MARKS} && touch "$mark" ;;
  stop) rm -f "$mark" ;;
  status) if [ -e "$mark" ]; then echo running; else echo stopped; exit 3; fi ;;
  *) exit 64 ;;
esac
`;

/** `more`: further lines of systole.yaml; `plugins`: further plugins besides quorum-majority. */
export function filesOf(
  name: Name,
  plugins: readonly string[],
  more: readonly string[],
): readonly ViewFile[] {
  const uses = ["quorum-majority", ...plugins].map((one) => `{ use: ${one} }`);
  const systoleYaml = [
    `plugins: [${uses.join(", ")}]`,
    "quorum: [majority]",
    "isolation: release",
    "defaults: { monitor: { every: 500ms }, timeouts: { monitor: 5s } }",
    ...more,
    "",
  ];
  const hosts = NAMES.map((one) => `${ownAddress(one, "eth0")} ${one}\n`).join("");
  return [
    { path: "/etc/hosts", text: `127.0.0.1 localhost\n${hosts}` },
    { path: "/etc/hostname", text: `${name}\n` },
    { path: "/etc/ha.d/ha.cf", text: HA_CF },
    { path: "/etc/ha.d/authkeys", text: "auth 1\n1 sha1 three-nodes\n", mode: 0o600 },
    { path: "/etc/ha.d/haresources", text: haresources(GROUPS) },
    { path: "/etc/ha.d/systole.yaml", text: systoleYaml.join("\n") },
    { path: "/etc/ha.d/resource.d/mark", text: MARK_SCRIPT, mode: 0o755 },
    { path: "/etc/nginx/nginx.conf", text: nginxConf() },
    { path: "/var/log/nginx/error.log", text: "" },
    { path: "/var/www/html/index.html", text: `this is ${name} !\n` },
  ];
}

const CLIENT_INTERVAL_MS = 20;
const CLIENT_TIMEOUT_MS = 200;

export type Medium = "eth0" | "eth1";
export const MEDIA: readonly Medium[] = ["eth0", "eth1"];

export class ThreeHosts {
  readonly answers = new AnswerLog(CLIENT_INTERVAL_MS);
  private readonly onExit = (): void => rmSync(this.directory, { recursive: true, force: true });

  private constructor(
    private readonly directory: string,
    private readonly all: readonly Host[],
    readonly nodes: Readonly<Record<Name, LabNode<Name>>>,
    readonly networks: Readonly<Record<Medium, LabNetwork>>,
    private readonly client: Host,
  ) {
    process.on("exit", this.onExit);
  }

  /** Creates the hosts. No daemon runs yet; the client already sends requests. Throws LabError when a requirement is missing. */
  static async open(filesOf: (name: Name) => readonly ViewFile[]): Promise<ThreeHosts> {
    const { directory, hosts, start } = createLabHosts();
    const makeNode = async (name: Name): Promise<LabNode<Name>> => {
      const options = { labDir: directory, hostName: name, own: OWN_DIRECTORIES, ownFiles: OWN_FILES };
      const view = new HostView(options);
      view.write(filesOf(name));
      return new LabNode(name, await start(name, view.mounts()), view, PROGRAMS.systole);
    };
    try {
      const switches = { eth0: await start("switch"), eth1: await start("switch1") };
      const nodes = {
        master: await makeNode("master"),
        cluster1: await makeNode("cluster1"),
        cluster2: await makeNode("cluster2"),
      };
      const client = await start("client");
      const attached = (medium: Medium) =>
        NAMES.map((name) => ({ host: nodes[name].host, address: `${ownAddress(name, medium)}/24` }));
      const users = [{ host: client, address: `${CLIENT}/24` }];
      const networks = {
        eth0: await LabNetwork.build(switches.eth0, [...attached("eth0"), ...users]),
        eth1: await LabNetwork.build(switches.eth1, attached("eth1"), { device: "eth1" }),
      };
      const made = new ThreeHosts(directory, hosts, nodes, networks, client);
      made.startClient();
      return made;
    } catch (error) {
      await Promise.all(hosts.map((host) => host.close()));
      rmSync(directory, { recursive: true, force: true });
      throw error;
    }
  }

  /** Ends every process and removes every file. Returns what could not be removed; anything in the list is a fault. */
  async close(): Promise<readonly string[]> {
    const survivors = (await Promise.all(this.all.map((host) => host.close()))).flat();
    rmSync(this.directory, { recursive: true, force: true });
    process.off("exit", this.onExit);
    const left = survivors.map((one) => `process ${String(one.pid)} ${one.commandLine}`);
    if (existsSync(this.directory)) left.push(`directory ${this.directory}`);
    return left;
  }

  private startClient(): void {
    const args = [GROUPS[0]?.address ?? "", String(CLIENT_INTERVAL_MS), String(CLIENT_TIMEOUT_MS)];
    const command = [process.execPath, CLIENT_PROGRAM, ...args];
    const program = this.client.spawn(command, ["pipe", "pipe", "inherit"]);
    program.stdin?.on("error", () => undefined);
    if (program.stdout === null) return;
    createInterface({ input: program.stdout }).on("line", (line) =>
      this.answers.add(JSON.parse(line) as Attempt),
    );
  }
}
