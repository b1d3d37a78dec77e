// Determines the state of one HAProxy from the process table, also if another program has started or reloaded it.
import { basename } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import {
  everyProcess,
  openSockets,
  type ProxyState,
  type RunningProcess,
  samePath,
  socketInodesOf,
} from "@systole/sdk/node";
import { valuesOf } from "./configuration.js";
import type { Proxy } from "./proxy.js";

const EXEC_POLL_MS = 5;
const EXEC_LOOKS = 100;

interface Found {
  /** Masters and workers, also old ones that finish their connections after a reload. */
  readonly processes: readonly RunningProcess[];
}

export type Survey = Running | (Found & Exclude<ProxyState, { readonly state: "running" }>);

export interface Running extends Found {
  readonly state: "running";
  readonly pid: number;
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
  if (frozen.length === 0)
    return { processes, state: "running", pid: (master ?? worker).pid, worker, master };
  const reason = `the processes ${pidsOf(frozen)} of HAProxy are stopped by a signal (SIGSTOP)`;
  return { processes, state: "failed", reason };
}

/** The inodes of the sockets on which the process listens. */
export async function listenersOf({ pid }: RunningProcess): Promise<ReadonlySet<string>> {
  const listening = new Set((await openSockets(true)).map(({ inode }) => inode));
  return listening.intersection(socketInodesOf(pid) ?? new Set());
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
