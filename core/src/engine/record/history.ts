// The node that has changed each setting since all nodes had the same record: a dotted version vector. Two histories tell what each side has changed since their
// common ancestor, without a copy of it.
import type { ClusterRecord, RecordStamp } from "../../ports/index.js";
import { RECORD_LIMITS } from "../limits.js";
import { count, fields, flag, listOf, mapOf, maybe, name, type Read, text } from "../read-json.js";
import {
  changedSettings,
  entryOf,
  type Named,
  settingOfConflict,
  settingsOf,
  withSettings,
} from "./settings.js";

/** Names one write. A node that has lost its disk repeats versions, but has another `life`. */
export interface Mark extends RecordStamp {
  readonly life: string;
  /** Its author went on without a member. Otherwise it was confirmed only if all members have it. */
  readonly isAlone: boolean;
}

export interface History {
  /** Settings without a mark are as in this version. */
  readonly since: number;
  /** The last write of each setting, also of removed ones. */
  readonly marks: Named<Mark>;
  /** The last write that the record contains, by `NODE LIFE`; a bare `NODE` stands for all its lives. */
  readonly seen: Named<number>;
  /** The first configurations that were replaced after `since`. Merging two texts needs their ancestor itself. */
  readonly texts: readonly { readonly mark: Mark | undefined; readonly text: string }[];
}

const readMark = fields<Mark>({ version: count, by: name, life: name, isAlone: flag });

export const readHistory: Read<History> = fields<History>({
  since: count,
  marks: mapOf(readMark, text),
  seen: mapOf(count, text),
  texts: listOf(fields({ mark: maybe(readMark), text })),
});

/** The history of a version that every node has. */
export function sharedHistory({ seen }: History, version: number): History {
  const lives = Object.entries(seen).filter(([author]) => author.includes(" "));
  return {
    since: version,
    marks: {},
    seen: Object.fromEntries(lives.slice(-RECORD_LIMITS.authors)),
    texts: [],
  };
}

export function hasSeen({ seen }: History, { by, life, version }: Mark): boolean {
  return Math.max(entryOf(seen, `${by} ${life}`) ?? 0, entryOf(seen, by) ?? 0) >= version;
}

/** `one` has a write that `other` lacks. */
export function hasNews(one: History, other: History): boolean {
  return Object.values(one.marks).some((mark) => !hasSeen(other, mark));
}

export function seenWith(seen: History["seen"], { by, life, version }: Mark): History["seen"] {
  return { ...seen, [`${by} ${life}`]: version };
}

export function extendedHistory(
  { record, history }: { readonly record: ClusterRecord; readonly history: History },
  next: ClusterRecord,
  mark: Mark,
): History {
  const changed = new Set(changedSettings(settingsOf(record), settingsOf(next)));
  const marks = [
    ...Object.entries(history.marks).filter(([key]) => !changed.has(key)),
    ...[...changed].map((key) => [key, mark] as const),
  ];
  const replaced = changed.has("configuration") ? (record.configuration ?? "") : undefined;
  const texts = [...history.texts];
  if (replaced !== undefined && texts.length < RECORD_LIMITS.formerTexts)
    texts.push({
      mark: history.marks["configuration"],
      text: replaced.length > RECORD_LIMITS.formerTextCharacters ? "" : replaced,
    });
  return {
    ...history,
    marks: Object.fromEntries(marks.slice(-RECORD_LIMITS.marks)),
    seen: seenWith(history.seen, mark),
    texts,
  };
}

/** The last configuration of `one` that `other` has had too. Undefined: it is not known. */
export function commonText(one: History, other: History): string | undefined {
  const index = one.texts.findLastIndex(({ mark }) => mark === undefined || hasSeen(other, mark));
  return index === RECORD_LIMITS.formerTexts - 1 ? undefined : one.texts[index]?.text || undefined;
}

/** A new value of a setting ends the conflicts about it. */
export function withoutEndedConflicts(before: ClusterRecord, next: ClusterRecord): ClusterRecord {
  if (next.conflicts === undefined) return next;
  const settings = new Map(settingsOf(next));
  const changed = changedSettings(settingsOf(before), settings);
  const ended = Object.keys(next.conflicts).filter((one) => changed.includes(settingOfConflict(one)));
  for (const one of ended) settings.delete(`conflict ${one}`);
  return ended.length === 0 ? next : withSettings(next, settings);
}
