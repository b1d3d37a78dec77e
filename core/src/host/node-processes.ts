// Runs programs on a machine so that nothing of them remains after a timeout: each program leads a process group, and the whole group is ended.
import { spawn, type ChildProcess } from "node:child_process";
import { type EventEmitter, once } from "node:events";
import { readdir, readFile } from "node:fs/promises";
import { homedir } from "node:os";
import type { Readable } from "node:stream";
import { setImmediate as nextTurn, setTimeout as pause } from "node:timers/promises";
import {
  SystoleError,
  type Processes,
  type ProcessRequest,
  type ProcessResult,
  errorText,
  errnoOf,
  isShortage,
  waitFor,
} from "../ports/index.js";
import { runInScope, serviceOf } from "./systemd.js";

const SEARCH_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const DEFAULT_KILL_GRACE_MS = 1000;
/** @limit Resources: Output that is kept of a program. The middle is dropped. */
const DEFAULT_MAX_OUTPUT_BYTES = 65_536;
/** How long output that was written before the exit may take to arrive. */
const DRAIN_MS = 200;
/** Number of turns of the event loop without new data after which the pipes count as empty. */
const QUIET_TURNS = 3;
/** How long to watch a process group after SIGKILL. */
const VANISH_MS = 2000;
const POLL_MS = 5;
/** How often a watched process is looked for where the kernel does not report its end. */
const WATCH_POLL_MS = 100;
/** The longest delay that timers of Node.js accept. A longer timeout is treated as none. */
const MAX_TIMER_MS = 2 ** 31 - 1;

const ADVICE: Readonly<Record<string, string>> = {
  ENOENT: "no such program, interpreter or working directory: install it or correct the path",
  EACCES: "permission denied: make the file executable (chmod +x) and its directories searchable",
  ENOEXEC: "not a program: give the script a first line such as #!/bin/sh",
  EAGAIN: "the limit of processes is reached: raise it (ulimit -u, TasksMax) or end some",
  ENOMEM: "out of memory",
  EMFILE: "too many open files: raise the limit (ulimit -n)",
  ENFILE: "too many open files on this machine",
  E2BIG: "arguments and environment are too long",
  ENOTDIR: "a part of the path is not a directory: correct the path",
};

/** How a program is started. */
export interface ProgramStart {
  readonly command: string;
  readonly args: readonly string[];
  readonly cwd: string;
  readonly env: Readonly<Record<string, string>>;
  /** Otherwise the program reads nothing. */
  readonly hasInput: boolean;
}

/** A program that leads its own process group. Emits `exit` like a child process of Node.js. */
export type Leader = Pick<ChildProcess, "pid" | "stdin" | "stdout" | "stderr"> & EventEmitter;

/**
 * The port `Processes` on a machine. Output beyond `maxOutputBytes` is removed from the middle and replaced by `[n bytes dropped]`, because the first
 * and last lines are the most useful ones. Programs start in `/` unless there is a `cwd`. A program that ends in time may leave others of its group
 * running, as daemons do; after a timeout or an abort the whole group is ended. Throws `PROCESS_SPAWN_FAILED`.
 */
export class NodeProcesses implements Processes {
  /** May be looked up in the database of users, so only once. */
  private home: string | undefined;

  /**
   * `start` may reject with the system's error code, for example `ENOENT`. The program emits no event in the turn in which it resolves.
   * `watchByKernel` returns undefined if it cannot watch the process.
   */
  constructor(
    private readonly start: (start: ProgramStart) => Leader | Promise<Leader> = startByNode,
    private readonly watchByKernel?: (pid: number, ended: () => void) => (() => void) | undefined,
  ) {}

  watch(pid: number, ended: () => void): () => void {
    return this.watchByKernel?.(pid, ended) ?? watchByTimer(pid, ended);
  }

  run(request: ProcessRequest, signal: AbortSignal): Promise<ProcessResult> {
    const run = (program: ProcessRequest): Promise<ProcessResult> => this.runHere(program, signal);
    const { scope } = request;
    return scope === undefined || serviceOf(process.pid) === undefined
      ? run(request)
      : runInScope(request, scope, run);
  }

  private async runHere(request: ProcessRequest, signal: AbortSignal): Promise<ProcessResult> {
    const startedAt = performance.now();
    if (signal.aborted) {
      return { exitCode: null, signal: null, stdout: "", stderr: "", timedOut: true, elapsedMs: 0 };
    }
    const child = await this.leaderOf(request);
    feed(child, request.input);
    const limit = request.maxOutputBytes ?? DEFAULT_MAX_OUTPUT_BYTES;
    const stdout = new Capture(child.stdout, limit);
    const stderr = new Capture(child.stderr, limit);
    try {
      const exited = exitOf(child);
      const leftMs = startedAt + request.timeoutMs - performance.now();
      const limit = leftMs <= MAX_TIMER_MS && { limitMs: Math.max(0, leftMs) };
      const timedOut = (await waitFor(exited, { ...limit, signal })) === undefined;
      const graceMs = request.killGraceMs ?? DEFAULT_KILL_GRACE_MS;
      const [exitCode, endedBy] = timedOut ? await endGroup(child, exited, graceMs) : await exited;
      await drained(stdout, stderr);
      return {
        exitCode,
        signal: endedBy,
        stdout: stdout.text(),
        stderr: stderr.text(),
        timedOut,
        elapsedMs: performance.now() - startedAt,
      };
    } finally {
      child.stdin?.destroy();
      child.stdout?.destroy();
      child.stderr?.destroy();
    }
  }

  private async leaderOf({ command, args, cwd = "/", env, input }: ProcessRequest): Promise<Leader> {
    const whole = { PATH: SEARCH_PATH, LANG: "C", HOME: (this.home ??= homeDirectory()), ...env };
    try {
      return await this.start({ command, args, cwd, env: whole, hasInput: input !== undefined });
    } catch (cause) {
      throw spawnFailed({ command, cwd }, cause);
    }
  }
}

type Exit = readonly [exitCode: number | null, signal: string | null];

async function startByNode({ command, args, cwd, env, hasInput }: ProgramStart): Promise<Leader> {
  const stdio = [hasInput ? "pipe" : "ignore", "pipe", "pipe"] as const;
  const child = spawn(command, args, { cwd, env, detached: true, shell: false, stdio: [...stdio] });
  await once(child, "spawn");
  return child;
}

function watchByTimer(pid: number, ended: () => void): () => void {
  const watch = new AbortController();
  const look = async (): Promise<void> => {
    while (!watch.signal.aborted && (await groupOf(pid)) !== undefined)
      await pause(WATCH_POLL_MS, undefined, { ref: false });
    if (!watch.signal.aborted) ended();
  };
  void look();
  return () => watch.abort();
}

/** A program may end or close its input before it has read everything. */
function feed(child: Leader, input: string | undefined): void {
  child.stdin?.on("error", () => child.stdin?.destroy());
  child.stdin?.end(input);
}

/** Waits for `exit` instead of `close`, because a daemon may keep the pipes open. */
function exitOf(child: Leader): Promise<Exit> {
  return new Promise((resolve) => child.once("exit", (exitCode, endedBy) => resolve([exitCode, endedBy])));
}

function spawnFailed(request: Pick<ProcessRequest, "command" | "cwd">, cause: unknown): SystoleError {
  const errno = errnoOf(cause) ?? "";
  const advice = (errno && ADVICE[errno]) ?? errorText(cause);
  return new SystoleError(
    "PROCESS_SPAWN_FAILED",
    `cannot start ${request.command}: ${errno ? `${errno}, ` : ""}${advice}`,
    {
      cause,
      retryable: isShortage(cause),
      details: { command: request.command, errno, cwd: request.cwd ?? "/" },
    },
  );
}

/**
 * Ends all remaining processes in the group of `child`, first with SIGTERM and then with SIGKILL. Resolves when none of them is alive, or after a
 * while if the kernel cannot end one, for example because of a hanging disk.
 */
async function endGroup(child: Leader, exited: Promise<Exit>, graceMs: number): Promise<Exit> {
  const group = child.pid;
  if (group === undefined) return exited;
  let exit: Exit = [null, null];
  void exited.then((seen) => (exit = seen));
  signalGroup(group, "SIGTERM");
  await groupGone(group, graceMs);
  // Sent even if the group seems to be empty, because a process may have been created during the check.
  signalGroup(group, "SIGKILL");
  return (await groupGone(group, VANISH_MS)) ? exited : exit;
}

async function groupGone(group: number, withinMs: number): Promise<boolean> {
  const until = performance.now() + withinMs;
  while (await groupAlive(group)) {
    const leftMs = until - performance.now();
    if (leftMs <= 0) return false;
    await pause(Math.min(POLL_MS, leftMs));
  }
  return true;
}

/** A group of zombies still accepts signals until its parent process has removed them, but is not alive. */
async function groupAlive(group: number): Promise<boolean> {
  if (!signalGroup(group, 0)) return false;
  const entries = await readdir("/proc").catch(() => undefined);
  if (entries === undefined) return true;
  for (const pid of entries) if (/^\d+$/.test(pid) && (await groupOf(Number(pid))) === group) return true;
  return false;
}

/** The process group of a process. Undefined: it has ended. */
async function groupOf(pid: number): Promise<number | undefined> {
  const stat = await readFile(`/proc/${pid}/stat`, "latin1").catch(() => "");
  // After the name, which may contain anything, follow the state, the parent and the group.
  const [state, , group] = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return group === undefined || state === "Z" || state === "X" ? undefined : Number(group);
}

/** Returns whether the group still has a process. */
function signalGroup(group: number, signal: NodeJS.Signals | 0): boolean {
  try {
    process.kill(-group, signal);
    return true;
  } catch (cause) {
    // EPERM: the group exists, but belongs to another user.
    return errnoOf(cause) === "EPERM";
  }
}

/** Reads the output that was written before the exit. Stops after a moment if a daemon continues to write. */
async function drained(...captures: readonly Capture[]): Promise<void> {
  const until = performance.now() + DRAIN_MS;
  let seen = -1;
  // One turn of a busy daemon can take longer than the whole time.
  const hasTime = (turns: number): boolean => turns < QUIET_TURNS || performance.now() < until;
  for (let turns = 0, quiet = 0; quiet < QUIET_TURNS && hasTime(turns); turns += 1, quiet += 1) {
    if (captures.every((capture) => capture.ended)) return;
    const total = captures.reduce((sum, capture) => sum + capture.totalBytes, 0);
    if (total !== seen) quiet = 0;
    seen = total;
    await nextTurn();
  }
}

/** Keeps the first and last bytes of a stream in limited memory. */
class Capture {
  totalBytes = 0;
  ended = false;
  readonly #headLimit: number;
  readonly #tailLimit: number;
  readonly #head: Buffer[] = [];
  #headBytes = 0;
  readonly #tail: Buffer[] = [];
  #tailBytes = 0;

  constructor(stream: Readable | null, limitBytes: number) {
    this.#headLimit = Math.ceil(limitBytes / 2);
    this.#tailLimit = limitBytes - this.#headLimit;
    stream?.on("data", (chunk: Buffer) => this.#keep(chunk));
    stream?.once("close", () => (this.ended = true));
    // The exit of the program already shows why the pipe was closed.
    stream?.on("error", () => (this.ended = true));
  }

  text(): string {
    const head = Buffer.concat(this.#head);
    const tail = Buffer.concat(this.#tail);
    const lastOfTail = tail.subarray(Math.max(0, tail.length - this.#tailLimit));
    const dropped = this.totalBytes - head.length - lastOfTail.length;
    if (dropped === 0) return Buffer.concat([head, lastOfTail]).toString();
    return `${head.toString()}\n[${dropped} bytes dropped]\n${lastOfTail.toString()}`;
  }

  #keep(chunk: Buffer): void {
    this.totalBytes += chunk.length;
    const first = chunk.subarray(0, this.#headLimit - this.#headBytes);
    if (first.length > 0) this.#head.push(first);
    this.#headBytes += first.length;
    this.#tail.push(chunk.subarray(first.length));
    this.#tailBytes += chunk.length - first.length;
    for (let oldest = this.#tail[0]; oldest !== undefined; oldest = this.#tail[0]) {
      if (this.#tailBytes - oldest.length < this.#tailLimit) return;
      this.#tail.shift();
      this.#tailBytes -= oldest.length;
    }
  }
}

/** A user that systemd has made up for a unit may have none. */
function homeDirectory(): string {
  try {
    return homedir();
  } catch {
    return "/";
  }
}
