// Collects the part of a report that is about this machine, with or without a running daemon. A source that fails is named, and the rest is collected.

import { gunzipSync, gzipSync } from "node:zlib";
import { errorText } from "@systole/core/errors";
import type { Files } from "@systole/core/files";
import * as v from "valibot";
import {
  askReading,
  journalDirectory,
  jsonText,
  lastEntries,
  linesIn,
  loadDoctor,
  type LoadedConfig,
  loadStatus,
  type Machine,
  type NodeDirectories,
  orUndefined,
  ownStatus,
  readConfig,
  readJournal,
  sentenceOf,
  unlessDaemonIsDown,
  wallMsOf,
} from "@systole/daemon/internal/host";
import { Masks } from "./masks.js";
import type { ReportQuestion } from "./report-service.js";

const MIB = 1024 * 1024;
/** Limit for one log, or the output of one program. */
const MAX_TEXT_BYTES = 4 * MIB;
/** Limits for one node's part while the daemons transfer it: compressed, and uncompressed. */
const MAX_PACKED_BYTES = 2 * MIB;
const MAX_PART_BYTES = 64 * MIB;
const PROGRAM_MS = 10_000;

export const JOURNAL_FILE = "journal/journal.jsonl";
export const PLAIN = { write: () => undefined, hasColours: false } as const;

const NodeReport = v.object({
  node: v.string(),
  /** By path. A peer cannot name a path outside its directory. */
  files: v.record(v.pipe(v.string(), v.regex(/^(?:[a-z]{1,20}\/)?\w[\w.-]{0,60}$/)), v.string()),
  /** What is missing or cut, as sentences. */
  notes: v.array(v.string()),
});
export type NodeReport = v.InferOutput<typeof NodeReport>;

type Request = NodeDirectories & ReportQuestion;
/** By path. Each returns text or a JSON value, or a promise of one. */
type Sources = Record<string, () => unknown>;

/** Throws `STORE_FAILED` when this user may not read the journal. */
export async function nodeReport(machine: Machine, request: Request): Promise<NodeReport> {
  const { haDir, stateDir, runDir } = request;
  const last = lastEntries(machine, journalDirectory(stateDir)).at(-1);
  const { status } = (await unlessDaemonIsDown(ownStatus(machine, runDir))) ?? {};
  const node = status?.node ?? last?.node;
  const loaded = await readConfig(machine, { haDirectory: haDir, insecure: true, node });
  const { nodes = [], groups = [], self = machine.system.hostname().toLowerCase() } = loaded.draft ?? {};
  const masks = new Masks(machine, haDir, request, [...nodes, ...groups.map(({ key }) => key)]);
  const files = Object.fromEntries(
    Object.entries(masks.configuration()).map(([name, text]) => [`config/${name}`, text]),
  );
  const notes = status === undefined ? ["no daemon answers, so its status and findings are missing"] : [];
  if (Object.keys(files).length === 0) notes.push(`there is no configuration in ${haDir}; see --ha-dir`);
  if (last === undefined) notes.push(`there is no event log in ${stateDir}; see --state-dir`);
  else files[JOURNAL_FILE] = journalText(machine, request, masks);
  const sources: Sources = {
    ...machineSources(machine, loaded),
    ...logSources(machine, loaded, request, notes),
    ...(status !== undefined && {
      "status.json": () => status,
      // Masked first, because a secret may be broken across lines.
      "status.txt": async () => (await loadStatus()).formatStatus(masks.value(status), PLAIN),
      "doctor.json": async () => (await loadDoctor()).examineNode(machine, request),
      "fence-history.json": async () => {
        const answer = await askReading(
          machine,
          runDir,
          { command: "fence-history" },
          { timeoutMs: PROGRAM_MS },
        );
        return answer.ok ? answer.fence : answer;
      },
    }),
  };
  const collect = async ([path, source]: [string, () => unknown]): Promise<void> => {
    try {
      const content = masks.value(await source());
      if (content !== "") files[path] = typeof content === "string" ? content : jsonText(content);
    } catch (error) {
      notes.push(`${path} is missing: ${errorText(error)}`);
    }
  };
  await Promise.all(Object.entries(sources).map(collect));
  return { node: node ?? self, files, notes: masks.value(notes) };
}

/** The entries of the period, after the last configuration before it, which `systole explain` needs. */
function journalText(
  machine: Machine,
  { stateDir, from, to = Number.POSITIVE_INFINITY }: Request,
  masks: Masks,
): string {
  const entries = [...readJournal(machine, journalDirectory(stateDir))].filter(
    (entry) => wallMsOf(entry) <= to,
  );
  const naming = ["daemon.configured", "daemon.groups"].map((name) =>
    entries.findLast((entry) => entry.name === name && wallMsOf(entry) < from),
  );
  return entries
    .filter((entry) => wallMsOf(entry) >= from || naming.includes(entry))
    .map((entry) => `${JSON.stringify({ ...entry, fields: masks.value(entry.fields) })}\n`)
    .join("");
}

function machineSources(machine: Machine, loaded: LoadedConfig): Sources {
  return {
    "config/effective.json": () => loaded.effective ?? "",
    "config/problems.txt": () => loaded.problems.map((problem) => `${sentenceOf(problem)}\n`).join(""),
    "machine.json": async () => ({
      versions: {
        ...(await (await loadDoctor()).packageVersions(machine, loaded)),
        systole: machine.installation.version(),
        node: machine.installation.runtime.version,
      },
      ...machine.system.describe(),
      time: new Date(machine.clock.wallMs()).toString(),
      isClockSynchronised: machine.system.isClockSynchronised(),
      uptimeSeconds: machine.system.uptimeMs() / 1000,

      processors: machine.system.processors(),
    }),
    "os-release.txt": () =>
      machine.files.text("/etc/os-release").catch(() => machine.files.text("/usr/lib/os-release")),
    "disks.txt": () => outputOf(machine, "df", "-hl"),
    "network/interfaces.txt": () => outputOf(machine, "ip", "-s", "-d", "address"),
    "network/neighbours.txt": () => outputOf(machine, "ip", "neighbour"),
    "network/routes.txt": () => outputOf(machine, "ip", "route", "show", "table", "all"),
    "network/listening.txt": () => outputOf(machine, "ss", "-lntup"),
    "network/nftables.txt": () => outputOf(machine, "nft", "list", "ruleset"),
  };
}

function logSources(
  machine: Machine,
  { logging }: LoadedConfig,
  period: ReportQuestion,
  notes: string[],
): Sources {
  const since = `--since=@${Math.max(0, Math.floor(period.from / 1000))}`;
  const until = period.to === undefined ? [] : [`--until=@${Math.ceil(period.to / 1000)}`];
  const journald = (match: string) => () =>
    outputOf(machine, "journalctl", "--quiet", "--output=short-iso-precise", since, ...until, match);
  const file = (path: string | undefined) => async () => {
    if (path === undefined) return "";
    const rotated = await logText(machine.files, `${path}.1`, period, notes).catch(() => "");
    return rotated + (await logText(machine.files, path, period, notes));
  };
  return {
    "logs/systemd.log": journald("--unit=systole.service"),
    "logs/kernel.log": journald("_TRANSPORT=kernel"),
    "logs/logfile.log": file(logging.logFile),
    "logs/debugfile.log": file(logging.debugFile),
  };
}

/** The lines of the period. A line without a time belongs to the one before it. */
export async function logText(
  files: Files,
  path: string,
  { from, to = Number.POSITIVE_INFINITY }: ReportQuestion,
  notes: string[],
): Promise<string> {
  if (!(await files.info(path)).isFile()) return "";
  let text = "";
  let isWanted = true;
  for await (const line of linesIn(await files.open(path, "read"))) {
    const ms = Date.parse(/\d{4}-\d\d-\d\dT[\d:.]{8,15}Z/.exec(line.slice(0, 100))?.[0] ?? "");
    if (!Number.isNaN(ms)) isWanted = ms >= from && ms <= to;
    if (isWanted) text += `${line}\n`;
    if (text.length > MAX_TEXT_BYTES) text = laterHalf(path, text, notes);
  }
  return text;
}

function laterHalf(path: string, text: string, notes: string[]): string {
  const note = `the beginning of ${path} is left out; choose a shorter period with --from and --to`;
  if (!notes.includes(note)) notes.push(note);
  const end = text.indexOf("\n", text.length / 2);
  return end < 0 ? "" : text.slice(end + 1);
}

async function outputOf(machine: Machine, command: string, ...args: readonly string[]): Promise<string> {
  const request = { command, args, timeoutMs: PROGRAM_MS, maxOutputBytes: MAX_TEXT_BYTES };
  const { stdout, stderr, exitCode, timedOut } = await machine.processes.run(
    request,
    new AbortController().signal,
  );
  if (timedOut) throw new Error(`${command} did not end within ${PROGRAM_MS / 1000} s`);
  if (exitCode !== 0 && stdout === "")
    throw new Error(stderr.trim().slice(0, 200) || `${command} has failed`);
  return stdout;
}

/** One string, which the daemons pass on without parsing the files. The longest files are shortened until it fits. */
export function packReport(report: NodeReport, maxBytes = MAX_PACKED_BYTES): string {
  const { node, files, notes } = structuredClone(report);
  for (;;) {
    const packed = gzipSync(JSON.stringify({ node, files, notes }));
    const [path = "", text = ""] =
      Object.entries(files).toSorted(([, one], [, other]) => other.length - one.length)[0] ?? [];
    if (packed.length <= maxBytes || text === "") return packed.toString("base64");
    files[path] = laterHalf(path, text, notes);
  }
}

/** Reads what `packReport` has written. */
export const PackedReport = v.pipe(
  v.string(),
  v.transform((packed): unknown => {
    const bytes = Buffer.from(packed, "base64");
    return orUndefined(() => JSON.parse(gunzipSync(bytes, { maxOutputLength: MAX_PART_BYTES }).toString()));
  }),
  NodeReport,
);
