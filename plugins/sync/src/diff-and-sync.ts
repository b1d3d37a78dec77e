// Carries out `systole diff` and `systole sync`, and prints their results.
import { advised } from "@systole/core/command-lines";
import { structuredPatch } from "diff";
import {
  clockText,
  dayText,
  EXIT_CODES,
  fileRefusal,
  jsonText,
  type Machine,
  type Output,
  paint,
  sanitize,
  type Terminal,
} from "@systole/daemon/internal/host";
import type { Comparison, FileDifference, OperateOptions } from "@systole/daemon/internal";
import { differingFiles, equalNodes, SyncClient } from "./differing-files.js";
import { MAX_SHOWN_FILES, namedReason, Results, FileContents, State, valueOf } from "./sync-calls.js";

const MAX_CHANGED_LINES = 1000;

export type DiffOptions = Omit<OperateOptions, "timeout">;

export interface SyncOptions extends OperateOptions {
  readonly from?: string;
  readonly versions?: boolean;
  readonly restore?: number;
}

export async function diff(
  machine: Machine,
  group: string | undefined,
  { runDir, json }: DiffOptions,
  { out }: Terminal,
): Promise<number> {
  const client = await SyncClient.open(machine, runDir);
  const groups =
    group === undefined ? await differingFiles(machine, runDir) : [await client.compare(client.group(group))];
  if (json === true) printJson(out, { groups });
  else if (groups.length === 0)
    print(out, "No group has known files; list them under `sync` in systole.yaml.");
  else for (const comparison of groups) await printComparison(comparison, client, out);
  if (groups.some(({ differences }) => differences.length > 0)) return EXIT_CODES.changes;
  return groups.some(({ unanswered }) => unanswered.length > 0) ? EXIT_CODES.error : EXIT_CODES.ok;
}

async function printComparison(comparison: Comparison, client: SyncClient, out: Output): Promise<void> {
  const { group = "", reference, compared, differences, unanswered, problems, isSynced } = comparison;
  const equal = equalNodes(comparison);
  const verdict = comparison.entries === 0 ? "there are no files to compare" : "the files are equal";
  if (equal.length > 1) print(out, `${group}: ${verdict} on ${equal.join(", ")}`);
  if (compared.length === 1) print(out, `${group}: there is no node to compare ${reference} with`);
  for (const node of compared.filter((one) => !equal.includes(one))) {
    print(out, `${group}: ${reference} (-) and ${node} (+) differ`);
    const own = differences.filter((one) => one.node === node);
    const paths = own
      .filter(({ kind }) => kind === "content")
      .map(({ path }) => path)
      .slice(0, MAX_SHOWN_FILES);
    const shownBy = async (name: string): Promise<FileContents> => {
      const answer = await client.ask(name, { ask: "show", group, paths }, FileContents);
      return answer.ok ? answer.value : paths.map(() => ({ withheld: namedReason(answer) }));
    };
    const [before, after] = await Promise.all([shownBy(reference), shownBy(node)]);
    for (const one of own)
      printDifference(one, before[paths.indexOf(one.path)], after[paths.indexOf(one.path)], out);
  }
  for (const { node, reason } of unanswered) print(out, `${group}: ${node} was not compared: ${reason}`);
  for (const problem of problems) print(out, `The last copy has failed: ${problem}`);
  if (differences.length === 0 || problems.length > 0) return;
  print(
    out,
    isSynced
      ? `${advised`systole sync ${group}`} copies the files that \`sync\` lists from the serving node to the others.`
      : "To have these files copied, list them under `sync` in systole.yaml (docs/guides/sync-files.md).",
  );
}

function printDifference(
  { path, reason }: FileDifference,
  before: FileContents[number] | undefined,
  after: FileContents[number] | undefined,
  out: Output,
): void {
  out.write(`  ${paint(out, "bold", sanitize(path))}: ${sanitize(reason)}\n`);
  for (const line of before && after ? changedLines(before, after) : []) {
    const style = line.startsWith("-") ? "red" : line.startsWith("+") ? "green" : "dim";
    out.write(`    ${paint(out, style, sanitize(line.replaceAll("\t", "    ")))}\n`);
  }
}

function changedLines(before: FileContents[number], after: FileContents[number]): readonly string[] {
  if ("withheld" in before) return [`not shown: ${before.withheld}`];
  if ("withheld" in after) return [`not shown: ${after.withheld}`];
  if (before.text === after.text) return ["the certificates are the same; the rest is not shown"];
  const [one = "", other = ""] = [before, after].map(({ text }) => text.replaceAll("\r\n", "\n"));
  if (one === other) return ["only the line endings differ (Windows and Unix)"];
  const patch = structuredPatch("", "", one, other, "", "", { context: 2, maxEditLength: MAX_CHANGED_LINES });
  if (patch === undefined) return [`not shown: more than ${MAX_CHANGED_LINES} lines differ`];
  return patch.hunks.flatMap(({ oldStart, lines }) => [`@@ line ${oldStart}`, ...lines]);
}

export async function sync(
  machine: Machine,
  group: string,
  options: SyncOptions,
  { out, err }: Terminal,
): Promise<number> {
  const { from, restore, json } = options;
  const client = await SyncClient.open(machine, options.runDir);
  const { source } = client.group(group);
  if (options.versions === true) return printVersions(group, options, client, out);
  const namedSource = from ?? (restore === undefined ? undefined : client.self);
  const node = namedSource ?? source;
  if (node === undefined)
    throw fileRefusal(`no node serves ${group}; choose the node whose files to use with --from NODE`);
  const cause = namedSource === undefined ? "request" : "choice";
  const answer = await client.ask(
    node,
    { ask: "send", group, cause, restore },
    Results,
    Math.ceil(options.timeout * 1000),
  );
  const isLate = !answer.ok && answer.code === "timeout";
  const advice = isLate ? `; the copy continues, and ${advised`systole diff ${group}`} shows its result` : "";
  const nodes = answer.ok ? answer.value : [{ node, ok: false, reason: answer.reason + advice }];
  const ok = nodes.every((result) => result.ok);
  if (json === true) printJson(out, { ok, nodes });
  else for (const result of nodes) print(result.ok ? out : err, namedReason(result));
  if (isLate) return EXIT_CODES.timeout;
  return ok ? EXIT_CODES.ok : EXIT_CODES.error;
}

async function printVersions(
  group: string,
  { from, json }: SyncOptions,
  client: SyncClient,
  out: Output,
): Promise<number> {
  const node = from ?? client.self;
  const { kept } = valueOf(await client.ask(node, { ask: "state", group }, State));
  if (json === true)
    printJson(out, { node, versions: kept.map(({ number, atMs, origin }) => ({ number, atMs, origin })) });
  else {
    print(
      out,
      kept.length === 0 ? `${node} keeps no version of ${group} yet` : `Versions of ${group} on ${node}:`,
    );
    for (const { number, atMs, origin } of kept)
      print(out, `${String(number).padStart(4)}  ${dayText(atMs)} ${clockText(atMs).slice(0, 8)}  ${origin}`);
  }
  return EXIT_CODES.ok;
}

function print(output: Output, text: string): void {
  output.write(`${text.split("\n").map(sanitize).join("\n  ")}\n`);
}

function printJson(output: Output, document: unknown): void {
  output.write(jsonText(document));
}
