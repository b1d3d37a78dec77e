// Determines the state of one nginx on this node: its master, workers whose master is dead, other programs on its sockets, and the agent's own
// record. Also puts the reasons for failures into sentences.
import { readFile } from "node:fs/promises";
import {
  type OperationResult,
  type ProcessResult,
  programNotStarted,
  type ResourceState,
} from "@systole/sdk";
import { readNote, removeNote, writeNote } from "@systole/sdk/node";
import type { NginxConfiguration } from "./configuration.js";
import {
  blocks,
  descendantsOf,
  everyNginx,
  holderOf,
  nginxProcess,
  type NginxProcess,
  type OpenSocket,
  openSockets,
  runsBinary,
  runsConfiguration,
  serves,
  socketInodesOf,
} from "./listening-processes.js";
import type { NginxBuild } from "./locate-nginx.js";

/** A binary and a configuration. Together they determine which processes and sockets belong to the resource. */
export interface Site {
  readonly build: NginxBuild;
  readonly configuration: NginxConfiguration;
}

export interface Survey {
  readonly masters: readonly NginxProcess[];
  /** Workers without a running master that have nginx's sockets open. */
  readonly orphans: readonly NginxProcess[];
  /** Sockets of other programs that prevent nginx from opening its own. */
  readonly foreign: readonly OpenSocket[];
  /** Sockets that a master has open. Without permission to read them: all sockets that match the configuration. */
  readonly own: readonly OpenSocket[];
  readonly state: ResourceState;
  /** Why the state is `failed`; else empty. */
  readonly why: string;
}

/** Determines the state. Changes nothing and opens no connection. */
export async function survey(site: Site): Promise<Survey> {
  const { configuration } = site;
  const masters = await mastersOf(site);
  const sockets = await openSockets(configuration.listens.some(({ kind }) => kind === "unix"));
  const own = masters.flatMap((master) => socketsOf(master, configuration, sockets));
  const held = new Set(masters.flatMap(({ pid }) => [...(socketInodesOf(pid) ?? [])]));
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

/** Returns the master that the pid file names, unless its pid now belongs to another process. */
export async function masterByPidFile({ build, configuration }: Site): Promise<NginxProcess | undefined> {
  const text = await readFile(configuration.pidFile, "utf8").catch(() => "");
  const pid = /^\s*(\d{1,10})\s*$/.exec(text)?.[1];
  const process = pid === undefined ? undefined : nginxProcess(Number(pid));
  if (process === undefined || !runsConfiguration(process, configuration.file, build)) return undefined;
  return process;
}

function socketsOf(
  master: NginxProcess,
  { listens }: NginxConfiguration,
  sockets: readonly OpenSocket[],
): readonly OpenSocket[] {
  const inodes = socketInodesOf(master.pid);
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
): Promise<Pick<Survey, "state" | "why">> {
  if (masters.length > 0) {
    if (listens.length > 0 && own.length === 0) {
      return { state: "failed", why: `the master ${pidsOf(masters)} runs, but has no listening socket` };
    }
    const frozen = (await Promise.all(masters.map(frozenOf))).flat();
    if (frozen.length === 0) return { state: "running", why: "" };
    return { state: "failed", why: `nginx processes ${pidsOf(frozen)} are stopped by a signal (SIGSTOP)` };
  }
  if (orphans.length === 0) return { state: "stopped", why: "" };
  return { state: "failed", why: `the master is dead, and its workers ${pidsOf(orphans)} hold its sockets` };
}

/** Returns the processes that a signal has stopped. Returns none while the master and at least one worker run. */
async function frozenOf(master: NginxProcess): Promise<readonly NginxProcess[]> {
  const workers = (await descendantsOf(master)).filter(({ title }) => title.startsWith("nginx: worker"));
  if (!master.frozen && (workers.length === 0 || workers.some(({ frozen }) => !frozen))) return [];
  return [master, ...workers].filter(({ frozen }) => frozen);
}

export function pidsOf(processes: readonly { readonly pid: number }[]): string {
  return processes.map(({ pid }) => pid).join(", ");
}

/**
 * What the process table does not show about a running nginx. It is stored beside nginx's pid file, so that a restarted daemon and `systole check`
 * know it too. A record from before the last boot is ignored.
 */
export interface SiteRecord {
  /** nginx was started for the group and has not been stopped since. False: it is only kept warm. */
  readonly serving: boolean;
  /** `NginxConfiguration.digest` of the configuration that nginx has loaded. */
  readonly loaded: string;
}

/** Returns undefined if there is no record, or if it was written before the last boot. */
export async function readRecord(configuration: NginxConfiguration): Promise<SiteRecord | undefined> {
  const text = await readNote(pathOf(configuration));
  const [boot, state, loaded, ...rest] = text.split("\n");
  if (boot !== (await bootId()) || loaded === undefined || rest.join("") !== "") return undefined;
  return state === "serving" || state === "warm" ? { serving: state === "serving", loaded } : undefined;
}

export async function writeRecord(configuration: NginxConfiguration, record: SiteRecord): Promise<void> {
  const lines = [await bootId(), record.serving ? "serving" : "warm", record.loaded, ""];
  await writeNote(pathOf(configuration), lines.join("\n"));
}

/** Call this only when no process is left. If the record cannot be removed then, it does no harm. */
export async function removeRecord(configuration: NginxConfiguration): Promise<void> {
  await removeNote(pathOf(configuration));
}

function pathOf({ pidFile }: NginxConfiguration): string {
  return `${pidFile}.systole`;
}

async function bootId(): Promise<string> {
  return (await readFile("/proc/sys/kernel/random/boot_id", "utf8").catch(() => "")).trim();
}

/** Lines of nginx's output in a reason. */
const LAST_LINES = 4;
const MAX_REASON_CHARACTERS = 1000;

export const timeout = (reason: string): OperationResult => ({ ok: false, kind: "timeout", reason });
export const notHere = (reason: string): OperationResult => ({ ok: false, kind: "not-here", reason });
export const failed = (reason: string): OperationResult => ({ ok: false, kind: "error", reason });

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

/** Returns the last lines of nginx's output, without `nginx:` at the beginning of each line. */
export function outputOf({ stdout, stderr, exitCode, signal }: ProcessResult): string {
  const lines = `${stdout}\n${stderr}`.split("\n").map((line) => line.replace(/^nginx: /, "").trim());
  const last = lines.filter((line) => line !== "").slice(-LAST_LINES);
  if (last.length === 0) return `nginx ended with ${exitCode ?? signal}, without any output`;
  return last.join(" | ").slice(-MAX_REASON_CHARACTERS);
}

/** Runs an operation and turns an exception into a result, for example when the program cannot be started. */
export async function resultOf(operation: () => Promise<OperationResult>): Promise<OperationResult> {
  try {
    return await operation();
  } catch (cause) {
    return programNotStarted(cause);
  }
}
