// The history of the configuration, for `systole config`. Each node logs the changed settings when a new revision becomes current.
import { join } from "node:path";
import type { Files } from "@systole/core/files";
import { parsedJson } from "@systole/core/ports";
import * as v from "valibot";
import type { Machine } from "../../kit/machine.js";

/** A list is one value. `before` or `after` is absent where the setting is. */
export const SettingChange = v.object({
  path: v.array(v.string()),
  before: v.optional(v.unknown()),
  after: v.optional(v.unknown()),
});
export type SettingChange = v.InferOutput<typeof SettingChange>;

export const LoggedChange = v.object({
  /** Of the command, which may make several entries. `step` tells those of one `part` apart. */
  id: v.string(),
  step: v.optional(v.string()),
  /** Only 1.2 has written the last two. */
  part: v.picklist(["shared", "start", "files"]),
  atMs: v.number(),
  /** Where the command was given. */
  node: v.string(),
  /** Absent: the daemon made the change by itself. */
  user: v.optional(v.string()),
  /** The content of a secret file has the path `file`, PATH. */
  settings: v.array(SettingChange),
  /** The node has missed earlier changes, whose settings the entry has too. */
  isSummary: v.optional(v.boolean()),
});
export type LoggedChange = v.InferOutput<typeof LoggedChange>;

const FILE = "configuration-changes";
/** @limit Configuration: Changes that `systole config history` has. Fewer, if they exceed 1 MB. */
const MAX_CHANGES = 100;
const MAX_CHARACTERS = 1_000_000;

const keyOf = ({ id, part, step = part }: LoggedChange): string => `${id}/${step}`;

/** The oldest first. */
export async function readChanges(files: Files, stateDirectory: string): Promise<readonly LoggedChange[]> {
  const saved = parsedJson(await files.text(join(stateDirectory, FILE)).catch(() => ""));
  return v.is(v.array(LoggedChange), saved) ? saved : [];
}

/** Of two entries with one key, the first stays, unless it is a summary. */
export function mergedChanges(entries: readonly LoggedChange[]): LoggedChange[] {
  const ranked = entries.toSorted((one, other) => Number(one.isSummary ?? 0) - Number(other.isSummary ?? 0));
  const distinct = new Map(ranked.toReversed().map((entry) => [keyOf(entry), entry]));
  return [...distinct.values()].toSorted((one, other) => one.atMs - other.atMs);
}

/** The entry comes last, even if the clock of this node was set back. */
export async function logChange(
  machine: Machine,
  stateDirectory: string,
  entry: Omit<LoggedChange, "atMs">,
): Promise<void> {
  const present = await readChanges(machine.files, stateDirectory);
  const atMs = Math.max(machine.clock.wallMs(), (present.at(-1)?.atMs ?? 0) + 1);
  const kept = mergedChanges([...present, { atMs, ...entry }]).slice(-MAX_CHANGES);
  while (kept.length > 1 && JSON.stringify(kept).length > MAX_CHARACTERS) kept.shift();
  await machine.files.replace(join(stateDirectory, FILE), JSON.stringify(kept), { mode: 0o600 });
}

/** The changes that take these back. */
export function reversed(changes: readonly SettingChange[]): SettingChange[] {
  return changes.toReversed().map(({ path, before, after }) => ({ path, before: after, after: before }));
}
