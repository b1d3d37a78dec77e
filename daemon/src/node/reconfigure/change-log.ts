// The history of the configuration, for `systole config`. The nodes that take part in a change write its entry, and the others get it when they return.
// An entry has settings and their values instead of a text, because the files of two nodes may differ.
import { join } from "node:path";
import type { Files } from "@systole/core/files";
import { Mutex, parsedJson } from "@systole/core/ports";
import * as v from "valibot";
import type { Machine } from "../../kit/machine.js";
import { oncePerProcess } from "../../kit/once-per-process.js";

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
  /** `shared`: the settings in the cluster record. `start`: those that a daemon reads when it starts. `files`: the contents of secret files, each with the path `file`, PATH. */
  part: v.picklist(["shared", "start", "files"]),
  atMs: v.number(),
  /** Where the command was given. */
  node: v.string(),
  /** Absent: the daemon made the change by itself. */
  user: v.optional(v.string()),
  settings: v.array(SettingChange),
});
export type LoggedChange = v.InferOutput<typeof LoggedChange>;
export type Origin = Pick<LoggedChange, "id" | "step" | "node" | "user">;

const FILE = "configuration-changes";
/** @limit Configuration: Changes that `systole config history` has. Fewer, if they exceed 1 MB. */
const MAX_CHANGES = 100;
const MAX_CHARACTERS = 1_000_000;

const writes = oncePerProcess(() => new Mutex());

export const keyOf = ({ id, part, step = part }: LoggedChange): string => `${id}/${step}`;

/** The oldest first. */
export async function readChanges(files: Files, stateDirectory: string): Promise<readonly LoggedChange[]> {
  const saved = parsedJson(await files.text(join(stateDirectory, FILE)).catch(() => ""));
  return v.is(v.array(LoggedChange), saved) ? saved : [];
}

/** Of two entries with one key, the first stays. */
export function mergedChanges(entries: readonly LoggedChange[]): LoggedChange[] {
  const distinct = new Map(entries.toReversed().map((entry) => [keyOf(entry), entry]));
  return [...distinct.values()].toSorted((one, other) => one.atMs - other.atMs);
}

/** An entry without a time has just happened. It comes last, even if the clock of this node is behind. */
export function logChanges(
  machine: Machine,
  stateDirectory: string,
  added: readonly (Omit<LoggedChange, "atMs"> & { readonly atMs?: number })[],
): Promise<void> {
  return writes(machine).run(async () => {
    const present = await readChanges(machine.files, stateDirectory);
    const atMs = Math.max(machine.clock.wallMs(), (present.at(-1)?.atMs ?? 0) + 1);
    const kept = mergedChanges([...present, ...added.map((one) => ({ atMs, ...one }))]).slice(-MAX_CHANGES);
    while (kept.length > 1 && JSON.stringify(kept).length > MAX_CHARACTERS) kept.shift();
    await machine.files.replace(join(stateDirectory, FILE), JSON.stringify(kept), { mode: 0o600 });
  });
}

/** The changes that take these back. */
export function reversed(changes: readonly SettingChange[]): SettingChange[] {
  return changes.toReversed().map(({ path, before, after }) => ({ path, before: after, after: before }));
}
