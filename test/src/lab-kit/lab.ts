// The lab: any number of nodes, a gateway, a client and their switches, made of namespaces. Closing it leaves nothing behind.
import type { ChildProcess } from "node:child_process";
import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { HolderLog, holdsAddress } from "./address-holders.js";
import { AnswerLog, type Attempt } from "./answer-log.js";
import { CLIENT, GATEWAY, CLUSTER_ADDRESS } from "./cluster-files.js";
import { type StatusDocument, askStatus, placesOf, activeCount } from "./daemon-status.js";
import { Faults, type LabFault } from "./faults.js";
import { type ViewFile, HostView } from "./host-view.js";
import { Host, type CommandResult } from "./host.js";
import { type ClusterOptions, formCluster } from "./init-and-join.js";
import { LabNode } from "./lab-node.js";
import { THREE, addressesOf, machineFiles } from "./machine-files.js";
import { LabNetwork } from "./network.js";
import { Power, POWER_DEVICE } from "./power.js";
import { type ClusterProgram, PROGRAMS, LAUNCHER, OWN_DIRECTORIES, OWN_FILES } from "./programs.js";
import {
  labParent,
  DIRECTORY_PREFIX,
  removeAbandoned,
  requireAbility,
  CLIENT_PROGRAM,
} from "./requirements.js";
import { LabError, waitFor } from "./wait.js";

export interface LabOptions {
  /** Names, which get the addresses of `addressesOf`, or addresses by name. Default: alpha, bravo and charlie. */
  readonly nodes?: readonly string[] | Readonly<Record<string, string>>;
  /** Added to `machineFiles` on each node. */
  readonly files?: readonly ViewFile[] | ((node: string) => readonly ViewFile[]);
  /** The programs that nodes can run. Each node begins with the first. Default: Systole. */
  readonly programs?: readonly ClusterProgram[];
  /** The `systole` command, which also starts the daemons in `init` and `join`. Default: that of this checkout. */
  readonly launcher?: string;
  /** Further directories that each node has for itself. */
  readonly directories?: readonly string[];
  /** The nodes also have `eth1`, with their addresses in 10.10.181.0/24. */
  readonly hasSecondNetwork?: boolean;
  /** False: no host answers at the address of the default route. */
  readonly hasGateway?: boolean;
  /** For a node that will run another program. Default: only beside heartbeat. */
  readonly carriesFragments?: boolean;
  /** How often `answers` and `holders` are sampled. Absent: they stay empty. */
  readonly clientIntervalMs?: number;
}

/** For a command that waits for the cluster. An update takes longest. */
const COMMAND_MS = 400_000;
/** For a cluster to settle on a busy machine. */
const PATIENCE_MS = 60_000;
const CLIENT_TIMEOUT_MS = 200;
/** Daemons that start at the same time; each keeps a processor busy for a while. */
const STARTS_AT_ONCE = 5;

export class Lab {
  readonly directory: string = mkdtempSync(join(labParent(), `${DIRECTORY_PREFIX}${process.pid}-`));
  readonly nodes: LabNode[] = [];
  /** That of `eth0` is the first. */
  readonly networks: LabNetwork[] = [];
  readonly power: Power = new Power(this);
  gateway!: Host;
  client!: Host;
  /** The answers that the client gets from `CLUSTER_ADDRESS`, and the nodes that have it. */
  answers!: AnswerLog;
  holders!: HolderLog;
  private readonly faults: Faults = new Faults(this);
  private readonly hosts: Promise<Host>[] = [];
  private readonly users: ChildProcess[] = [];
  private readonly closers: (() => unknown)[] = [];
  private readonly removeFiles = (): void => rmSync(this.directory, { recursive: true, force: true });

  private constructor(
    private readonly asUser: boolean,
    private readonly launcher: string = LAUNCHER,
  ) {
    process.on("exit", this.removeFiles);
    chmodSync(this.directory, 0o755); // Programs of other users follow links through this directory.
  }

  /** A cluster that `systole init` and `systole join` have made. It serves. Throws LabError when it does not come up. */
  static async open(options: LabOptions & ClusterOptions = {}): Promise<Lab> {
    const lab = await Lab.withFiles(options);
    return lab.prepare(() => formCluster(lab, options));
  }

  /** Machines that have only the given files. No daemon runs yet. Throws LabError when a requirement is missing. */
  static async withFiles(options: LabOptions = {}): Promise<Lab> {
    const { programs = [PROGRAMS.systole] } = options;
    removeAbandoned();
    const lab = new Lab(programs.map(requireAbility).includes("user-namespace"), options.launcher);
    return lab.prepare(() => lab.build(options, programs));
  }

  /** Closes the lab if `work` fails, and throws LabError with the logs. */
  async prepare(work: () => Promise<unknown>): Promise<Lab> {
    try {
      await work();
      return this;
    } catch (cause) {
      const logs = this.logs();
      await this.close();
      throw new LabError(`${String(cause)}\n${logs}`, { cause });
    }
  }

  get names(): readonly string[] {
    return this.nodes.map(({ name }) => name);
  }

  node(name: string): LabNode {
    const node = this.nodes.find((one) => one.name === name);
    if (node === undefined) throw new LabError(`no node is named ${name}`);
    return node;
  }

  /** Starts Systole's daemons, and resolves when they answer. */
  async start(names: readonly string[] = this.names): Promise<void> {
    for (let first = 0; first < names.length; first += STARTS_AT_ONCE) {
      const some = names.slice(first, first + STARTS_AT_ONCE);
      await Promise.all(some.map((node) => this.inject({ kind: "start", node })));
      for (const name of some) {
        await this.until(`${name} to run`, async () => this.node(name).hasFailed() || this.status(name));
        if (this.node(name).hasFailed())
          throw new LabError(`the daemon of ${name} has ended\n${this.logs()}`);
      }
    }
  }

  /** Causes the faults in order. */
  async inject(...faults: readonly LabFault[]): Promise<void> {
    for (const fault of faults) await this.faults.begin(fault);
  }

  /** Ends faults that last, and leaves the others. */
  async end(...faults: readonly LabFault[]): Promise<void> {
    for (const fault of faults) await this.faults.end(fault);
  }

  /** False while a fault keeps users from the node. */
  isReachable(name: string): boolean {
    return !this.power.isOff(name) && !this.faults.isolates(name);
  }

  /** Runs a `systole` command on a node, with any exit code. */
  run(name: string, ...args: readonly string[]): Promise<CommandResult> {
    return this.node(name).host.run([process.execPath, this.launcher, ...args], "", COMMAND_MS);
  }

  /** Like `run`, but returns the output, and throws LabError when the command fails. */
  systole(name: string, ...args: readonly string[]): Promise<string> {
    return this.node(name).host.must([process.execPath, this.launcher, ...args], "", COMMAND_MS);
  }

  /** What `systole status --json` prints. Undefined when no daemon answers. `peers`: with the problems that they report. */
  status(name: string, options: { readonly peers?: boolean } = {}): Promise<StatusDocument | undefined> {
    return askStatus(this.node(name).host, options);
  }

  /** Resolves when each node of `names` is stable and its status, as text, is `expected`. */
  async settled(
    expected: string,
    names: readonly string[] = this.names,
    asText: (status: StatusDocument) => string = placesOf,
  ): Promise<void> {
    let seen = "";
    const isSo = async (): Promise<boolean> => {
      for (const name of names) {
        const status = await this.status(name);
        seen = `${name}: ${status === undefined ? "no answer" : `${asText(status)} (${status.why})`}`;
        if (status?.stable !== true || asText(status) !== expected) return false;
      }
      return true;
    };
    const describe = (): string => `${seen}\n${this.logs()}`;
    await waitFor(`${expected} on ${names.join(", ")}`, isSo, {
      timeoutMs: PATIENCE_MS,
      everyMs: 200,
      describe,
    });
  }

  /** Resolves when these nodes are stable, hear only each other, and see the first group started on `owner`. */
  servedBy(owner: string, names: readonly string[] = this.names): Promise<void> {
    return this.settled(`${owner} of ${names.length}`, names, (status) => {
      const [group] = status.groups;
      const isStarted = group?.resources.every(({ state }) => state === "started") === true;
      return `${isStarted ? group.owner : "none"} of ${activeCount(status)}`;
    });
  }

  /** `waitFor`, with the logs in its error. */
  until<T>(
    what: string,
    probe: () => T | undefined | false | Promise<T | undefined | false>,
    timeoutMs = PATIENCE_MS,
  ): Promise<T> {
    return waitFor(what, probe, { timeoutMs, everyMs: 50, describe: () => this.logs() });
  }

  /** The nodes whose kernel has the address. */
  holdersOf(address: string): readonly string[] {
    return this.nodes.filter(({ host }) => holdsAddress(host.pid, address)).map(({ name }) => name);
  }

  /** Records from now on which nodes answer for the address. */
  watch(address: string, everyMs: number): HolderLog {
    const holders = new HolderLog(this.nodes, address, everyMs);
    holders.start();
    this.onClose(() => holders.stop());
    return holders;
  }

  /** Requests the page at `address` every `everyMs` until `stopAsking`. Returns the attempts, a list that grows. */
  askAlways(address: string, timeoutMs = 2000, everyMs = 10): readonly Attempt[] {
    const attempts: Attempt[] = [];
    this.ask(address, timeoutMs, everyMs, (attempt) => attempts.push(attempt));
    return attempts;
  }

  stopAsking(): void {
    for (const user of this.users.splice(0)) user.stdin?.end();
  }

  /** The ends of the logs of all nodes. */
  logs(lines = 20): string {
    return this.nodes.map((node) => `--- ${node.name}\n${node.logTail(lines)}`).join("\n");
  }

  /** `close` calls these before it ends the hosts, the last one first. */
  onClose(closer: () => unknown): void {
    this.closers.unshift(closer);
  }

  /** Ends every process and removes every file. Throws LabError when a process is left. */
  async close(): Promise<void> {
    const errors: unknown[] = [];
    for (const closer of this.closers.splice(0))
      await Promise.resolve()
        .then(closer)
        .catch((error: unknown) => errors.push(error));
    this.stopAsking();
    const survivors = await Promise.all(
      this.hosts.map((host) =>
        host.then(
          (one) => one.close(),
          () => [],
        ),
      ),
    );
    this.removeFiles();
    process.off("exit", this.removeFiles);
    errors.push(...survivors.flat().map(({ pid, commandLine }) => `left behind: ${pid} ${commandLine}`));
    if (errors.length > 0) throw new LabError(errors.join("\n"));
  }

  private async build(options: LabOptions, programs: readonly ClusterProgram[]): Promise<void> {
    const { nodes = THREE, files = [], directories = [], hasGateway = true, clientIntervalMs } = options;
    const { carriesFragments = programs.includes(PROGRAMS.heartbeat) } = options;
    const addresses = addressesOf(nodes);
    const makeNode = async ([name, address]: readonly [string, string]): Promise<LabNode> => {
      const [own, inherit] = [[...OWN_DIRECTORIES, ...directories], programs.flatMap((one) => one.inherit)];
      const view = new HostView({
        labDir: this.directory,
        hostName: name,
        own,
        ownFiles: OWN_FILES,
        inherit,
      });
      view.write([...machineFiles(name, addresses), ...(typeof files === "function" ? files(name) : files)]);
      return new LabNode(
        name,
        address,
        await this.startHost(name, view.mounts()),
        view,
        programs[0] ?? PROGRAMS.systole,
      );
    };
    const switchHost = await this.startHost("switch");
    [this.gateway, this.client] = await Promise.all([this.startHost("gateway"), this.startHost("client")]);
    this.nodes.push(...(await Promise.all(Object.entries(addresses).map(makeNode))));
    const others = [
      { host: this.client, address: CLIENT },
      ...(hasGateway ? [{ host: this.gateway, address: GATEWAY }] : []),
    ];
    this.networks.push(await LabNetwork.build(switchHost, [...this.nodes, ...others], { carriesFragments }));
    if (options.hasSecondNetwork === true) {
      const second = this.nodes.map(({ host, address }) => ({
        host,
        address: address.replace(".180.", ".181."),
      }));
      this.networks.push(await LabNetwork.build(await this.startHost("switch2"), second, { device: "eth1" }));
    }
    for (const { prepare } of programs.filter((one) => one.prepare !== ""))
      for (const node of this.nodes) await node.shell(`REAL_VAR='${node.outside("/real/var")}'\n${prepare}`);
    if (this.nodes.some((node) => node.has(POWER_DEVICE))) this.power.listen();
    this.answers = new AnswerLog(clientIntervalMs ?? 0);
    this.holders = new HolderLog([], CLUSTER_ADDRESS);
    if (clientIntervalMs === undefined) return;
    this.holders = this.watch(CLUSTER_ADDRESS, clientIntervalMs);
    this.ask(CLUSTER_ADDRESS, CLIENT_TIMEOUT_MS, clientIntervalMs, (attempt) => this.answers.add(attempt));
  }

  /** All hosts share the user namespace of the first. */
  private startHost(name: string, mounts = ""): Promise<Host> {
    const host = Promise.resolve(this.hosts[0]).then((first) =>
      Host.start({ name, asUser: this.asUser, joinUserOf: first?.pid, mounts }),
    );
    this.hosts.push(host);
    return host;
  }

  private ask(address: string, timeoutMs: number, everyMs: number, take: (attempt: Attempt) => void): void {
    const command = [process.execPath, CLIENT_PROGRAM, address, String(everyMs), String(timeoutMs)];
    const user = this.client.spawn(command, ["pipe", "pipe", "inherit"]);
    user.stdin?.on("error", () => undefined);
    if (user.stdout !== null)
      createInterface(user.stdout).on("line", (line) => take(JSON.parse(line) as Attempt));
    this.users.push(user);
  }
}
