// Reads from /proc which processes run, and which sockets each has open. Processes in other network or pid namespaces are ignored, because they may
// run the same program with the same paths. A lack of descriptors is thrown, because it would make every process look ended.
import { readdirSync, readFileSync, readlinkSync, realpathSync } from "node:fs";
import { stat as statOfFile } from "node:fs/promises";
import { uptime } from "node:os";
import { setImmediate as nextTurn } from "node:timers/promises";
import { isShortage } from "@systole/core/ports";

/** A process. Its start time distinguishes it from a later process with the same pid. */
export interface ProcessIdentity {
  readonly pid: number;
  /** In clock ticks since boot. */
  readonly startedAt: string;
}

export interface RunningProcess extends ProcessIdentity {
  readonly parent: number;
  /** The command line, beginning with the program. While the process executes a new program it has none, and this is `[NAME]`, as in `ps`. */
  readonly args: readonly string[];
  /** A signal (SIGSTOP) has stopped the process. It keeps its sockets open, but does nothing. */
  readonly frozen: boolean;
}

/** Number of processes that are read before other work gets its turn. Files of /proc are read synchronously, which takes microseconds each. */
const BATCH = 64;
/** The unit of the start time of a process. */
const TICK_MS = 10;

/** Returns whether the process still runs. A zombie does not. */
export function isAlive({ pid, startedAt }: ProcessIdentity): boolean {
  const now = statOf(pid);
  return now !== undefined && now.startedAt === startedAt && now.state !== "Z" && now.state !== "X";
}

/** Returns whether one of the files was written after the process had started. */
export async function changedSince(
  { startedAt }: Pick<ProcessIdentity, "startedAt">,
  files: readonly string[],
): Promise<boolean> {
  // Both times are rounded to a tick.
  const startedMs = Date.now() - uptime() * 1000 + (Number(startedAt) + 1) * TICK_MS;
  const found = await Promise.all(files.map((path) => statOfFile(path).catch(() => undefined)));
  return found.some((file) => (file?.mtimeMs ?? 0) > startedMs);
}

/** Returns the process if it runs in the namespaces of this one, and `matches` accepts its command line. */
export function processAt(
  pid: number,
  matches: (args: readonly string[]) => boolean,
): RunningProcess | undefined {
  const line = textOf(`/proc/${pid}/cmdline`).replace(/\0$/, "");
  const args = (line || `[${textOf(`/proc/${pid}/comm`).trim()}]`).split("\0");
  if (!matches(args) || !sharesNamespaces(pid)) return undefined;
  const stat = statOf(pid);
  if (stat === undefined || stat.state === "Z") return undefined;
  return { pid, startedAt: stat.startedAt, parent: stat.parent, args, frozen: stat.state === "T" };
}

/** Returns all processes that `processAt` accepts. */
export async function everyProcess(
  matches: (args: readonly string[]) => boolean,
): Promise<readonly RunningProcess[]> {
  const found: RunningProcess[] = [];
  await forEachPid((pid) => {
    const process = processAt(pid, matches);
    if (process !== undefined) found.push(process);
  });
  return found;
}

/** Returns the inodes of the sockets that the process has open, or undefined without permission to read them. */
export function socketInodesOf(pid: number): ReadonlySet<string> | undefined {
  try {
    const inodes = new Set<string>();
    for (const descriptor of readdirSync(`/proc/${pid}/fd`)) {
      const inode = /^socket:\[(\d+)\]$/.exec(linkOf(`/proc/${pid}/fd/${descriptor}`))?.[1];
      if (inode !== undefined) inodes.add(inode);
    }
    return inodes;
  } catch (error) {
    if (isShortage(error)) throw error;
    return undefined;
  }
}

/** Returns any process that has the socket open, for the problem that names it. */
export async function holderOf(inode: string): Promise<{ pid: number; command: string } | undefined> {
  let holder: { pid: number; command: string } | undefined;
  await forEachPid((pid) => {
    if (holder !== undefined || socketInodesOf(pid)?.has(inode) !== true) return;
    const line = textOf(`/proc/${pid}/cmdline`).replaceAll("\0", " ").trim();
    holder = { pid, command: (line || textOf(`/proc/${pid}/comm`).trim()).slice(0, 200) };
  });
  return holder;
}

async function forEachPid(visit: (pid: number) => void): Promise<void> {
  const pids = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  for (const [index, pid] of pids.entries()) {
    if (index % BATCH === BATCH - 1) await nextTurn();
    visit(Number(pid));
  }
}

function sharesNamespaces(pid: number): boolean {
  return ["net", "pid"].every((kind) => {
    const theirs = linkOf(`/proc/${pid}/ns/${kind}`);
    return theirs !== "" && theirs === linkOf(`/proc/self/ns/${kind}`);
  });
}

interface Stat {
  readonly state: string;
  readonly parent: number;
  readonly startedAt: string;
}

function statOf(pid: number): Stat | undefined {
  const line = textOf(`/proc/${pid}/stat`);
  // The process name in parentheses may contain anything. After it come state, parent and others; the start time is field 22 of the line.
  const fields = line.slice(line.lastIndexOf(")") + 2).split(" ");
  const [state = "", parent = ""] = fields;
  const startedAt = fields[19];
  return startedAt === undefined ? undefined : { state, parent: Number(parent), startedAt };
}

/** Returns whether both paths lead to the same file. */
export function samePath(one: string, other: string): boolean {
  return one === other || real(one) === real(other);
}

const real = (path: string): string => orElse(() => realpathSync(path), path);
const textOf = (path: string): string => orElse(() => readFileSync(path, "utf8"), "");
const linkOf = (path: string): string => orElse(() => readlinkSync(path), "");

/** A process may end, or a file be deleted, at any moment. */
function orElse(read: () => string, otherwise: string): string {
  try {
    return read();
  } catch (error) {
    if (isShortage(error)) throw error;
    return otherwise;
  }
}
