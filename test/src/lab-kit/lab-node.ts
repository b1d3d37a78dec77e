// A node of the lab: its host, files and clock, and the daemon under test, which can be started, stopped, killed and frozen.
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, openSync, readdirSync, readFileSync, rmSync } from "node:fs";
import type { HostView, ViewFile } from "./host-view.js";
import { sendSignal, type Host, type HostProcess } from "./host.js";
import { PROGRAMS, type ClusterProgram, type Implementation } from "./programs.js";
import { LabError, waitFor } from "./wait.js";

const DAEMON_LOG = "/var/log/daemon.log";
/** Of a daemon that `init` or `join` has started. */
const FIRST_LOG = "/var/lib/systole/systole.log";
/** A daemon that stops waits up to 30 s for open connections. */
const STOP_TIMEOUT_MS = 60_000;

export class LabNode {
  /** Environment variables for every later `start`. */
  environment: Readonly<Record<string, string>> = {};
  private daemon: ChildProcess | undefined;
  private clockOffsetMs = 0;
  /** The daemon that the test has begun to kill. */
  private killed: ChildProcess | undefined;

  constructor(
    readonly name: string,
    readonly address: string,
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
    // As `join` and systemd start it. Only a daemon that leads its session can raise its priority, and those that do would starve this one.
    const session = this.implementation === "systole" ? ["setsid"] : [];
    const command = [...session, ...this.program.command(this.name)];
    const log = openSync(this.view.outside(DAEMON_LOG), "a");
    try {
      this.daemon = this.host.spawn(command, ["ignore", log, log], this.environment);
      await once(this.daemon, "spawn");
    } finally {
      closeSync(log);
    }
  }

  /**
   * Stops the daemon as its init script does: SIGTERM, then wait. Returns the exit status, which is unknown if `init` or `join` has started it.
   * Throws LabError when it does not end.
   */
  async stop(timeoutMs = STOP_TIMEOUT_MS): Promise<number | null | undefined> {
    const child = this.daemon;
    const main = this.daemonProcesses().find((one) => this.program.isMain(one));
    if (main === undefined) throw new LabError(`${this.name}: no daemon runs`);
    sendSignal(main.pid, "SIGTERM");
    await waitFor(`the daemon of ${this.name} to end after SIGTERM`, () => !this.isLaunched(), {
      timeoutMs,
      describe: () => this.logTail(),
    });
    this.daemon = undefined;
    return child?.exitCode;
  }

  /** Sends SIGHUP, as the init script's reload does. */
  reload(): void {
    const main = this.daemonProcesses().find((one) => this.program.isMain(one));
    if (main === undefined) throw new LabError(`${this.name}: no daemon runs`);
    sendSignal(main.pid, "SIGHUP");
  }

  /** Sends SIGKILL to every process of the daemon, but not to its services. */
  killHard(): Promise<void> {
    // heartbeat's processes stop first, because they would log the death of their master as an emergency.
    if (this.implementation === "heartbeat")
      for (const { pid } of this.daemonProcesses()) sendSignal(pid, "SIGSTOP");
    return this.kill(() => this.daemonProcesses());
  }

  /** Kills every process of the host except pid 1, which holds the namespaces. */
  killAll(): Promise<void> {
    return this.kill(() =>
      this.host.processes().filter(({ pid, state }) => pid !== this.host.pid && state !== "Z"),
    );
  }

  /** Sends a signal to the processes of this host whose command line has this text. */
  signal(text: string, signal: NodeJS.Signals = "SIGKILL"): void {
    for (const { pid, commandLine } of this.host.processes())
      if (commandLine.includes(text)) sendSignal(pid, signal);
  }

  /** Runs a shell script, and returns its output. Throws LabError when a command fails. */
  shell(script: string, ...args: readonly string[]): Promise<string> {
    return this.host.must(["sh", "-ec", script, "sh", ...args]);
  }

  /** Sets the time of day forward or back, within a second. The daemon must have been started after `giveClock`. */
  setClock(byMs: number): void {
    this.clockOffsetMs += byMs;
    this.write([
      { path: CLOCK_FILE, text: `${this.clockOffsetMs < 0 ? "" : "+"}${this.clockOffsetMs / 1000}\n` },
    ]);
  }

  freeze(): void {
    for (const one of this.daemonProcesses()) sendSignal(one.pid, "SIGSTOP");
  }

  thaw(): void {
    for (const one of this.daemonProcesses()) sendSignal(one.pid, "SIGCONT");
    // nsenter stops together with the program it started.
    this.daemon?.kill("SIGCONT");
  }

  daemonProcesses(): HostProcess[] {
    return this.host.processes().filter((one) => one.state !== "Z" && this.program.isDaemon(one));
  }

  /** The master and the workers. Not `nginx -t`, which a daemon may run at any time. */
  nginx(): HostProcess[] {
    return this.host.processes().filter(({ commandLine }) => commandLine.startsWith("nginx: "));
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
    const { daemon, killed } = this;
    return daemon !== undefined && daemon !== killed && hasEnded(daemon) && isGone() && isGone();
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
    return (this.read(FIRST_LOG) + found).trimEnd().split("\n").slice(-lines).join("\n");
  }

  private async kill(find: () => readonly HostProcess[]): Promise<void> {
    this.killed = this.daemon;
    // Repeated, because a process can start another one before it is killed.
    const isOver = (): boolean => {
      const found = find();
      for (const { pid } of found) sendSignal(pid, "SIGKILL");
      this.daemon?.kill("SIGCONT"); // See `thaw`.
      return found.length === 0 && !this.isLaunched();
    };
    await waitFor(`killed processes of ${this.name} to end`, isOver, {
      timeoutMs: 20_000,
      describe: () => JSON.stringify(find()),
    });
    this.daemon = undefined;
  }
}

function hasEnded(child: ChildProcess): boolean {
  return child.exitCode !== null || child.signalCode !== null;
}

const CLOCK_FILE = "/var/log/clock";

/** Gives the daemon its own clock from its next start on: libfaketime reads the time of day from a file, and monotonic time stays real. */
export function giveClock(node: LabNode): void {
  node.setClock(0);
  node.environment = {
    ...node.environment,
    LD_PRELOAD: libraryPath(),
    FAKETIME_TIMESTAMP_FILE: CLOCK_FILE,
    FAKETIME_CACHE_DURATION: "1",
    FAKETIME_DONT_FAKE_MONOTONIC: "1",
  };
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
