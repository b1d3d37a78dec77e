// A host of the lab: a holder process with its own network, mounts, name and process numbers, in which programs run. The holder is pid 1 of
// the host and waits on a pipe from the test, so the host ends when the test ends, however that happens.
import { spawn, type ChildProcess, type StdioOptions } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { HOST_NAMESPACES, hostEnvironment } from "./requirements.js";
import { LabError, waitFor } from "./wait.js";

export interface CommandResult {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

interface HostOptions {
  readonly name: string;
  /** Create a user namespace first, and act as its root. */
  readonly asUser: boolean;
  /** Pid of a host whose user namespace this one joins. */
  readonly joinUserOf?: number | undefined;
  /** Shell commands that set up the host's file system; they run as its pid 1. */
  readonly mounts: string;
}

/** Shell command for a host with its own /proc: a program that resets its machine would reset the real one. */
export const NO_RESET = "[ ! -e /proc/sysrq-trigger ] || mount --bind /dev/null /proc/sysrq-trigger";
const COMMAND_TIMEOUT_MS = 15_000;
/** A busy machine needs long to remove a host. */
const END_TIMEOUT_MS = 20_000;
const OUTPUT_LIMIT_BYTES = 4 * 1024 * 1024;

export class Host {
  private closed: Promise<readonly HostProcess[]> | undefined;

  private constructor(
    readonly name: string,
    /** Pid 1 of the host, as the test sees it. */
    readonly pid: number,
    private readonly holder: ChildProcess,
    private readonly inUserNamespace: boolean,
    /** Kept open, so that the kernel does not reuse the number of the namespace. */
    private readonly pidNamespaceFd: number,
  ) {}

  /** Throws LabError when the kernel refuses. */
  static async start(options: HostOptions): Promise<Host> {
    const makeUser = options.asUser && options.joinUserOf === undefined;
    const unshare = [
      "unshare",
      ...(makeUser ? ["--user", "--map-root-user"] : []),
      ...HOST_NAMESPACES,
      "--fork",
      "--kill-child",
      "--mount-proc",
    ];
    const join =
      options.joinUserOf === undefined || !options.asUser
        ? []
        : ["nsenter", "-t", String(options.joinUserOf), "--user", "--preserve-credentials"];
    // bash reaps the orphans of the daemons, as an init does; `read` ends when the test's pipe closes. That pipe is a socket, for
    // which bash would run ~/.bashrc.
    const script = `set -e; hostname ${options.name}; ip link set lo up; ${NO_RESET}\n${options.mounts}\necho ready; exec 1>&-; read -r _ || true`;
    const [program = "unshare", ...args] = [...join, ...unshare, "bash", "--norc", "-c", script];
    const holder = spawn(program, args, {
      stdio: ["pipe", "pipe", "pipe"],
      env: hostEnvironment(),
      detached: true,
    });
    await readyLine(options.name, holder);
    const pid = processesIn(readlinkSync(`/proc/${holder.pid}/ns/pid_for_children`)).find(
      ({ parentPid }) => parentPid === holder.pid,
    )?.pid;
    if (pid === undefined) throw new LabError(`host ${options.name} has ended`);
    return new Host(options.name, pid, holder, options.asUser, openSync(`/proc/${String(pid)}/ns/pid`, "r"));
  }

  /** The command line that runs `argv` in the host; people can type it too. */
  enter(argv: readonly string[]): string[] {
    const user = this.inUserNamespace ? ["--user", "--preserve-credentials"] : [];
    return ["nsenter", "-t", String(this.pid), ...user, ...HOST_NAMESPACES, "--", ...argv];
  }

  /** Like `must`, in the host's network but with the machine's process numbers, for commands that name other hosts by pid. */
  async mustOutsidePids(argv: readonly string[], input = ""): Promise<string> {
    const user = this.inUserNamespace ? ["--user", "--preserve-credentials"] : [];
    return this.check(
      argv,
      await this.finish(["nsenter", "-t", String(this.pid), ...user, "--net", "--", ...argv], input),
    );
  }

  /** Starts a program in the host. The caller ends it; `close` ends it otherwise. */
  spawn(
    argv: readonly string[],
    stdio: StdioOptions,
    env: Readonly<Record<string, string>> = {},
  ): ChildProcess {
    const [program = "nsenter", ...args] = this.enter(argv);
    // Detached: Ctrl-C in the terminal must end only the test, which then closes its hosts in order.
    return spawn(program, args, { stdio, env: hostEnvironment(env), detached: true });
  }

  /** Runs a program to its end. Does not throw for its exit status; `code` is null when a signal or the time limit ended it. */
  run(argv: readonly string[], input = "", timeoutMs = COMMAND_TIMEOUT_MS): Promise<CommandResult> {
    return this.finish(this.enter(argv), input, timeoutMs);
  }

  /** Like `run`, but throws LabError with the program's message when it fails. Returns its output. */
  async must(argv: readonly string[], input = "", timeoutMs = COMMAND_TIMEOUT_MS): Promise<string> {
    return this.check(argv, await this.run(argv, input, timeoutMs));
  }

  private check(argv: readonly string[], result: CommandResult): string {
    if (result.code === 0) return result.stdout;
    const said = result.stderr.trim() || result.stdout.trim();
    throw new LabError(`${this.name}: ${argv.join(" ")}: exit ${String(result.code)}: ${said}`);
  }

  private async finish(
    commandLine: readonly string[],
    input: string,
    timeoutMs = COMMAND_TIMEOUT_MS,
  ): Promise<CommandResult> {
    const [program = "nsenter", ...args] = commandLine;
    const child = spawn(program, args, {
      stdio: ["pipe", "pipe", "pipe"],
      env: hostEnvironment(),
      detached: true,
    });
    const stdout = collect(child.stdout);
    const stderr = collect(child.stderr);
    child.stdin.on("error", () => undefined); // A program may end without reading its input.
    child.stdin.end(input);
    const timer = setTimeout(() => {
      for (const inner of childrenOf(child.pid ?? -1)) sendSignal(inner.pid, "SIGKILL");
      child.kill("SIGKILL");
    }, timeoutMs);
    try {
      const [code] = (await once(child, "close")) as [number | null];
      return { code, stdout: stdout(), stderr: stderr() };
    } finally {
      clearTimeout(timer);
    }
  }

  processes(): HostProcess[] {
    return processesOfNamespace(this.pid);
  }

  /**
   * Ends every process of the host, and with the last one its network and mounts. Returns the processes that survived; any is a fault. A
   * second call returns the same.
   */
  close(): Promise<readonly HostProcess[]> {
    this.closed ??= this.end();
    return this.closed;
  }

  private async end(): Promise<readonly HostProcess[]> {
    const ended = this.holder.exitCode !== null || this.holder.signalCode !== null;
    const closed = ended ? Promise.resolve() : once(this.holder, "close");
    this.holder.stdin?.end();
    sendSignal(this.pid, "SIGKILL");
    await closed;
    const namespace = pidNamespaceOf(this.pidNamespaceFd);
    try {
      await waitFor(`the end of ${this.name}`, () => processesIn(namespace).length === 0, {
        timeoutMs: END_TIMEOUT_MS,
      });
    } catch {
      return processesIn(namespace);
    } finally {
      closeSync(this.pidNamespaceFd);
    }
    return [];
  }
}

/** Sends a signal. A process that has already ended is no error. */
export function sendSignal(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}

function collect(stream: NodeJS.ReadableStream | null): () => string {
  const chunks: Buffer[] = [];
  let size = 0;
  stream?.on("data", (chunk: Buffer) => {
    if (size < OUTPUT_LIMIT_BYTES) chunks.push(chunk);
    size += chunk.length;
  });
  return () => Buffer.concat(chunks).toString("utf8");
}

async function readyLine(name: string, holder: ChildProcess): Promise<void> {
  const stderr = collect(holder.stderr);
  let printed = "";
  await new Promise<void>((resolve, reject) => {
    const fail = (): void => reject(new LabError(`host ${name} could not be made: ${stderr().trim()}`));
    holder.once("error", (error) => reject(new LabError(`host ${name}: ${error.message}`)));
    holder.once("close", fail);
    holder.stdout?.on("data", (chunk: Buffer) => {
      printed += chunk.toString("utf8");
      if (!printed.includes("ready\n")) return;
      holder.off("close", fail);
      resolve();
    });
  });
}

/** A process of a host. They are found in /proc by pid namespace, which finds all of them and none of the machine's. */
export interface HostProcess {
  /** As the test sees it: usable with process.kill. */
  readonly pid: number;
  readonly parentPid: number;
  /** In clock ticks since the machine has started. */
  readonly startedAtTicks: number;
  /** The kernel's state letter: R, S, D, Z, T ... */
  readonly state: string;
  /** Program name, at most 15 characters. */
  readonly program: string;
  readonly commandLine: string;
}

/** Every process in the pid namespace of `insidePid`; empty when that process has ended. */
export function processesOfNamespace(insidePid: number): HostProcess[] {
  const namespace = pidNamespace(insidePid);
  if (namespace === undefined) return [];
  return processesWhere((pid) => pidNamespace(pid) === namespace);
}

/** Every child process of `parentPid`. */
export function childrenOf(parentPid: number): HostProcess[] {
  return processesWhere(() => true).filter((found) => found.parentPid === parentPid);
}

/** Identifies a pid namespace while it exists. The kernel reuses the name afterwards. */
function pidNamespace(pid: number): string | undefined {
  try {
    return readlinkSync(`/proc/${String(pid)}/ns/pid`);
  } catch {
    return undefined;
  }
}

/** The same for a namespace that was opened as `fd`. */
function pidNamespaceOf(fd: number): string {
  return readlinkSync(`/proc/self/fd/${String(fd)}`);
}

/** Every process in the pid namespace named `namespace`. */
export function processesIn(namespace: string): HostProcess[] {
  return processesWhere((pid) => pidNamespace(pid) === namespace);
}

/** The oldest first: a process that was just forked looks like its parent, and may have a lower pid. */
function processesWhere(accept: (pid: number) => boolean): HostProcess[] {
  const found: HostProcess[] = [];
  for (const name of readdirSync("/proc")) {
    const pid = Number(name);
    if (!Number.isInteger(pid) || !accept(pid)) continue;
    const one = readProcess(pid);
    if (one !== undefined) found.push(one);
  }
  return found.toSorted((a, b) => a.startedAtTicks - b.startedAtTicks || a.pid - b.pid);
}

function readProcess(pid: number): HostProcess | undefined {
  try {
    const stat = readFileSync(`/proc/${String(pid)}/stat`, "utf8");
    const nameEnd = stat.lastIndexOf(")");
    const fields = stat.slice(nameEnd + 2).split(" ");
    const [state = "?", parent = "0"] = fields;
    return {
      pid,
      parentPid: Number(parent),
      startedAtTicks: Number(fields[19]),
      state,
      program: stat.slice(stat.indexOf("(") + 1, nameEnd),
      commandLine: readFileSync(`/proc/${String(pid)}/cmdline`, "utf8")
        .replaceAll("\0", " ")
        .trim(),
    };
  } catch {
    return undefined; // It ended in the meantime.
  }
}
