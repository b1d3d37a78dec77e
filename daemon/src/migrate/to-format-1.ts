// Converts what releases 0.1 to 1.2 have stored. 1.2 read older forms without rewriting them, so its directories may have any of them. A file that
// is damaged stays as it is, for its reader to report.
import { hash } from "node:crypto";
import { join } from "node:path";
import { errnoOf } from "@systole/core/errors";
import type { Files } from "@systole/core/files";
import { parsedJson } from "@systole/core/ports";
import * as v from "valibot";
import { storeIn } from "../kit/stored.js";
import { journalDirectory, journalFiles } from "../node/journal/read-journal.js";
import { JournalConverter } from "./journal-entries.js";

type Step = (files: Files, directory: string, haDirectory: string | undefined) => Promise<void>;

export const STEPS: readonly Step[] = [
  convertRecord,
  convertSyncVersions,
  convertHistory,
  convertJournal,
  convertConfiguration,
];

const PolicyBeforeConsensus = v.looseObject({
  record: v.looseObject({
    line: v.array(v.object({ version: v.number(), by: v.string() })),
    history: v.optional(v.never()),
  }),
});

/** A cluster state from before consensus has no `history`, only the `line` of its authors. */
function convertRecord(files: Files, directory: string): Promise<void> {
  return convertStored(files, directory, "policy", PolicyBeforeConsensus, (policy) => {
    const { line } = policy.record;
    const seen = Object.fromEntries(line.map(({ by, version }) => [by, version]));
    const history = { since: line.at(-1)?.version ?? 0, marks: {}, seen, texts: [] };
    return { ...policy, record: { ...policy.record, history } };
  });
}

const SyncVersions = v.looseObject({
  kept: v.array(v.looseObject({ number: v.number(), origin: v.string(), snapshot: v.string() })),
  found: v.optional(v.array(v.string())),
  replacedEdits: v.optional(v.array(v.unknown())),
  fallback: v.optional(v.unknown()),
});

/** Up to 1.1, the files that the first copy replaced are only among the kept versions. 1.2 has a `fallback`: edits that it took back by itself. */
async function convertSyncVersions(files: Files, directory: string): Promise<void> {
  const parent = join(directory, "sync");
  for (const name of (await files.list(parent).catch(ifMissing)) ?? []) {
    if (!(await files.info(join(parent, name))).isDirectory()) continue;
    await convertStored(files, join(parent, name), "versions", SyncVersions, ({ fallback, ...versions }) => {
      const { kept, found = [], replacedEdits = [] } = versions;
      const [first] = kept;
      const isFound = first?.number === 1 && first.origin === "found here before they were replaced";
      const isMissing = isFound && !found.includes(first.snapshot);
      if (!isMissing && fallback === undefined) return undefined;
      return {
        ...versions,
        ...(isMissing && { found: [first.snapshot, ...found] }),
        ...(fallback !== undefined && { replacedEdits: [...replacedEdits, fallback] }),
      };
    });
  }
}

const Serving = v.looseObject({ nodes: v.array(v.string()), bridgedBy: v.optional(v.string()) });
const History = v.looseObject({ groups: v.array(v.looseObject({ track: v.array(Serving) })) });

/** 1.0 names the node that served during a handover in `bridgedBy`, apart from `nodes`. */
function convertHistory(files: Files, directory: string): Promise<void> {
  return convertText(files, join(directory, "history.json"), (text) => {
    const history = text.includes('"bridgedBy"') ? parsedJson(text) : undefined;
    if (!v.is(History, history)) return text;
    const groups = history.groups.map((group) => ({
      ...group,
      track: group.track.map(({ bridgedBy, ...serving }) => ({
        ...serving,
        nodes: [...new Set(serving.nodes.concat(bridgedBy ?? []))].toSorted(),
      })),
    }));
    return JSON.stringify({ ...history, groups });
  });
}

async function convertJournal(files: Files, directory: string): Promise<void> {
  const converter = new JournalConverter();
  for (const path of journalFiles(journalDirectory(directory)).toReversed())
    if (!converter.isDone) await convertText(files, path, (text) => converter.convert(text));
}

const Lineage = v.looseObject({ running: v.string() });
const COPIES = ["matched-configuration", "tried-settings", "made-edit", "applied-files", "configurations"];

/**
 * 1.2 kept the configuration in seven places. The text by which its last daemon ran becomes a partial revision in systole.yaml.agreed. When all nodes
 * are upgraded, the coordinator writes their differences under `overrides`.
 */
async function convertConfiguration(
  files: Files,
  directory: string,
  haDirectory: string | undefined,
): Promise<void> {
  if (haDirectory === undefined) return;
  const lineage = parsedJson((await files.text(join(directory, "configurations")).catch(ifMissing)) ?? "");
  const mark = "\n#systole-revision ";
  if (v.is(Lineage, lineage))
    await convertText(files, join(haDirectory, "systole.yaml.agreed"), (agreed) => {
      const current = { id: hash("sha256", agreed), text: "", files: {}, isPartial: true };
      return agreed.includes(mark)
        ? agreed
        : `${lineage.running}${mark}${JSON.stringify({ current, keys: [] })}\n`;
    });
  if (await files.exists(join(haDirectory, "quorum.agreed")))
    await files.remove(join(haDirectory, "quorum.agreed"));
  for (const name of COPIES) await files.remove(join(directory, name));
}

/** `convert` returns undefined for a value that stays. */
function convertStored<Old>(
  files: Files,
  directory: string,
  name: string,
  schema: v.GenericSchema<Old>,
  convert: (old: Old) => object | undefined,
): Promise<void> {
  return storeIn(files, directory).convert(name, (bytes) => {
    const value = parsedJson(new TextDecoder().decode(bytes));
    const converted = v.is(schema, value) ? convert(value) : undefined;
    return converted && Buffer.from(JSON.stringify(converted));
  });
}

/** The file keeps its time, which says when the last daemon ran. */
async function convertText(files: Files, path: string, convert: (text: string) => string): Promise<void> {
  const text = await files.text(path).catch(ifMissing);
  if (text === undefined) return;
  const converted = convert(text);
  if (converted !== text)
    await files.replace(path, converted, { mode: 0o600, modifiedMs: (await files.info(path)).mtimeMs });
}

function ifMissing(error: unknown): undefined {
  if (errnoOf(error) !== "ENOENT" && errnoOf(error) !== "ENOTDIR") throw error;
  return undefined;
}
