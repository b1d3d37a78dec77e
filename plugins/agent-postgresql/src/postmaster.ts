// Finds, starts and ends the processes of a server.
import { basename, join, resolve } from "node:path";
import {
  everyProcess,
  isAlive,
  processAt,
  type ProcessIdentity,
  type RunningProcess,
} from "@systole/sdk/node";
import { accessSettings, refreshCopies } from "./access.js";
import { ofProcess, userOf } from "./account.js";
import { pinned, type Settings } from "./contract.js";
import { controlData } from "./data-directory.js";
import { provideSocketDirectory, COMMON_UNIT } from "./debian.js";
import { environmentOf } from "./environment.js";
import type { Installation } from "./installation.js";
import { uncovered, whoHasPort, whyNotListening } from "./listen.js";
import { withNonlocalBind } from "./network.js";
import { lastComplaint } from "./server-log.js";
import { configured, preparedAddresses, serverFile } from "./settings.js";

/** How long a fast and an immediate shutdown may take before the next stronger one follows. */
const FAST_MS = 20_000;
const IMMEDIATE_MS = 1000;
/** After so long a fast shutdown may be waiting only for the archiver. */
const ARCHIVER_MS = 1000;

/** Its input sets the variables of the server, which may hide setsid. */
const DETACH =
  'log=$1; shift; set -- "$(command -v setsid)" "$@"; variables=$(cat); (eval "$variables"; exec "$@") </dev/null >>"$log" 2>&1 & echo $!';

export interface Postmaster extends RunningProcess {
  /** The agent has started it. */
  readonly isOwn: boolean;
  readonly port: number;
  readonly socketDirectory: string;
  /** It has made all sockets that it will have. */
  readonly hasSockets: boolean;
  /** It accepts connections. */
  readonly isOpen: boolean;
}

export async function findPostmaster(here: Installation): Promise<Postmaster | undefined> {
  const { account, paths } = here;
  const [pid = "", , , port, socketDirectory = "", , , status = ""] =
    (await account.textOf(join(paths.data, "postmaster.pid")))?.split("\n") ?? [];
  const found = processAt(Number(pid), isPostgres);
  if (found === undefined || !(await belongsTo(here, found))) return undefined;
  const isOwn = found.args.includes(`--config_file=${serverFile(paths)}`);
  return {
    ...found,
    isOwn,
    port: Number(port),
    socketDirectory: resolve(paths.data, socketDirectory),
    hasSockets: status.trim() !== "",
    isOpen: status.trim() === "ready",
  };
}

/** Resolves when the postmaster has taken the data directory and its port. It opens later. `raised`: limits that override the configured ones. */
export async function launch(
  here: Installation,
  raised: Settings,
  scope: string,
  signal: AbortSignal,
): Promise<void> {
  const { paths } = here;
  await endLeftovers(here, signal);
  const { all: listens, ofOperator } = await preparedAddresses(here);
  const options = [
    ["config_file", serverFile(paths)],
    ["data_directory", paths.data],
    ["listen_addresses", listens],
    ...(await accessSettings(here)),
    ...Object.entries(pinned("server", await here.version(signal))),
    ...Object.entries(raised),
  ].map(([name, value]) => `--${name}=${value}`);
  await provideSocketDirectory(here);
  const server = [
    "sh",
    "-c",
    DETACH,
    "sh",
    paths.log,
    join(paths.programs, "postgres"),
    "-D",
    paths.config,
    ...options,
  ];
  const input = `${await environmentOf(here)}export PG_OOM_ADJUST_FILE=/proc/self/oom_score_adj\n`;
  let found: Postmaster | undefined;
  let pid = 0;
  const hasEnded = (): boolean => processAt(pid, () => true) === undefined;
  const bind = async (): Promise<void> => {
    pid = Number(
      await here.account.run(server, signal, {
        input,
        scope,
        insteadOf: paths.cluster && COMMON_UNIT,
        isProtected: true,
      }),
    );
    await here.until(async () => {
      found = await findPostmaster(here);
      return (found?.pid === pid && found.hasSockets) || hasEnded();
    }, signal);
  };
  // A standby does not have the VIP yet, and its promotion opens no socket.
  const isEverywhere = uncovered(ofOperator, ["0.0.0.0", "::"]).length === 0;
  await (isEverywhere || here.network.known === undefined ? bind() : withNonlocalBind(bind));
  const problem = found && (await whyNotListening(here, listens, found));
  // A server that fails for another reason closes its sockets before it ends.
  if (problem !== undefined && !(await here.until(hasEnded, signal, IMMEDIATE_MS))) {
    await shutDown(here, false, signal);
    throw new Error(`PostgreSQL does not start: ${problem}`);
  }
  if (!hasEnded()) return;
  const complaint = await lastComplaint(here);
  const rival = complaint.includes("TCP/IP sockets")
    ? await whoHasPort(Number(await configured(here, "port", signal)))
    : undefined;
  throw new Error(`PostgreSQL does not start: ${rival ?? complaint}`);
}

/** A fast shutdown lets the standbys receive the whole log. An urgent one leaves the data as after a crash, which empties unlogged tables. */
export async function shutDown(
  here: Installation,
  urgent: boolean,
  signal: AbortSignal,
  fastMs = FAST_MS,
): Promise<void> {
  const postmaster = await findPostmaster(here);
  const hasEnded = (): boolean => postmaster === undefined || !isAlive(postmaster);
  if (postmaster !== undefined && !urgent && !postmaster.frozen) {
    await send(here, postmaster, "SIGINT");
    const isClean = async (): Promise<boolean> =>
      hasEnded() ||
      (await controlData(here, signal))["Database cluster state"]?.startsWith("shut down") === true;
    if (!(await here.until(hasEnded, signal, ARCHIVER_MS)) && (await here.until(isClean, signal, fastMs)))
      await here.until(hasEnded, signal, ARCHIVER_MS);
    // The postmaster would end its command too, which may leave half a file in the archive.
    for (const one of hasEnded() ? [] : await processesOf(here))
      if (/^postgres: (?:\S+: )?archiver /.test(one.args.join(" "))) {
        await send(here, one, "SIGKILL");
        await here.until(hasEnded, signal, IMMEDIATE_MS);
      }
  }
  if (postmaster !== undefined) await send(here, postmaster, "SIGQUIT");
  if (postmaster?.frozen === false) await here.until(hasEnded, signal, IMMEDIATE_MS);
  await endLeftovers(here, signal);
}

/** Backends can outlive their postmaster. After a reboot, another process may have the number in the pid file. */
async function endLeftovers(here: Installation, signal: AbortSignal): Promise<void> {
  const path = join(here.paths.data, "postmaster.pid");
  // A postmaster removes this file last, unless it is killed.
  if (!(await here.account.exists(path))) return;
  await here.until(async () => {
    const left = await processesOf(here);
    for (const one of left) await send(here, one, "SIGKILL");
    return left.length === 0;
  }, signal);
  await here.account.remove(path);
}

export interface Recovery {
  /** The id of the startup process. */
  readonly startup: number;
  /** The segment that it applies or waits for. */
  readonly segment: string;
  /** A process receives the log. */
  readonly receives: boolean;
}

/** Read from the titles of the processes, so it needs no connection. Undefined: none names a segment. */
export async function recoveryOf(here: Installation): Promise<Recovery | undefined> {
  const all = await processesOf(here);
  const titled = (word: string): RunningProcess | undefined =>
    all.find(({ args }) => args.join(" ").includes(word));
  const startup = titled(" startup ");
  const segment = /[\dA-F]{24}/.exec(startup?.args.join(" ") ?? "")?.[0];
  if (startup === undefined || segment === undefined) return undefined;
  return { startup: startup.pid, segment, receives: titled(" walreceiver") !== undefined };
}

async function processesOf(here: Installation): Promise<readonly RunningProcess[]> {
  const all = await everyProcess(isPostgres);
  const belongs = await Promise.all(all.map((one) => belongsTo(here, one)));
  return all.filter((_, index) => belongs[index]);
}

export async function send(
  { account }: Installation,
  target: ProcessIdentity,
  signal: NodeJS.Signals,
): Promise<void> {
  if (isAlive(target)) await account.kill(target.pid, signal);
}

/** Makes a server that reads copies of pg_hba.conf or pg_ident.conf follow the operator's files. */
export async function loadCopies(here: Installation, postmaster: Postmaster): Promise<void> {
  if (await refreshCopies(here)) await send(here, postmaster, "SIGHUP");
}

/** What was installed since it started, in words. Undefined: nothing. */
export function replacedCode({ pid }: ProcessIdentity): string | undefined {
  if (ofProcess(pid, "exe").endsWith(" (deleted)")) return "a new version";
  const [path] = / r-xp .* \/(?!dev\/|memfd:|SYSV)\S+(?= \(deleted\)$)/m.exec(ofProcess(pid, "maps")) ?? [];
  return path && `a new ${basename(path)}`;
}

function isPostgres([program = ""]: readonly string[]): boolean {
  return program.startsWith("postgres: ") || /^(?:postgres|postmaster)$/.test(basename(program));
}

/** Whether the process is one of the account, and works in the data directory. */
async function belongsTo(
  { account, paths: { data } }: Installation,
  { pid }: ProcessIdentity,
): Promise<boolean> {
  const directory = ofProcess(pid, "cwd");
  return (
    (directory === data || directory === (await account.realpath(data))) &&
    userOf(pid) === (await account.uid())
  );
}
