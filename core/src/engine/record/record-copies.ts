// This node's copy of the cluster record. Moves and bans with a time limit expire here: each node counts from the moment when it learned of them.
import {
  type ClusterRecord,
  EMPTY_RECORD,
  type RecordedWish,
  type RecordStamp,
  isRecord,
} from "../../ports/index.js";
import { LIMITS, PLACEMENT_LIMITS } from "../limits.js";
import { attempt, count, listOf, mapOf, name, object, type Read, readRecord } from "./read-record.js";

export class OwnCopy {
  kept: KeptRecord = NOTHING_KEPT;
  /** The record without expired moves and bans. */
  current: ClusterRecord = NOTHING_KEPT.record;
  /** The value to be saved. It is replaced by another object only when the record changes. */
  saved: unknown;
  private readonly endsAtMs = new Map<string, number>();

  /** Restores the record that was saved before a restart. Its time limits start with `learn`. */
  restore(kept: KeptRecord, saved: unknown): void {
    this.kept = kept;
    this.current = kept.record;
    this.saved = saved;
  }

  replace(kept: KeptRecord, nowMs: number): void {
    this.kept = kept;
    this.saved = encodeRecord(kept);
    this.learn(nowMs);
  }

  /** Starts the time limits of moves and bans that are new to this node. */
  learn(nowMs: number): void {
    const { kept } = this;
    const timed = new Map(
      kept.record.wishes.flatMap((wish) =>
        wish.forMs === undefined ? [] : [[this.saying(wish), nowMs + wish.forMs] as const],
      ),
    );
    for (const timedKey of this.endsAtMs.keys()) if (!timed.has(timedKey)) this.endsAtMs.delete(timedKey);
    for (const [saying, atMs] of timed) if (!this.endsAtMs.has(saying)) this.endsAtMs.set(saying, atMs);
    this.current = kept.record;
    this.tick(nowMs);
  }

  tick(nowMs: number): void {
    if (this.endsAtMs.size === 0) return;
    const wishes = this.current.wishes.filter((wish) => !this.hasEnded(wish, nowMs));
    if (wishes.length < this.current.wishes.length) this.current = { ...this.current, wishes };
  }

  stamp(): RecordStamp {
    return stampOf(this.kept.record);
  }

  /** The last change of a node that the record contains. */
  lastOf(node: string): ChangeId | undefined {
    return Object.hasOwn(this.kept.applied, node) ? this.kept.applied[node] : undefined;
  }

  /** A move or ban has expired that is still in the record. */
  isOverdue(): boolean {
    return this.current.wishes.length < this.kept.record.wishes.length;
  }

  deadline(): number {
    if (this.endsAtMs.size === 0) return Number.POSITIVE_INFINITY;
    const open = this.current.wishes.map((wish) => this.endOf(wish));
    return Math.min(Number.POSITIVE_INFINITY, ...open);
  }

  private hasEnded(wish: RecordedWish, nowMs: number): boolean {
    return this.endOf(wish) <= nowMs;
  }

  private endOf(wish: RecordedWish): number {
    if (wish.forMs === undefined) return Number.POSITIVE_INFINITY;
    return this.endsAtMs.get(this.saying(wish)) ?? Number.POSITIVE_INFINITY;
  }

  /** Contains the version, so that the time limit starts again when an operator repeats a move. */
  private saying(wish: RecordedWish): string {
    const key = wishKey(wish);
    return `${this.kept.saidIn[key] ?? 0} ${key}`;
  }
}

// The versions of the record that the peers have, as far as known, and when to request a later one.

/** `later`: it needs a later version of Systole. */
type Unreadable = "later" | "broken";

export class OtherCopies {
  private readonly stamps = new Map<string, RecordStamp>();
  /** Records that this node has received and cannot read. They are not requested again. */
  private readonly unreadable = new Map<string, { readonly stamp: RecordStamp; readonly why: Unreadable }>();
  private askAtMs = Number.POSITIVE_INFINITY;
  private asked = 0;

  /** Returns true when the stamp is new. */
  heard(from: string, stamp: RecordStamp): boolean {
    const before = this.stamps.get(from);
    if (before !== undefined && isSame(before, stamp)) return false;
    this.stamps.set(from, stampOf(stamp));
    return true;
  }

  /** Returns true when this is new. */
  sentUnreadable(from: string, why: Unreadable): boolean {
    const stamp = this.stamps.get(from);
    if (stamp === undefined || this.isUnreadable(from, stamp)) return false;
    this.unreadable.set(from, { stamp, why });
    return true;
  }

  forget(node: string): void {
    this.stamps.delete(node);
  }

  /** A node that has, or had when it was heard last, a later record than `own` that only a later version of Systole can read. */
  writtenLater(own: RecordStamp): string | undefined {
    return [...this.unreadable.keys()].find((node) => {
      const stamp = this.stamps.get(node);
      const isIt = stamp !== undefined && this.isUnreadable(node, stamp);
      return isIt && this.unreadable.get(node)?.why === "later" && isLater(stamp, own);
    });
  }

  /** The nodes of `live` whose record is later than `own`. */
  ahead(own: RecordStamp, live: readonly string[]): readonly string[] {
    return live.filter((node) => {
      const stamp = this.stamps.get(node);
      return stamp !== undefined && isLater(stamp, own) && !this.isUnreadable(node, stamp);
    });
  }

  /** Whether the node has reported exactly this version. */
  has(node: string, stamp: RecordStamp): boolean {
    const theirs = this.stamps.get(node);
    return theirs !== undefined && isSame(theirs, stamp);
  }

  /** Whether another living node has this record or a later one, or there is no other living node. */
  have(stamp: RecordStamp, live: readonly string[]): boolean {
    return (
      live.length === 0 ||
      live.some((node) => {
        const theirs = this.stamps.get(node);
        return theirs !== undefined && !isLater(stamp, theirs);
      })
    );
  }

  /** Undefined: the node was not heard. */
  versionOf(node: string): number | undefined {
    return this.stamps.get(node)?.version;
  }

  highestVersion(): number {
    return Math.max(0, ...[...this.stamps.values()].map(({ version }) => version));
  }

  /** Which of the nodes in `ahead` to ask now. They are asked in turn until one has answered. */
  toAsk(ahead: readonly string[], nowMs: number): string | undefined {
    if (ahead.length === 0) {
      this.askAtMs = Number.POSITIVE_INFINITY;
      return undefined;
    }
    if (this.askAtMs === Number.POSITIVE_INFINITY) this.askAtMs = nowMs + PLACEMENT_LIMITS.recordOnItsWayMs;
    if (nowMs < this.askAtMs) return undefined;
    this.askAtMs = nowMs + PLACEMENT_LIMITS.recordRetryMs;
    this.asked += 1;
    return ahead[this.asked % ahead.length];
  }

  deadline(): number {
    return this.askAtMs;
  }

  private isUnreadable(node: string, stamp: RecordStamp): boolean {
    const known = this.unreadable.get(node);
    return known !== undefined && isSame(known.stamp, stamp);
  }
}

// The form in which a node saves and sends the cluster record, with the data that is needed to merge it with other copies.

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
}

const NOTHING_KEPT: KeptRecord = { record: EMPTY_RECORD, line: [], applied: {}, saidIn: {} };

export type DecodedRecord =
  | { readonly kind: "kept"; readonly kept: KeptRecord }
  /** Written by a later version of Systole. */
  | { readonly kind: "later"; readonly stamp: RecordStamp }
  | { readonly kind: "broken"; readonly why: string };

export function wishKey({ kind, group, node, role }: RecordedWish): string {
  return JSON.stringify([kind, group, node, ...(role ? [role] : [])]);
}

/** Creates the next version of a record. `stamp.by` is its author; `asked` is the change that caused it, if any. */
export function nextVersion(
  before: KeptRecord,
  content: ClusterRecord,
  stamp: RecordStamp,
  asked?: { readonly from: string; readonly id: ChangeId },
): KeptRecord {
  const timed = content.wishes.filter(({ forMs }) => forMs !== undefined);
  const saidIn = timed.map((wish) => {
    const isOld = before.record.wishes.includes(wish);
    return [wishKey(wish), isOld ? (before.saidIn[wishKey(wish)] ?? stamp.version) : stamp.version] as const;
  });
  const others = Object.entries(before.applied)
    .filter(([node]) => node !== asked?.from)
    .slice(-LIMITS.nodes);
  return {
    record: { ...content, ...stamp },
    line: extended(before.line, stamp),
    applied: Object.fromEntries(asked === undefined ? others : [...others, [asked.from, asked.id]]),
    saidIn: Object.fromEntries(saidIn),
  };
}

/** Returns plain JSON. */
export function encodeRecord({ record, line, applied, saidIn }: KeptRecord): unknown {
  return { schema: SCHEMA, version: record.version, by: record.by, record, line, applied, saidIn };
}

export const readStamp: Read<RecordStamp> = (value, place) => {
  const from = object(value, place);
  const version = count(from["version"], `${place}.version`);
  return { version, by: version === 0 ? "" : name(from["by"], `${place}.by`) };
};

const changeId: Read<ChangeId> = (value, place) => {
  const from = object(value, place);
  return { life: name(from["life"], `${place}.life`), number: count(from["number"], `${place}.number`) };
};

/** Accepts any value. A record is either valid as a whole or rejected. */
export function decodeRecord(value: unknown): DecodedRecord {
  if (!isRecord(value)) return { kind: "broken", why: "it is no record" };
  const { schema } = value;
  if (typeof schema === "number" && schema > SCHEMA) {
    const later = attempt(() => readStamp(value, "the record"));
    return "value" in later ? { kind: "later", stamp: later.value } : { kind: "broken", why: later.why };
  }
  const read = attempt(() => ({
    record: readRecord(value["record"]),
    line: listOf(readStamp)(value["line"], "line"),
    applied: mapOf(changeId)(value["applied"], "applied"),
    saidIn: Object.fromEntries(
      Object.entries(object(value["saidIn"], "saidIn")).map(([key, version]) => [
        key,
        count(version, "saidIn"),
      ]),
    ),
  }));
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

function extended(line: Ancestry, stamp: RecordStamp): Ancestry {
  const rest = line.at(-1)?.by === stamp.by ? line.slice(0, -1) : line;
  return [...rest, stampOf(stamp)].slice(-LONGEST_LINE);
}

/** Whether a record with this history was derived from the one with this stamp, or is the same. */
export function descendsFrom(line: Ancestry, stamp: RecordStamp): boolean {
  const index = line.findIndex(({ version }) => version >= stamp.version);
  if (stamp.version === 0) return true;
  return index !== -1 && (line[index]?.by === stamp.by || (index === 0 && line.length === LONGEST_LINE));
}
