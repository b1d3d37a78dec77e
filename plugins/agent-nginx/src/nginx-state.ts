// Determines the state of one nginx on this node: its master, workers whose master is offline, and other programs on its sockets. Also puts the reasons
// for failures into sentences.
import type { FailedOperation, ProcessResult } from "@systole/sdk";
import { type ProxyState, readRegularFile } from "@systole/sdk/node";
import type { NginxConfiguration, NginxBuild } from "./configuration.js";
import {
  blocks,
  RETIRING,
  descendantsOf,
  everyNginx,
  holderOf,
  nginxProcess,
  type NginxProcess,
  type OpenSocket,
  runsBinary,
  runsConfiguration,
  serves,
  socketInodesOf,
  socketsOfKinds,
} from "./listening-processes.js";

const MAX_PID_FILE_BYTES = 4096;

/** A binary and a configuration. Together they determine which processes and sockets belong to the resource. */
export interface Site {
  readonly build: NginxBuild;
  readonly configuration: NginxConfiguration;
}

interface Found {
  readonly masters: readonly NginxProcess[];
  /** Workers without a running master that have nginx's sockets open. */
  readonly orphans: readonly NginxProcess[];
  /** Sockets of other programs that prevent nginx from opening its own. */
  readonly foreign: readonly OpenSocket[];
  /** Sockets that a master has open. Without permission to read them: all sockets that match the configuration. */
  readonly own: readonly OpenSocket[];
}

export type Survey = Found & ProxyState;
export type Running = Extract<Survey, { readonly state: "running" }>;

/** Determines the state. Changes nothing and opens no connection. */
export async function survey(site: Site): Promise<Survey> {
  const { configuration } = site;
  const masters = await mastersOf(site);
  const sockets = await socketsOfKinds(configuration.listens.map(({ kind }) => kind));
  const ofMasters = masters.map(({ pid }) => socketInodesOf(pid));
  const ownAmong = (all: readonly OpenSocket[]) =>
    ofMasters.flatMap((inodes) => socketsOf(inodes, configuration, all));
  let own = ownAmong(sockets);
  // The master may have loaded other kinds than the file names now.
  if (masters.length > 0 && own.length === 0) own = ownAmong(await socketsOfKinds(["unix", "udp"]));
  const held = new Set(ofMasters.flatMap((inodes) => [...(inodes ?? [])]));
  const unclaimed = sockets.filter(({ inode }) => !held.has(inode));
  const orphans = await orphansHolding(unclaimed, site);
  for (const { pid } of orphans) socketInodesOf(pid)?.forEach((inode) => held.add(inode));
  const foreign = unclaimed.filter(
    (socket) => !held.has(socket.inode) && configuration.listens.some((listen) => blocks(socket, listen)),
  );
  return { masters, orphans, foreign, own, ...(await stateOf(configuration, masters, orphans, own)) };
}

/** The masters, or else the orphans. Avoids reading the sockets, for which the kernel walks its whole table of connections. */
export async function rootsOf(site: Site): Promise<readonly NginxProcess[]> {
  const masters = await mastersOf(site);
  if (masters.length > 0 || !(await everyNginx()).some((one) => isOrphan(one, site))) return masters;
  return (await survey(site)).orphans;
}

export function pidFileText({ pidFile }: NginxConfiguration): Promise<string | undefined> {
  return readRegularFile(pidFile, MAX_PID_FILE_BYTES);
}

/** Returns the master that the pid file names, unless its pid now belongs to another process. */
export async function masterByPidFile({ build, configuration }: Site): Promise<NginxProcess | undefined> {
  const text = (await pidFileText(configuration)) ?? "";
  const pid = /^\s*(\d{1,10})\s*$/.exec(text)?.[1];
  const process = pid === undefined ? undefined : nginxProcess(Number(pid));
  if (process === undefined || !runsConfiguration(process, configuration.file, build)) return undefined;
  return process;
}

function socketsOf(
  inodes: ReadonlySet<string> | undefined,
  { listens }: NginxConfiguration,
  sockets: readonly OpenSocket[],
): readonly OpenSocket[] {
  return sockets.filter((socket) =>
    inodes === undefined ? listens.some((listen) => serves(socket, listen)) : inodes.has(socket.inode),
  );
}

async function mastersOf(site: Site): Promise<readonly NginxProcess[]> {
  const recorded = await masterByPidFile(site);
  if (recorded !== undefined) return [recorded];
  return (await everyNginx()).filter((one) => runsConfiguration(one, site.configuration.file, site.build));
}

function isOrphan({ pid, role, parent }: NginxProcess, { build }: Site): boolean {
  return role === "child" && nginxProcess(parent)?.role !== "master" && runsBinary(pid, build);
}

async function orphansHolding(sockets: readonly OpenSocket[], site: Site): Promise<readonly NginxProcess[]> {
  const ours = sockets.filter((socket) =>
    site.configuration.listens.some((listen) => serves(socket, listen)),
  );
  if (ours.length === 0) return [];
  return (await everyNginx()).filter((one) => {
    if (!isOrphan(one, site)) return false;
    const inodes = socketInodesOf(one.pid);
    return ours.some(({ inode }) => inodes?.has(inode) === true);
  });
}

/**
 * The state does not depend on whether all configured sockets are open, because an administrator may edit the file long before the reload. nginx
 * closes either all of its sockets or none.
 */
async function stateOf(
  { listens }: NginxConfiguration,
  masters: readonly NginxProcess[],
  orphans: readonly NginxProcess[],
  own: readonly OpenSocket[],
): Promise<ProxyState> {
  const [master] = masters;
  if (master === undefined) {
    if (orphans.length === 0) return { state: "stopped" };
    return {
      state: "failed",
      reason: `the master is offline, and its workers ${pidsOf(orphans)} hold its sockets`,
    };
  }
  const { pid } = master;
  if (listens.length > 0 && own.length === 0)
    return {
      state: "failed",
      pid,
      reason: `the master ${pidsOf(masters)} runs, but has no listening socket`,
    };
  const children = await Promise.all(masters.map(descendantsOf));
  const frozen = masters.flatMap((one, at) => frozenOf(one, children[at] ?? []));
  if (frozen.length > 0)
    return {
      state: "failed",
      pid,
      reason: `nginx processes ${pidsOf(frozen)} are stopped by a signal (SIGSTOP)`,
    };
  // A younger worker may have replaced one that crashed, without loading anything.
  const [worker = master] = (children[0] ?? [])
    .filter(({ title }) => !title.includes(RETIRING))
    .toSorted((one, other) => Number(one.startedAt) - Number(other.startedAt) || one.pid - other.pid);
  return { state: "running", pid, worker };
}

/** Returns the processes that a signal has stopped. Returns none while the master and at least one worker run. */
function frozenOf(master: NginxProcess, children: readonly NginxProcess[]): readonly NginxProcess[] {
  const workers = children.filter(({ title }) => title.startsWith("nginx: worker"));
  if (!master.frozen && (workers.length === 0 || workers.some(({ frozen }) => !frozen))) return [];
  return [master, ...workers].filter(({ frozen }) => frozen);
}

export function pidsOf(processes: readonly { readonly pid: number }[]): string {
  return processes.map(({ pid }) => pid).join(", ");
}

/** Lines of nginx's output in a reason. */
const LAST_LINES = 4;
const MAX_REASON_CHARACTERS = 1000;

export const timeout = (reason: string): FailedOperation => ({ ok: false, kind: "timeout", reason });
export const notHere = (reason: string): FailedOperation => ({ ok: false, kind: "not-here", reason });
export const failed = (reason: string): FailedOperation => ({ ok: false, kind: "error", reason });

/** Names the program that uses one of nginx's sockets, and says what to do. */
export async function foreignSocketProblem(socket: OpenSocket): Promise<string> {
  const address = socket.kind === "unix" ? socket.path : `${socket.address} port ${socket.port}`;
  const holder = await holderOf(socket.inode);
  const program =
    holder === undefined
      ? "a process that this user may not inspect"
      : `${holder.command} (pid ${holder.pid})`;
  return `${address} is held by ${program}: stop it, and keep it from being started at boot`;
}

/** Returns the last lines of nginx's output. They have no `nginx:`, time or process ID, so that the same fault always gives the same text. */
export function outputOf({ stdout, stderr, exitCode, signal }: ProcessResult): string {
  const lines = `${stdout}\n${stderr}`.split("\n").map((line) =>
    line
      .replace(/^nginx: /, "")
      .replace(/^[\d/]{10} [\d:]{8} (\[\w+\]) \d+#\d+:/, "$1")
      .trim(),
  );
  const last = lines.filter((line) => line !== "").slice(-LAST_LINES);
  if (last.length === 0) return `nginx ended with ${exitCode ?? signal}, without any output`;
  return last.join(" | ").slice(-MAX_REASON_CHARACTERS);
}
