// Determines the state of one HAProxy from the process table, also if another program has started or reloaded it. A file records the remaining facts.
import { basename } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { ResourceState } from "@systole/sdk";
import {
  everyProcess,
  openSockets,
  type RunningProcess,
  samePath,
  socketInodesOf,
  readNote,
  writeNote,
} from "@systole/sdk/node";
import { type Proxy, valuesOf } from "./proxy.js";

const EXEC_POLL_MS = 5;
const EXEC_LOOKS = 100;

export type Survey = {
  /** Masters and workers, also old ones that finish their connections after a reload. */
  readonly processes: readonly RunningProcess[];
} & (Running | { readonly state: Exclude<ResourceState, "running">; readonly reason?: string });

export interface Running {
  readonly state: "running";
  /** The newest process that accepts connections. */
  readonly worker: RunningProcess;
  /** Undefined for an HAProxy that an init script has started or reloaded. */
  readonly master: RunningProcess | undefined;
}

/** The pid file is not used, because it is missing or wrong for a moment during each reload. */
export async function survey(proxy: Proxy): Promise<Survey> {
  const processes = await processesOf(proxy);
  if (processes.length === 0) return { processes, state: "stopped" };
  const listening = await openSockets(true);
  const masterOf = ({ parent }: RunningProcess) => processes.find(({ pid }) => pid === parent);
  const worker = processes
    .filter((one) => (masterOf(one) !== undefined) === hasMasterMode(proxy, one))
    .toSorted((one, other) => Number(other.startedAt) - Number(one.startedAt) || other.pid - one.pid)
    .find(({ pid }) => {
      const inodes = socketInodesOf(pid);
      return listening.some(({ inode }) => inodes?.has(inode) ?? true);
    });
  if (worker === undefined) {
    const reason = `the processes ${pidsOf(processes)} are left of HAProxy, but no master has a worker that listens`;
    return { processes, state: "failed", reason };
  }
  const master = masterOf(worker);
  const frozen = processes.filter((one) => one.frozen && (one === worker || one === master));
  if (frozen.length === 0) return { processes, state: "running", worker, master };
  const reason = `the processes ${pidsOf(frozen)} of HAProxy are stopped by a signal (SIGSTOP)`;
  return { processes, state: "failed", reason };
}

export function pidsOf(processes: readonly RunningProcess[]): string {
  return processes.map(({ pid }) => pid).join(", ");
}

/** A master executes itself again after each start and reload. Until it has, nothing tells which configuration it runs. */
export async function processesOf(proxy: Proxy): Promise<readonly RunningProcess[]> {
  const executing = `[${basename(proxy.binary).slice(0, 15)}]`;
  for (let looks = 1; ; looks += 1) {
    const found = await everyProcess((args) => args[0] === executing || runs(proxy, args));
    const known = found.filter(({ args }) => args[0] !== executing);
    if (known.length === found.length || looks === EXEC_LOOKS) return known;
    await sleep(EXEC_POLL_MS);
  }
}

/** A test of the configuration (`-c`) does not count. */
function runs({ binary, config }: Proxy, args: readonly string[]): boolean {
  const program = basename(args[0] ?? "");
  if ((program !== "haproxy" && program !== basename(binary)) || args.includes("-c")) return false;
  const [first] = valuesOf(args, "-f");
  return first !== undefined && samePath(first, config);
}

function hasMasterMode({ lines }: Proxy, { args }: RunningProcess): boolean {
  return args.includes("-W") || args.includes("-Ws") || lines.some(([first]) => first === "master-worker");
}

/** Stored beside the pid file, so that the next daemon and `systole sync` know it too. */
export interface ProxyRecord {
  /** It runs for a planned move, and does not serve its group. */
  readonly idle: boolean;
  /** The worker that has loaded the files with this digest. */
  readonly worker: string;
  readonly digest: string;
}

export function workerName({ worker }: Running): string {
  return `${worker.pid}@${worker.startedAt}`;
}

export async function readRecord(proxy: Proxy): Promise<ProxyRecord | undefined> {
  const text = await readNote(ownPath(proxy, "state"));
  const [state, worker = "", digest] = text.split("\n");
  return digest === undefined ? undefined : { idle: state === "idle", worker, digest };
}

export function writeRecord(proxy: Proxy, { idle, worker, digest }: ProxyRecord): Promise<void> {
  return writeNote(ownPath(proxy, "state"), `${idle ? "idle" : "serving"}\n${worker}\n${digest}\n`);
}

/** The agent's files: its record, its addition to the configuration, and its command socket. */
export function ownPath({ pidFile }: Proxy, kind: "state" | "cfg" | "sock"): string {
  return `${pidFile}.systole.${kind}`;
}
