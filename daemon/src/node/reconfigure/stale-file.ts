// Finds the changes of others that a file would take back, because it was written without them. Nothing is merged. Pure.
import { isSameData } from "@systole/core";
import { inline } from "../../kit/yaml-text.js";
import { maskedSetting } from "../config/secret-settings.js";
import type { LoggedChange, SettingChange } from "./change-log.js";

export interface FileHistory {
  /** The oldest first. */
  readonly changes: readonly LoggedChange[];
  /** The file lacks the changes from this time on, unless its author has added them. */
  readonly sinceMs: number;
  /** It is this node's systole.yaml. */
  readonly isOwn: boolean;
  readonly self: string;
}

const MAX_SHOWN = 400;

/** A sentence for each such setting. `wanted`: from the current revision to the file. */
export function takenBack(wanted: readonly SettingChange[], history: FileHistory): readonly string[] {
  const { changes, sinceMs, isOwn, self } = history;
  const missed = changes.filter(({ atMs }) => atMs >= sinceMs);
  const last = changes.at(-1);
  const isReversed = (one: SettingChange): boolean =>
    wanted.some(({ path, after }) => isSameData(path, one.path) && isSameData(after, one.before));
  // As when an editor saves an old buffer.
  const lacksLast =
    missed.length === 0 && last !== undefined && last.node !== self && last.settings.every(isReversed);
  const lacking = lacksLast ? [last] : missed;
  const all = lacking.flatMap(({ settings }) => settings);
  // A file that is an earlier version, and nothing more, is meant to undo the later ones.
  const isWayBack = wanted.every((one) =>
    all.some(({ path, before }) => isSameData(path, one.path) && isSameData(before, one.after)),
  );
  if (isWayBack && (lacksLast || !isOwn)) return [];
  return wanted.flatMap(({ path, before, after }) => {
    const change = lacking.findLast(({ settings }) => settings.some((one) => overlaps(one.path, path)));
    if (change === undefined) return [];
    const by = `${change.user ?? "the daemon"} on ${change.node}`;
    return `${by} has changed ${path.join(".")} since this file was written (change ${change.id}): the cluster has ${shown(path, before)}, this file has ${shown(path, after)}`;
  });
}

export const overlaps = (one: readonly string[], other: readonly string[]): boolean =>
  one.every((key, at) => at >= other.length || other[at] === key);

function shown(path: readonly string[], value: unknown): string {
  if (value === undefined) return "none";
  const text = inline(maskedSetting(path, value));
  return `\`${text.length > MAX_SHOWN ? `${text.slice(0, MAX_SHOWN)}…` : text}\``;
}
