// A node of the lab: its host, files and clock, and the daemon under test, which can be started, stopped, killed and frozen.
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, openSync, readdirSync, readFileSync, rmSync } from "node:fs";
import type { NodeName } from "./cluster-files.js";
import type { HostView, ViewFile } from "./host-view.js";
import { sendSignal, type Host, type HostProcess } from "./host.js";
import { PROGRAMS, type ClusterProgram, type Implementation } from "./programs.js";
import { LabError, waitFor } from "./wait.js";

const DAEMON_LOG = "/var/log/daemon.log";
/** A daemon that stops waits up to 30 s for open connections. */
const STOP_TIMEOUT_MS = 45_000;

export class LabNode<Name extends string = NodeName> {
  /** Environment variables for every later `start`. */
  environment: Readonly<Record<string, string>> = {};
  private daemon: ChildProcess | undefined;

  constructor(
    readonly name: Name,
    readonly host: Host,
    private readonly view: HostView,
    private program: ClusterProgram,
  ) {}

  get implementation(): Implementation {
    return this.program.name;
  }

  /** Selects the program that the next `start` runs, on the same files. The lab must have been opened with this implementation. */
  become(program: Implementation | ClusterProgram): void {
    if (this.daemonProcesses().length > 0) throw new LabError(`${this.name}: the daemon still runs`);
    this.program = typeof program === "string" ? PROGRAMS[program] : program;
    this.daemon = undefined;
  }

  /** Starts the daemon and returns at once, before it serves. */
  async start(): Promise<void> {
    if (this.daemonProcesses().length > 0) throw new LabError(`${this.name}: the daemon already runs`);
    const log = openSync(this.view.outside(DAEMON_LOG), "a");
    try {
      const child = this.host.spawn(this.program.command(this.name), ["ignore", log, log], this.environment);
      await once(child, "spawn");
      this.daemon = child;
    } finally {
      closeSync(log);
    }
  }

  /** Stops the daemon as its init script does: SIGTERM, then wait. Returns the exit status; throws LabError when it does not end. */
  async stop(timeoutMs = STOP_TIMEOUT_MS): Promise<number | null> {
    const child = this.daemon;
    const main = this.daemonProcesses().find((one) => this.program.isMain(one));
    if (child === undefined || main === undefined) throw new LabError(`${this.name}: no daemon runs`);
    sendSignal(main.pid, "SIGTERM");
    await this.ended(child, "the daemon to end after SIGTERM", timeoutMs);
    return child.exitCode;
  }

  /** Sends SIGHUP, as the init script's reload does. */
  reload(): void {
    const main = this.daemonProcesses().find((one) => this.program.isMain(one));
    if (main === undefined) throw new LabError(`${this.name}: no daemon runs`);
    sendSignal(main.pid, "SIGHUP");
  }

  /** Sends SIGKILL to every process of the daemon, but not to its services. */
  async killHard(): Promise<void> {
    const { daemon } = this;
    // Repeated, because a process can start another one before it is killed.
    const isOver = (): boolean => {
      for (const one of this.daemonProcesses()) sendSignal(one.pid, "SIGKILL");
      return (daemon === undefined || hasEnded(daemon)) && this.daemonProcesses().length === 0;
    };
    await waitFor("the killed daemon to end", isOver, { timeoutMs: 5000, describe: () => this.logTail() });
    this.daemon = undefined;
  }

  /**
   * Kills every process of the host except pid 1, which holds the namespaces, and removes the address that a machine without power would
   * not have.
   */
  async losePower(address: string): Promise<void> {
    for (const { pid } of this.host.processes()) if (pid !== this.host.pid) sendSignal(pid, "SIGKILL");
    // Stopped together with its program, see `thaw`: it must continue to notice that this has ended.
    if (this.daemon?.pid !== undefined) sendSignal(this.daemon.pid, "SIGCONT");
    this.daemon = undefined;
    await this.host.run(["ip", "address", "del", `${address}/24`, "dev", "eth0"]);
  }

  freeze(): void {
    for (const one of this.daemonProcesses()) sendSignal(one.pid, "SIGSTOP");
  }

  thaw(): void {
    for (const one of this.daemonProcesses()) sendSignal(one.pid, "SIGCONT");
    // nsenter stops together with the program it started.
    if (this.daemon?.pid !== undefined) sendSignal(this.daemon.pid, "SIGCONT");
  }

  daemonProcesses(): HostProcess[] {
    return this.host.processes().filter((one) => one.state !== "Z" && this.program.isDaemon(one));
  }

  /** True from its start on, also while the process is still the shell that becomes the daemon. */
  isLaunched(): boolean {
    return (this.daemon !== undefined && !hasEnded(this.daemon)) || this.daemonProcesses().length > 0;
  }

  /** True when the daemon has ended without a request of the test. */
  hasFailed(): boolean {
    // heartbeat can restart itself as another process, so it has ended only when no process is left. One look may miss both the process
    // that just ended and the one that starts meanwhile.
    const isGone = (): boolean => this.daemonProcesses().length === 0;
    return this.daemon !== undefined && hasEnded(this.daemon) && isGone() && isGone();
  }

  /** Replaces files of the node. */
  write(files: readonly ViewFile[]): void {
    this.view.write(files);
  }

  /** Text of one of the node's own files; empty when it does not exist. */
  read(path: string): string {
    const outside = this.view.outside(path);
    return existsSync(outside) ? readFileSync(outside, "utf8") : "";
  }

  has(path: string): boolean {
    return existsSync(this.view.outside(path));
  }

  /** Where the test finds the node's `path`. Only for paths in the node's own directories. */
  outside(path: string): string {
    return this.view.outside(path);
  }

  remove(path: string): void {
    rmSync(this.view.outside(path), { recursive: true, force: true });
  }

  /** The last lines of the daemon's log, for error messages. */
  logTail(lines = 20): string {
    const found = this.program.logs.map((path) => this.read(path)).find((text) => text.length > 0) ?? "";
    return found.trimEnd().split("\n").slice(-lines).join("\n");
  }

  private async ended(child: ChildProcess, what: string, timeoutMs: number): Promise<void> {
    await waitFor(what, () => hasEnded(child) && this.daemonProcesses().length === 0, {
      timeoutMs,
      describe: () => `${this.name}'s log ends with:\n${this.logTail()}`,
    });
    this.daemon = undefined;
  }
}

function hasEnded(child: ChildProcess): boolean {
  return child.exitCode !== null || child.signalCode !== null;
}

const CLOCK_FILE = "/var/log/clock";

/** Gives the daemon its own clock from its next start on: libfaketime reads the time of day from a file, and monotonic time stays real. */
export function giveClock(node: LabNode<string>): void {
  turnClock(node, "+0");
  node.environment = {
    ...node.environment,
    LD_PRELOAD: libraryPath(),
    FAKETIME_TIMESTAMP_FILE: CLOCK_FILE,
    FAKETIME_CACHE_DURATION: "1",
    FAKETIME_DONT_FAKE_MONOTONIC: "1",
  };
}

/** Sets the clock off by e.g. `-1h`; takes effect within a second. */
export function turnClock(node: LabNode<string>, offset: string): void {
  node.write([{ path: CLOCK_FILE, text: `${offset}\n` }]);
}

function libraryPath(): string {
  for (const name of readdirSync("/usr/lib")) {
    const path = `/usr/lib/${name}/faketime`;
    try {
      if (readdirSync(path).includes("libfaketime.so.1")) return `${path}/libfaketime.so.1`;
    } catch {
      // The directory of another architecture, or of something else.
    }
  }
  throw new LabError("missing: libfaketime (apt-get install faketime)");
}
