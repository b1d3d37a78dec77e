// Joins two records that were changed apart.
//
//   since the common ancestor, a setting was changed   result
//   on one side                                        that value
//   on both sides, alike                               that value
//   on both sides, differently                         one value is in force, and a conflict keeps both
import type { RecordConflict } from "../../ports/index.js";
import { commonText, hasSeen, type History, type Mark, seenWith } from "./history.js";
import { extended, isLater, isSame, type KeptRecord } from "./kept-record.js";
import {
  changedSettings,
  entryOf,
  type Named,
  sameData,
  settingOfConflict,
  settingsOf,
  withSettings,
} from "./settings.js";

/** One setting in one of the two records. `isNew`: the other record has not had this value. */
interface Side {
  readonly value: unknown;
  readonly mark: Mark | undefined;
  readonly by: string;
  readonly since: number;
  readonly isNew: boolean;
}

/** Returns the later record if that contains the other, and else a new version by `author`. Which one is `mine` makes no difference. */
export function merged(mine: KeptRecord, theirs: KeptRecord, author: Pick<Mark, "by" | "life">): KeptRecord {
  const [later, earlier] = isAfter(theirs, mine) ? [theirs, mine] : [mine, theirs];
  const isTwin = isSame(later.record, earlier.record);
  const mark = { ...author, version: later.record.version + 1, isAlone: false };
  const { settings, marks } = mergedSettings(later, earlier, mark);
  const { since, texts } = later.history;
  const seen = joined(later.history.seen, earlier.history.seen, Math.max);
  // Two different records with one stamp need a new one, or their holders would never exchange them.
  const differs = [later, ...(isTwin ? [earlier] : [])].some(
    ({ record }) => changedSettings(settingsOf(record), settings).length > 0,
  );
  if (!differs)
    return sameData(seen, later.history.seen) ? later : { ...later, history: { ...later.history, seen } };
  return {
    record: withSettings(mark, settings),
    line: extended(later.line, mark),
    applied: joined(later.applied, earlier.applied, (one, other) =>
      one.life === other.life && other.number > one.number ? other : one,
    ),
    saidIn: joined(later.saidIn, earlier.saidIn, Math.max),
    history: { since: Math.max(since, earlier.history.since), marks, seen: seenWith(seen, mark), texts },
  };
}

function isAfter({ record: one }: KeptRecord, { record: other }: KeptRecord): boolean {
  return isSame(one, other) ? JSON.stringify(one) > JSON.stringify(other) : isLater(one, other);
}

function mergedSettings(
  later: KeptRecord,
  earlier: KeptRecord,
  mark: Mark,
): { readonly settings: Map<string, unknown>; readonly marks: Named<Mark> } {
  const settings = new Map(settingsOf(later.record));
  const marks = new Map(Object.entries(later.history.marks));
  const conflicts = new Map<string, unknown>();
  for (const key of changedSettings(settings, settingsOf(earlier.record))) {
    const [kept, other] = ranked(sideOf(key, later, earlier), sideOf(key, earlier, later));
    settings.set(key, kept.value);
    if (kept.mark === undefined) marks.delete(key);
    else marks.set(key, kept.mark);
    // Each node writes its failure counts again.
    if (!other.isNew || key.startsWith("failures ")) continue;
    if (key.startsWith("conflict "))
      conflicts.set(`${settingOfConflict(key)} #${conflicts.size}`, other.value);
    else
      conflicts.set(
        `conflict ${key}`,
        conflictOf(kept, other, key === "configuration" ? baseOf(later.history, earlier.history) : undefined),
      );
  }
  for (const [name, conflict] of conflicts) {
    if (conflict === undefined) continue;
    let key = settingOfConflict(name);
    for (let number = 2; !sameData(settings.get(key) ?? conflict, conflict); number += 1)
      key = `${settingOfConflict(name)} #${number}`;
    settings.set(key, conflict);
    marks.set(key, mark);
  }
  return { settings, marks: Object.fromEntries(marks) };
}

function sideOf(key: string, { record, history }: KeptRecord, { history: other }: KeptRecord): Side {
  const [value, mark] = [settingsOf(record).get(key), entryOf(history.marks, key)];
  const side = { value, mark, by: (mark ?? record).by, since: history.since };
  // An author without a life stands for the whole record up to that version.
  if ((entryOf(other.seen, record.by) ?? 0) >= record.version) return { ...side, isNew: false };
  if (mark !== undefined) return { ...side, isNew: !hasSeen(other, mark) };
  return { ...side, isNew: value !== undefined && areUnrelated(history, other) };
}

/** The side whose value is in force comes first. In a conflict that is the confirmed one; of two, a restriction such as maintenance stays. */
function ranked(later: Side, earlier: Side): readonly [Side, Side] {
  const isConflict = later.isNew && earlier.isNew;
  const lead = isConflict
    ? Number(later.mark?.isAlone !== false) - Number(earlier.mark?.isAlone !== false) ||
      Number(later.value !== undefined) - Number(earlier.value !== undefined)
    : Number(later.isNew) - Number(earlier.isNew) || later.since - earlier.since;
  return lead >= 0 ? [later, earlier] : [earlier, later];
}

/** One of them was begun from nothing, by a node that had lost its disk. */
function areUnrelated(one: History, other: History): boolean {
  const [shorter, longer] = one.since < other.since ? [one, other] : [other, one];
  if (shorter.since > 0 || longer.since === 0) return false;
  return Object.entries(shorter.seen).every(([author]) => entryOf(longer.seen, author) === undefined);
}

function baseOf(one: History, other: History): string | undefined {
  return areUnrelated(one, other) ? undefined : (commonText(one, other) ?? commonText(other, one));
}

function conflictOf(kept: Side, other: Side, base: string | undefined): RecordConflict {
  const told = ({ by, value }: Side): RecordConflict["kept"] => ({
    by,
    ...(value !== undefined && { value }),
  });
  return { kept: told(kept), other: told(other), ...(base !== undefined && { base }) };
}

function joined<Item>(
  one: Named<Item>,
  other: Named<Item>,
  pick: (one: Item, other: Item) => Item,
): Named<Item> {
  const both = Object.entries(other).map(
    ([key, item]) => [key, pick(entryOf(one, key) ?? item, item)] as const,
  );
  return { ...one, ...Object.fromEntries(both) };
}
