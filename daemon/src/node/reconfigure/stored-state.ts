// systole.yaml.agreed: the revisions with which the next daemon of this node starts, before it can read the cluster state. The file is beside
// systole.yaml, so a node that has lost its state directory still does not start with edits that were never applied.
import { resolve } from "node:path";
import type { Files } from "@systole/core/files";
import * as v from "valibot";
import { readConfigFile } from "../config/config-file.js";
import { SettingChange } from "./change-log.js";
import type { Own } from "./questions.js";
import { type Origin, SharedState, decodeState, digestOf, encodeState } from "./revision.js";

const StoredState = v.object({
  ...SharedState.entries,
  /** This node's `authentication` and `security.mode`, which `systole keys` changes node by node. Absent: as in the text. */
  keys: v.optional(v.array(SettingChange)),
  /** `systole apply --local` has loaded `current`, and the record does not have it yet. */
  isLocal: v.optional(v.boolean()),
});
export type StoredState = v.InferOutput<typeof StoredState>;

export const agreedPath = (haDirectory: string): string => resolve(haDirectory, "systole.yaml.agreed");

/** Undefined: this node has never shared a configuration. */
export function readStoredState(files: Files, haDirectory: string): StoredState | undefined {
  const file = readConfigFile(files, agreedPath(haDirectory));
  return file.ok ? decodeState(file.text, StoredState) : undefined;
}

export function writeStoredState(files: Files, haDirectory: string, state: StoredState): Promise<void> {
  return files.replace(agreedPath(haDirectory), encodeState(state, StoredState), { mode: 0o600 });
}

/** The state after `systole apply --local`. The same files give the same revision on each node. */
export function localState(before: StoredState | undefined, { text, files }: Own, by: Origin): StoredState {
  const parent = before?.isLocal === true ? before.current.parent : before?.current.id;
  const id = digestOf(JSON.stringify([parent, text, files]));
  return { current: { id, parent, text, files, by }, dropped: before?.dropped, isLocal: true };
}

export const LOADED =
  "this node has loaded the file; the others get it when they reach this node, unless they have applied another change meanwhile";
