// The form in which a node saves and sends the cluster state, with the data that is needed to merge it with other copies.
import { type ClusterRecord, EMPTY_RECORD, type RecordStamp, isRecord } from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import { attempt, count, fields, listOf, mapOf, name, object, type Read, text } from "../read-json.js";
import { extendedHistory, type History, type Mark, readHistory, withoutEndedConflicts } from "./history.js";
import { readRecord } from "./read-record.js";
import { wishKey } from "./settings.js";

/** Later schemas keep `schema`, `version` and `by` in place, so that every version of Systole can tell which record is newer. */
const SCHEMA = 1;

/** Identifies a change that a node has requested. Numbers start again after a restart, with another `life`. */
export interface ChangeId {
  readonly life: string;
  readonly number: number;
}

export interface KeptRecord {
  readonly record: ClusterRecord;
  readonly line: Ancestry;
  /** The last change of each node that the record contains. Prevents a repeated request from being applied twice, even by another coordinator. */
  readonly applied: Readonly<Record<string, ChangeId>>;
  /** By `wishKey`: the version in which each move or ban with a time limit was requested. Repeating it starts its time again. */
  readonly saidIn: Readonly<Record<string, number>>;
  readonly history: History;
}

export const NOTHING_KEPT: KeptRecord = {
  record: EMPTY_RECORD,
  line: [],
  applied: {},
  saidIn: {},
  history: { since: 0, marks: {}, seen: {}, texts: [] },
};

export type DecodedRecord =
  | { readonly kind: "kept"; readonly kept: KeptRecord }
  /** Written by a later version of Systole. */
  | { readonly kind: "later"; readonly stamp: RecordStamp }
  | { readonly kind: "broken"; readonly why: string };

/** Creates the next version of a record. `asked` is the change that caused it, if any. */
export function nextVersion(
  before: KeptRecord,
  content: ClusterRecord,
  mark: Mark,
  asked?: { readonly from: string; readonly id: ChangeId },
): KeptRecord {
  const stamp = stampOf(mark);
  // Read back, so that its parts are in the same order on every node.
  const record = readRecord({ ...withoutEndedConflicts(before.record, content), ...stamp });
  const timed = content.wishes.filter(({ forMs }) => forMs !== undefined);
  const saidIn = timed.map((wish) => {
    const isOld = before.record.wishes.includes(wish);
    return [wishKey(wish), isOld ? (before.saidIn[wishKey(wish)] ?? stamp.version) : stamp.version] as const;
  });
  const others = Object.entries(before.applied)
    .filter(([node]) => node !== asked?.from)
    .slice(-LIMITS.nodes);
  return {
    record,
    line: extended(before.line, stamp),
    applied: Object.fromEntries(asked === undefined ? others : [...others, [asked.from, asked.id]]),
    saidIn: Object.fromEntries(saidIn),
    history: extendedHistory(before, record, mark),
  };
}

/** Returns plain JSON. */
export function encodeRecord(kept: KeptRecord): object {
  return { schema: SCHEMA, ...stampOf(kept.record), ...kept };
}

export const readStamp: Read<RecordStamp> = (value, place) => {
  const from = object(value, place);
  const version = count(from["version"], `${place}.version`);
  return { version, by: version === 0 ? "" : name(from["by"], `${place}.by`) };
};

export const readKept: Read<KeptRecord> = (value, place) => {
  const { record, line, applied, saidIn, history } = object(value, place);
  return {
    record: readRecord(record),
    line: listOf(readStamp)(line, "line"),
    applied: mapOf(fields<ChangeId>({ life: name, number: count }))(applied, "applied"),
    saidIn: mapOf(count, text)(saidIn, "saidIn"),
    history: readHistory(history, "history"),
  };
};

/** Accepts any value. A record is either valid as a whole or rejected. */
export function decodeRecord(value: unknown): DecodedRecord {
  if (!isRecord(value)) return { kind: "broken", why: "it is no record" };
  const { schema } = value;
  if (typeof schema === "number" && schema > SCHEMA) {
    const later = attempt(() => readStamp(value, "the record"));
    return "value" in later ? { kind: "later", stamp: later.value } : { kind: "broken", why: later.why };
  }
  const read = attempt(() => readKept(value, "the record"));
  return "value" in read ? { kind: "kept", kept: read.value } : { kind: "broken", why: read.why };
}

// Which of two records is newer, and whether one was derived from the other.

/** A total order: by version; for equal versions the author whose name sorts first is newer. */
export function isLater(one: RecordStamp, other: RecordStamp): boolean {
  return one.version > other.version || (one.version === other.version && one.by < other.by);
}

export function isSame(one: RecordStamp, other: RecordStamp): boolean {
  return one.version === other.version && one.by === other.by;
}

export function stampOf({ version, by }: RecordStamp): RecordStamp {
  return { version, by };
}

/** The authors of earlier versions, latest last. Versions that one node wrote in a row are one entry. */
type Ancestry = readonly RecordStamp[];

/** Number of entries that are kept. An older version counts as an ancestor. */
const LONGEST_LINE = 32;

export function extended(line: Ancestry, stamp: RecordStamp): Ancestry {
  const rest = line.at(-1)?.by === stamp.by ? line.slice(0, -1) : line;
  return [...rest, stampOf(stamp)].slice(-LONGEST_LINE);
}

/** Whether a record with this history was derived from the one with this stamp, or is the same. */
export function descendsFrom(line: Ancestry, stamp: RecordStamp): boolean {
  const index = line.findIndex(({ version }) => version >= stamp.version);
  if (stamp.version === 0) return true;
  return index !== -1 && (line[index]?.by === stamp.by || (index === 0 && line.length === LONGEST_LINE));
}
