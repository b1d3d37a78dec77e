// `systole report`: collects the parts of all nodes, adds what they show together, and writes one archive.
import { basename, dirname, join, resolve } from "node:path";
import { gzipSync } from "node:zlib";
import { errorText } from "@systole/core/errors";
import type { Files } from "@systole/core/files";
import { packTar } from "modern-tar";
import * as v from "valibot";
import {
  askNode,
  checked,
  type ClockOffset,
  entryOf,
  EXIT_CODES,
  failure,
  fewAtOnce,
  inTime,
  type JournalEntry,
  jsonText,
  loadDoctor,
  type Machine,
  namesOf,
  type NodeAnswer,
  type NodeDirectories,
  orUndefined,
  ownStatus,
  sanitize,
  SUBPROCESS_TIMEOUT_MS,
  type Terminal,
  type Unanswered,
  unansweredAmong,
  unansweredSentences,
  unlessDaemonIsDown,
  wallMsOf,
  WIDTH,
} from "@systole/daemon/internal/host";
import { offered, type OneNode } from "@systole/daemon/internal";
import { JOURNAL_FILE, nodeReport, PackedReport, PLAIN, type NodeReport } from "./node-report.js";
import type { ReportQuestion } from "./report-service.js";
import { Explain } from "@systole/explain/port";

export interface ReportOptions extends NodeDirectories, OneNode, Partial<ReportQuestion> {
  readonly local?: boolean;
  readonly directory?: boolean;
  readonly json?: boolean;
}

const DEFAULT_PERIOD_MS = 72 * 3_600_000;
/** Groups in moves.txt, those that changed last. */
const MAX_EXPLAINED = 20;
/** Limit for the parts of all nodes together, which are in memory at once. */
const MAX_CHARACTERS = 256 * 1024 * 1024;
const NOT_ASKED = failure("unsupported", "no daemon on this machine can ask other nodes");

/** Returns the exit code. Throws `STORE_FAILED` when this user may not read the journal. */
export async function report(
  machine: Machine,
  given: string | undefined,
  options: ReportOptions,
  { out, err }: Terminal,
): Promise<number> {
  const refuse = (reason: string, exitCode: number = EXIT_CODES.error): number => {
    err.write(`systole report: ${sanitize(reason)}\n`);
    return exitCode;
  };
  const {
    to,
    from = (to ?? machine.clock.wallMs()) - DEFAULT_PERIOD_MS,
    mask,
    maskKey,
    directory = false,
  } = options;
  if (from >= (to ?? machine.clock.wallMs()))
    return refuse("--from must be earlier than --to, or than now", EXIT_CODES.usage);
  const stamp = new Date(machine.clock.wallMs()).toISOString().slice(0, 19).replaceAll(":", "");
  const path = resolve(given ?? `systole-report-${stamp}${directory ? "" : ".tar.gz"}`);
  const obstacle = obstacleTo(machine.files, path);
  if (obstacle !== undefined) return refuse(obstacle);
  if (err.isLive === true) err.write("collecting …\n");
  const answers = await collect(machine, { from, to, mask, maskKey }, options);
  const parts = answers.flatMap((answer) => (answer.ok ? { ...answer.value, node: answer.node } : []));
  const unanswered = unansweredAmong(answers);
  if (parts.length === 0) return refuse(unansweredSentences(unanswered).join("; "));
  const clocks =
    parts.length > 1
      ? await unlessDaemonIsDown((await loadDoctor()).clockOffsets(machine, options.runDir))
      : [];
  const files = await reportFiles(machine, parts, unanswered, clocks ?? [], { from, to });
  try {
    await write(machine, path, files, directory);
  } catch (error) {
    return refuse(`${path} was not written completely: ${errorText(error)}`);
  }
  const nodes = parts.map(({ node }) => node);
  for (const text of unansweredSentences(unanswered))
    err.write(`systole report: ${sanitize(text)}; run \`systole report --local\` there\n`);
  out.write(
    options.json === true
      ? jsonText({ schemaVersion: 1, path, nodes, unanswered })
      : `the report of ${sanitize(nodes.join(", "))} is in ${path}\nkeys and passwords are masked, names and addresses are not; read it before you pass it on\n`,
  );
  return EXIT_CODES.ok;
}

function obstacleTo(files: Files, path: string): string | undefined {
  try {
    files.blocking.checkAccess(dirname(path), "write");
    return orUndefined(() => files.blocking.linkInfo(path)) && `${path} exists already; give a new name`;
  } catch {
    return `${dirname(path)} is no directory that this user may write to; give another path`;
  }
}

async function collect(
  machine: Machine,
  question: ReportQuestion,
  options: ReportOptions,
): Promise<readonly NodeAnswer<NodeReport>[]> {
  const chosen = (self: string, all: readonly string[]): readonly string[] =>
    options.local === true || options.node !== undefined
      ? [options.node ?? self]
      : [...new Set([self, ...all])];
  const here = (): Promise<NodeReport> => nodeReport(machine, { ...options, ...question });
  const { status } = (await unlessDaemonIsDown(ownStatus(machine, options.runDir))) ?? {};
  if (status === undefined) {
    const value = await here();
    const nodes = chosen(value.node, [...namesOf(journalOf(value)).configuredNodes]);
    return nodes.map((node) => (node === value.node ? { node, ok: true, value } : { node, ...NOT_ASKED }));
  }
  const all = status.nodes.filter(({ kind }) => kind === "normal").map(({ name }) => name);
  let characters = 0;
  return fewAtOnce(chosen(status.node, all), async (node): Promise<NodeAnswer<NodeReport>> => {
    if (characters > MAX_CHARACTERS) return { node, ...failure("too-large", "the report is full") };
    // This node's daemon is asked too, because it knows the secrets in its environment.
    const asked = await unlessDaemonIsDown(
      askNode(machine, options.runDir, node, "report", question, 2 * SUBPROCESS_TIMEOUT_MS),
    );
    const answer = checked(asked ?? { node, ...NOT_ASKED }, PackedReport);
    if (answer.ok) for (const text of Object.values(answer.value.files)) characters += text.length;
    return answer.ok || node !== status.node ? answer : { node, ok: true, value: await here() };
  });
}

function journalOf({ files }: NodeReport): readonly JournalEntry[] {
  return (files[JOURNAL_FILE] ?? "").split("\n").flatMap((line) => entryOf(line) ?? []);
}

/** By path. Files about the whole cluster are made from the masked parts, because only each node knows its own secrets. */
async function reportFiles(
  { clock, installation }: Machine,
  parts: readonly NodeReport[],
  unanswered: readonly Unanswered[],
  clocks: readonly ClockOffset[],
  { from, to }: ReportQuestion,
): Promise<ReadonlyMap<string, string>> {
  const { compareNodes, Examination, findingsText } = await loadDoctor();
  const explain = offered(installation, Explain).get("explain");
  if (explain === undefined) throw new Error("a report needs the plugin explain, which this program lacks");
  const { entryText, explanationIn, explanationText } = await explain.load();
  const journals = parts.map(journalOf);
  const entries = [...inTime(journals)].filter((entry) => wallMsOf(entry) >= from);
  const changed = entries.flatMap(({ fields: { group } }) => (typeof group === "string" ? group : []));
  const moves = [...new Set(changed.toReversed())]
    .slice(0, MAX_EXPLAINED)
    .flatMap((name) => explanationIn(journals, { name, sinceMs: from }) ?? []);
  const examinations = parts.flatMap(({ files }) => {
    const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), Examination), files["doctor.json"]);
    return parsed.success ? parsed.output : [];
  });
  const found = {
    examined: examinations.map(({ node }) => node),
    findings: compareNodes(examinations, clocks, unanswered),
  };
  const summary = [
    `Report of ${parts.map(({ node }) => node).join(", ")}`,
    `from ${new Date(from).toISOString()} to ${new Date(to ?? clock.wallMs()).toISOString()}`,
    `times in events.txt and moves.txt are in the time zone ${Intl.DateTimeFormat().resolvedOptions().timeZone}`,
    "",
    ...unansweredSentences(unanswered),
    ...parts.flatMap(({ node, notes }) => notes.map((note) => `${node}: ${note}`)),
    ...clocks.map(
      ({ node, leastMs, mostMs }) =>
        `${node}: its clock is ${leastMs} to ${mostMs} ms ahead of the collecting machine's`,
    ),
  ];
  return new Map([
    [
      "summary.txt",
      `${summary.map(sanitize).join("\n")}\n${examinations.length === 0 ? "" : `\n${findingsText(found, PLAIN)}`}`,
    ],
    ["events.txt", entries.map((entry) => `${entryText(entry, PLAIN)}\n`).join("")],
    [
      "moves.txt",
      moves.map((one) => explanationText(one, PLAIN, WIDTH, { unanswered, warnings: [] })).join("\n\n"),
    ],
    ...parts.flatMap(({ node, files }) =>
      Object.entries(files).map(
        ([path, text]) => [`nodes/${encodeURIComponent(node)}/${path}`, text] as const,
      ),
    ),
  ]);
}

/** Only this user may read the result. No existing file or link is written to. */
async function write(
  machine: Machine,
  path: string,
  files: ReadonlyMap<string, string>,
  asDirectory: boolean,
): Promise<void> {
  const fresh = { how: "create", mode: 0o600 } as const;
  if (asDirectory) {
    if (machine.files.blocking.makeDirectory(path, 0o700) === undefined)
      throw new Error(`${path} exists; choose another name`);
    for (const [name, text] of files) {
      machine.files.blocking.makeDirectory(dirname(join(path, name)));
      machine.files.blocking.write(join(path, name), text, fresh);
    }
    return;
  }
  const top = basename(path).replace(/(?<=\w)\.(?:tar\.gz|tgz)$/, "");
  const entries = [...files].map(([name, body]) => ({
    header: {
      name: `${top === basename(path) ? `${top}.d` : top}/${name}`,
      size: Buffer.byteLength(body),
      mode: fresh.mode,
    },
    body,
  }));
  machine.files.blocking.write(path, gzipSync(await packTar(entries)), fresh);
}
