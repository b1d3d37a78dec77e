// The lab: two nodes, on request a third, a gateway, a client and a switch, made of namespaces. Closing it leaves nothing behind.
import type { ChildProcess } from "node:child_process";
import { chmodSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { HolderLog } from "./address-holders.js";
import { AnswerLog, type Attempt } from "./answer-log.js";
import {
  CLIENT,
  CLUSTER1,
  CLUSTER_ADDRESS,
  GATEWAY,
  MASTER,
  NODE_NAMES,
  type NodeName,
  THIRD,
  type Variant,
} from "./cluster-files.js";
import { HostView, type ViewFile } from "./host-view.js";
import { Host } from "./host.js";
import { LabNode } from "./lab-node.js";
import { allowIcmp, dropIcmp, LabNetwork } from "./network.js";
import {
  LAUNCHER,
  OWN_DIRECTORIES,
  OWN_FILES,
  PROGRAMS,
  type ClusterProgram,
  type Implementation,
} from "./programs.js";
import {
  CLIENT_PROGRAM,
  DIRECTORY_PREFIX,
  labParent,
  removeAbandoned,
  requireAbility,
} from "./requirements.js";

export interface LabOptions {
  readonly implementation: Implementation;
  /** The first program of single nodes, for a mixed cluster. Every node then has the files that all programs need. */
  readonly implementations?: Partial<Readonly<Record<NodeName, Implementation>>>;
  readonly variant?: Variant;
  /** Files that replace the lab's own, by node; e.g. an example's `ha.cf`. */
  readonly files?: Readonly<Record<NodeName, readonly ViewFile[]>>;
  /** The files of a third node, `cluster2`. Faults are only for the first two. */
  readonly third?: readonly ViewFile[];
  /** For a node that will run an older release, or another program. Default: only beside heartbeat. */
  readonly carriesFragments?: boolean;
  /** How often the client sends a request and the holders of the address are recorded. Default 5 ms. */
  readonly clientIntervalMs?: number;
}

const CLIENT_TIMEOUT_MS = 200;

export class Lab {
  private client: ChildProcess | undefined;
  private readonly isolated = new Set<NodeName>();
  private readonly icmpDroppedHow: Map<NodeName, "iptables" | "ip rule"> = new Map();
  private readonly onExit = (): void => rmSync(this.directory, { recursive: true, force: true });

  private constructor(
    readonly directory: string,
    readonly nodes: Readonly<Record<NodeName, LabNode>>,
    readonly third: LabNode<string> | undefined,
    readonly gateway: Host,
    readonly clientHost: Host,
    private readonly switchHost: Host,
    private readonly network: LabNetwork,
    readonly answers: AnswerLog,
    readonly holders: HolderLog,
  ) {
    process.on("exit", this.onExit);
  }

  /** Creates the hosts. No daemon runs yet; the client already sends requests. Throws LabError when a requirement is missing. */
  static async open(options: LabOptions): Promise<Lab> {
    const abilities = programsOf(options).map(requireAbility);
    const asUser = abilities.includes("user-namespace");
    removeAbandoned();
    const directory = mkdtempSync(join(labParent(), `${DIRECTORY_PREFIX}${String(process.pid)}-`));
    const hosts: Host[] = [];
    try {
      chmodSync(directory, 0o755); // heartbeat's client programs run as another user and follow links through this directory.
      return await Lab.build(options, directory, asUser, hosts);
    } catch (error) {
      await Promise.all(hosts.map((host) => host.close()));
      rmSync(directory, { recursive: true, force: true });
      throw error;
    }
  }

  private static async build(
    options: LabOptions,
    directory: string,
    asUser: boolean,
    hosts: Host[],
  ): Promise<Lab> {
    const start = async (name: string, mounts = ""): Promise<Host> => {
      const host = await Host.start({ name, asUser, joinUserOf: hosts[0]?.pid, mounts });
      hosts.push(host);
      return host;
    };
    const switchHost = await start("switch");
    const programs = programsOf(options);
    const makeNode = async <Name extends string>(
      name: Name,
      files: readonly ViewFile[],
      first = options.implementation,
    ) => {
      const view = viewOf(directory, name, programs, files);
      return new LabNode(name, await start(name, view.mounts()), view, PROGRAMS[first]);
    };
    const master = await makeNode("master", filesOf("master", options), options.implementations?.master);
    const cluster1 = await makeNode(
      "cluster1",
      filesOf("cluster1", options),
      options.implementations?.cluster1,
    );
    const third = options.third && (await makeNode(THIRD.name, options.third));
    const nodes = [master, cluster1, ...(third ? [third] : [])];
    const gateway = await start("gateway");
    const client = await start("client");
    const attachments = [
      { host: master.host, address: `${MASTER}/24` },
      { host: cluster1.host, address: `${CLUSTER1}/24` },
      ...(third ? [{ host: third.host, address: `${THIRD.address}/24` }] : []),
      { host: gateway, address: `${GATEWAY}/24` },
      { host: client, address: `${CLIENT}/24` },
    ];
    const carriesFragments = options.carriesFragments ?? programs.some(({ name }) => name === "heartbeat");
    const network = await LabNetwork.build(switchHost, attachments, { carriesFragments });
    for (const program of programs) for (const node of nodes) await prepare(node, program, directory);
    const answers = new AnswerLog(options.clientIntervalMs ?? 5);
    const holders = new HolderLog(nodes, CLUSTER_ADDRESS, options.clientIntervalMs);
    const lab = new Lab(
      directory,
      { master, cluster1 },
      third,
      gateway,
      client,
      switchHost,
      network,
      answers,
      holders,
    );
    holders.start();
    lab.startClient();
    return lab;
  }

  node(name: NodeName): LabNode {
    return this.nodes[name];
  }

  allNodes(): readonly LabNode<string>[] {
    return [this.nodes.master, this.nodes.cluster1, ...(this.third ? [this.third] : [])];
  }

  /** Pulls the cable: the node loses its carrier. */
  async pullCable(name: NodeName): Promise<void> {
    this.isolated.add(name);
    await this.network.pullCable(this.nodes[name].host);
  }

  async plugCable(name: NodeName): Promise<void> {
    await this.network.plugCable(this.nodes[name].host);
    this.isolated.delete(name);
  }

  /** A fault beyond the switch: the node keeps its carrier and reaches no other host. */
  async cutBeyondSwitch(name: NodeName): Promise<void> {
    this.isolated.add(name);
    await this.network.cutBeyondSwitch(this.nodes[name].host);
  }

  async mendBeyondSwitch(name: NodeName): Promise<void> {
    await this.network.mendBeyondSwitch(this.nodes[name].host);
    this.isolated.delete(name);
  }

  /** The other hosts no longer hear the node, but it hears them. */
  async mute(name: NodeName): Promise<void> {
    this.isolated.add(name);
    await this.network.mute(this.nodes[name].host);
  }

  /** The node no longer hears the other hosts, but they hear it. */
  async deafen(name: NodeName): Promise<void> {
    this.isolated.add(name);
    await this.network.deafen(this.nodes[name].host);
  }

  async mendHalf(name: NodeName): Promise<void> {
    await this.network.mendHalf(this.nodes[name].host);
    this.isolated.delete(name);
  }

  /** Cuts the machine's power: link, processes and addresses are gone at once, and it stays off. */
  async cutPower(name: NodeName): Promise<void> {
    await this.pullCable(name);
    await this.nodes[name].losePower(CLUSTER_ADDRESS);
  }

  /** The nodes no longer hear each other; the gateway and the client still reach both. */
  async separateNodes(): Promise<void> {
    await this.network.separate(NODE_NAMES.map((name) => this.nodes[name].host));
  }

  async rejoinNodes(): Promise<void> {
    await this.network.rejoin(NODE_NAMES.map((name) => this.nodes[name].host));
  }

  /** The nodes that have the cluster's address and that users can reach. */
  reachableHolders(): readonly NodeName[] {
    const holders = this.holders.now();
    return NODE_NAMES.filter((name) => holders.includes(name) && this.isReachable(name));
  }

  /** False while its cable is pulled or it is cut off beyond the switch. */
  isReachable(name: NodeName): boolean {
    return !this.isolated.has(name);
  }

  /** Drops all ICMP that reaches the host, as the walk-through's iptables line does. */
  async dropIcmp(name: NodeName): Promise<void> {
    this.icmpDroppedHow.set(name, await dropIcmp(this.nodes[name].host));
  }

  async allowIcmp(name: NodeName): Promise<void> {
    const how = this.icmpDroppedHow.get(name);
    if (how !== undefined) await allowIcmp(this.nodes[name].host, how);
    this.icmpDroppedHow.delete(name);
  }

  peerOf(name: NodeName): NodeName {
    return name === "master" ? "cluster1" : "master";
  }

  /** Writes a program that runs a command or a shell on a host; see `writeEnterProgram` below. Returns its path. */
  writeEnterProgram(): string {
    return writeEnterProgram(this.directory, this.hosts());
  }

  /** Ends every process and removes every file. Returns what could not be removed; anything in the list is a fault. */
  async close(): Promise<readonly string[]> {
    this.holders.stop();
    this.client?.stdin?.end();
    const survivors = (
      await Promise.all([...this.hosts(), this.switchHost].map((host) => host.close()))
    ).flat();
    rmSync(this.directory, { recursive: true, force: true });
    process.off("exit", this.onExit);
    const left = survivors.map((one) => `process ${String(one.pid)} ${one.commandLine}`);
    if (existsSync(this.directory)) left.push(`directory ${this.directory}`);
    return left;
  }

  private hosts(): Host[] {
    return [...this.allNodes().map(({ host }) => host), this.gateway, this.clientHost];
  }

  private startClient(): void {
    const args = [CLUSTER_ADDRESS, String(this.answers.intervalMs), String(CLIENT_TIMEOUT_MS)];
    const client = this.clientHost.spawn(
      [process.execPath, CLIENT_PROGRAM, ...args],
      ["pipe", "pipe", "inherit"],
    );
    client.stdin?.on("error", () => undefined);
    if (client.stdout !== null) {
      createInterface({ input: client.stdout }).on("line", (line) =>
        this.answers.add(JSON.parse(line) as Attempt),
      );
    }
    this.client = client;
  }
}

/** Every program that runs in this lab. heartbeat comes last, so that its files replace Systole's, which can read them too. */
function programsOf(options: LabOptions): readonly ClusterProgram[] {
  const names = NODE_NAMES.map((name) => options.implementations?.[name] ?? options.implementation);
  const programs = [...new Set([...names, options.implementation])].map((name) => PROGRAMS[name]);
  return programs.toSorted((a, b) => Number(a.name === "heartbeat") - Number(b.name === "heartbeat"));
}

function viewOf(
  labDir: string,
  hostName: string,
  programs: readonly ClusterProgram[],
  files: readonly ViewFile[],
): HostView {
  const inherit = [...new Set(programs.flatMap((one) => one.inherit))];
  const view = new HostView({ labDir, hostName, own: OWN_DIRECTORIES, ownFiles: OWN_FILES, inherit });
  view.write([{ path: "/var/log/nginx/error.log", text: "" }, ...files]);
  return view;
}

function filesOf(name: NodeName, options: LabOptions): readonly ViewFile[] {
  const files = programsOf(options).flatMap((one) => one.files(name, options.variant ?? {}));
  return [...files, ...(options.files?.[name] ?? [])];
}

async function prepare(node: LabNode<string>, program: ClusterProgram, directory: string): Promise<void> {
  if (program.prepare === "") return;
  const script = `set -e\nREAL_VAR='${join(directory, node.name, "real/var")}'\n${program.prepare}`;
  await node.host.must(["bash", "-c", script]);
}

/**
 * Writes `<directory>/enter`, which runs a shell or a command on a host of an open lab, and a `systole` program that the hosts find.
 * Returns the path of `enter`.
 */
function writeEnterProgram(directory: string, hosts: readonly Host[]): string {
  const path = join(directory, "enter");
  const bin = join(directory, "bin");
  mkdirSync(bin, { recursive: true });
  const systole = `#!/bin/sh\nexec ${process.execPath} ${LAUNCHER} "$@"\n`;
  writeFileSync(join(bin, "systole"), systole, { mode: 0o755 });
  const lines = [
    "#!/bin/bash",
    `PATH=${bin}:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin`,
    "name=$1; shift",
    '[ $# -gt 0 ] || set -- env "PS1=[$name] # " bash --norc',
    'case "$name" in',
    ...hosts.map((host) => `  ${host.name}) exec ${host.enter(['"$@"']).join(" ")} ;;`),
    `  *) echo "usage: enter ${hosts.map((host) => host.name).join("|")} [command]" >&2; exit 64 ;;`,
    "esac",
  ];
  writeFileSync(path, `${lines.join("\n")}\n`, { mode: 0o755 });
  return path;
}
