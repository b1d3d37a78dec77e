// Grants the leases of a witness. For each question, reads the stored lease of the cluster, decides, and writes the new lease back. If another
// question has changed the lease meanwhile, decides again. Also defines the interface of storage, and the clocks by which leases end.
import { timeLimit, errorText } from "@systole/sdk";
import { LateCall, RefusedCall } from "@systole/sdk/http";
import {
  type Answer,
  CLOCK_SPREAD_MS,
  MAX_CLUSTERS_IN_MEMORY,
  MAX_CONFLICTS,
  MAX_HOLDERS,
  MAX_REGISTERS_IN_MEMORY,
  type Question,
  QUESTION_WINDOW_MS,
  STORE_TIMEOUT_MS,
} from "./question.js";

/** An event for a log. Contains no keys. */
export type WitnessEvent =
  | {
      readonly kind: "answered";
      readonly cluster: string;
      readonly question: Question;
      readonly answer: Answer;
    }
  /** The stored lease is invalid. The cluster is treated as a new one. */
  | { readonly kind: "unreadable"; readonly cluster: string }
  | { readonly kind: "store-failed"; readonly cluster: string; readonly reason: string };

export interface QuestionContext {
  readonly store: LeaseStore;
  readonly longestTtlMs: number;
  readonly onEvent: (event: WitnessEvent) => void;
  /** Milliseconds since 1970. */
  readonly wallMs: () => number;
}

/**
 * Rejects with `LateCall` when the node has already sent a question with this date or a later one, with `RefusedCall` when too many nodes of the
 * cluster have asked, and with an error of the store. After an error of the store it is unknown whether the lease was written.
 */
export async function answerQuestion(
  context: QuestionContext,
  cluster: string,
  question: Question,
  dateMs: number,
): Promise<Answer> {
  const { store, onEvent, longestTtlMs, wallMs } = context;
  const signal = timeLimit(STORE_TIMEOUT_MS);
  const moment = { clock: store.clock, longestTtlMs, dateMs };
  try {
    for (let conflicts = 0; conflicts < MAX_CONFLICTS; conflicts += 1) {
      const stored = await store.read(cluster, signal);
      const record = stored === undefined ? undefined : parseStored(context, cluster, stored.text);
      const now = { ...moment, nowMs: store.clock.nowMs(), wallMs: wallMs() };
      const decision = decide(record, question, now);
      if (decision.kind === "replay")
        throw new LateCall("a later question of this node has arrived before it", decision.afterMs + 1);
      if (decision.kind === "crowded")
        throw new RefusedCall("too many nodes of this cluster have sent questions");
      if (!(await store.write(cluster, recordText(decision.record), stored?.version, signal))) continue;
      onEvent({ kind: "answered", cluster, question, answer: decision.answer });
      return decision.answer;
    }
    throw new Error(
      `other questions have changed the lease ${MAX_CONFLICTS} times before it could be written`,
    );
  } catch (cause) {
    if (!(cause instanceof LateCall || cause instanceof RefusedCall))
      onEvent({
        kind: "store-failed",
        cluster,
        reason: errorText(cause),
      });
    throw cause;
  }
}

function parseStored({ onEvent }: QuestionContext, cluster: string, text: string): LeaseRecord | undefined {
  const record = parseRecord(text);
  if (record === undefined) onEvent({ kind: "unreadable", cluster });
  return record;
}

export interface Moment {
  /** On `clock`. */
  readonly nowMs: number;
  readonly clock: Pick<LeaseClock, "name" | "sinceMs" | "spreadMs">;
  readonly longestTtlMs: number;
  /** Date of the question, in milliseconds since 1970. */
  readonly dateMs: number;
  /** The witness's wall clock, in milliseconds since 1970. */
  readonly wallMs: number;
}

export type Decision =
  | { readonly kind: "answer"; readonly record: LeaseRecord; readonly answer: Answer }
  /** The node has already sent a question with this date or a later one. `afterMs`: the date of its latest question. */
  | { readonly kind: "replay"; readonly afterMs: number }
  /** More than `MAX_HOLDERS` nodes of the cluster have sent questions. */
  | { readonly kind: "crowded" };

/** Decides a question. `stored`: the stored lease, or undefined if there is none or it is invalid. */
export function decide(stored: LeaseRecord | undefined, question: Question, moment: Moment): Decision {
  const { holder } = question;
  const known = trustedRecord(stored, question, moment);
  const lastMs = known.askedAtMs[holder];
  if (lastMs !== undefined && moment.dateMs <= lastMs) return { kind: "replay", afterMs: lastMs };
  // Older dates are not needed to detect replays, because questions with such dates are refused anyway.
  const recent = Object.entries(known.askedAtMs).filter(
    ([name, atMs]) => name !== holder && atMs >= moment.wallMs - QUESTION_WINDOW_MS,
  );
  if (recent.length >= MAX_HOLDERS) return { kind: "crowded" };
  const askedAtMs = Object.fromEntries([...recent, [holder, moment.dateMs]]);
  const { record, answer } = decideAnswer(known, question, moment);
  return { kind: "answer", record: { ...record, askedAtMs }, answer };
}

type RecordAndAnswer = { readonly record: LeaseRecord; readonly answer: Answer };

function decideAnswer(record: LeaseRecord, question: Question, moment: Moment): RecordAndAnswer {
  const { nowMs, clock, longestTtlMs } = moment;
  const { holder, epoch } = record;
  // Other instances of the witness may have a clock that is behind by `spreadMs`.
  const runsForMs = record.untilMs + clock.spreadMs - nowMs;
  const isHeld = holder !== "" && runsForMs > 0;
  const readyInMs = Math.max(0, record.readyAtMs - nowMs);
  if (question.op === "hello")
    return { record, answer: { result: "known", epoch, readyInMs, longestTtlMs, ...(isHeld && { holder }) } };
  if (question.op === "release") {
    const isHolder = holder === question.holder && epoch === question.epoch;
    const released = isHolder ? { ...record, holder: "", untilMs: 0, ttlMs: 0 } : record;
    return { record: released, answer: { result: "released", epoch } };
  }
  if (readyInMs > 0) {
    // Before the data was lost, at most one node had the lease, and this node proves by the epoch that it is the one.
    if (holder !== "" || question.holds !== epoch)
      return { record, answer: { result: "not-yet", epoch, forMs: readyInMs } };
    const remembered = { ...record, holder: question.holder, readyAtMs: 0 };
    return grant(remembered, question.holder, Math.min(question.ttlMs, longestTtlMs), nowMs);
  }
  if (isHeld && holder !== question.holder)
    return { record, answer: { result: "held", holder, epoch, forMs: Math.max(0, record.untilMs - nowMs) } };
  return grant(record, question.holder, Math.min(question.ttlMs, longestTtlMs), nowMs);
}

function grant(record: LeaseRecord, holder: string, ttlMs: number, nowMs: number): RecordAndAnswer {
  const isRenewal = record.holder === holder;
  const epoch = isRenewal ? record.epoch : record.epoch + 1;
  // A renewal does not shorten the earlier lease.
  const untilMs = isRenewal ? Math.max(record.untilMs, nowMs + ttlMs) : nowMs + ttlMs;
  const longestMs = isRenewal ? Math.max(record.ttlMs, ttlMs) : ttlMs;
  return {
    record: { ...record, holder, epoch, untilMs, ttlMs: longestMs },
    answer: { result: "granted", epoch, ttlMs },
  };
}

/**
 * Returns the stored record, or a new one if data was lost. That is the case if there is no record, or if the node has seen a higher epoch. A lease
 * may have been lost too, so nothing is granted for the length of the longest lease, except to the node that has it.
 */
function trustedRecord(
  stored: LeaseRecord | undefined,
  { epoch }: Question,
  { nowMs, clock, longestTtlMs }: Moment,
): LeaseRecord {
  if (stored === undefined || epoch > stored.epoch) {
    const readyAtMs = nowMs + longestTtlMs + clock.spreadMs;
    const askedAtMs = stored?.askedAtMs ?? {};
    return { epoch, holder: "", untilMs: 0, ttlMs: 0, readyAtMs, clock: clock.name, askedAtMs };
  }
  // Once `readyAtMs` has passed, it is set to 0, because a later process could not compare it with its own clock.
  if (stored.clock === clock.name) return nowMs < stored.readyAtMs ? stored : { ...stored, readyAtMs: 0 };
  // The record contains times of an earlier process, whose clock is unknown. The lease runs its full length again.
  const sinceMs = clock.sinceMs ?? nowMs;
  const untilMs = stored.holder === "" ? 0 : sinceMs + stored.ttlMs;
  const readyAtMs = stored.readyAtMs === 0 ? 0 : sinceMs + longestTtlMs;
  return { ...stored, untilMs, readyAtMs, clock: clock.name };
}

/** The stored lease of a cluster. */
export interface LeaseRecord {
  /** Increases with each change of the holder. */
  readonly epoch: number;
  /** The node that has the lease, or "". */
  readonly holder: string;
  /** End of the lease on `clock`, or 0. */
  readonly untilMs: number;
  /** Length of the longest lease that this holder was granted. */
  readonly ttlMs: number;
  /** Nothing is granted before this time on `clock`, because an earlier lease may still be valid. */
  readonly readyAtMs: number;
  /** Name of the `LeaseClock` to which the times belong. */
  readonly clock: string;
  /** By node: the date of its latest question, in milliseconds since 1970. A question with the same or an earlier date is a replay. */
  readonly askedAtMs: Readonly<Record<string, number>>;
}

export function recordText(record: LeaseRecord): string {
  return JSON.stringify({ v: 1, ...record });
}

/** Undefined for text that no witness of this version has written. */
export function parseRecord(text: string): LeaseRecord | undefined {
  try {
    const value = JSON.parse(text) as LeaseRecord & { readonly v: unknown };
    const { epoch, holder, untilMs, ttlMs, readyAtMs, clock, askedAtMs } = value;
    const numbers = [epoch, untilMs, ttlMs, readyAtMs, ...Object.values(askedAtMs)];
    if (value.v !== 1 || !numbers.every(Number.isFinite) || !Number.isSafeInteger(epoch)) return undefined;
    if (typeof holder !== "string" || typeof clock !== "string") return undefined;
    if (typeof askedAtMs !== "object" || Array.isArray(askedAtMs)) return undefined;
    return { epoch, holder, untilMs, ttlMs, readyAtMs, clock, askedAtMs };
  } catch {
    return undefined;
  }
}

/** A lease as it is stored. */
export interface StoredLease {
  readonly text: string;
  /** Changes with each write. */
  readonly version: string;
}

/**
 * Stores one text for each cluster. Both methods may reject, and must reject when `signal` aborts. It does not matter whether a write that rejected
 * was carried out.
 */
export interface TextStore {
  /** Returns the latest text, never an outdated copy. Undefined if there is none. */
  read(cluster: string, signal: AbortSignal): Promise<StoredLease | undefined>;
  /**
   * Writes the text if the latest version is still `over` (undefined: there is no text), atomically. Returns true when the text is stored
   * permanently, and false if the version has changed.
   */
  write(cluster: string, text: string, over: string | undefined, signal: AbortSignal): Promise<boolean>;
}

/** Stores the lease of each cluster. */
export interface LeaseStore extends TextStore {
  /** The clock by which leases end: `processClock()` if only one process writes, otherwise `wallClock`. */
  readonly clock: LeaseClock;
  /** A second text for each cluster, of up to 301 kB. Absent: the witness grants leases, but does not vote on the cluster state. */
  readonly registers?: TextStore;
}

class TextsInMemory implements TextStore {
  readonly #texts = new Map<string, string>();
  readonly #maxClusters: number;

  constructor(maxClusters: number) {
    this.#maxClusters = maxClusters;
  }

  async read(cluster: string): Promise<StoredLease | undefined> {
    const text = this.#texts.get(cluster);
    return text === undefined ? undefined : { text, version: text };
  }

  async write(cluster: string, text: string, over: string | undefined): Promise<boolean> {
    if (this.#texts.get(cluster) !== over) return false;
    if (over === undefined && this.#texts.size >= this.#maxClusters)
      throw new RangeError(`this witness keeps at most ${this.#maxClusters} clusters in memory`);
    this.#texts.set(cluster, text);
    return true;
  }

  clear(): void {
    this.#texts.clear();
  }
}

/** For tests, and for a witness that may lose its data: after a restart, it grants nothing for the length of the longest lease. */
export class LeasesInMemory extends TextsInMemory implements LeaseStore {
  readonly clock: LeaseClock;
  readonly #registers = new TextsInMemory(MAX_REGISTERS_IN_MEMORY);
  readonly registers: TextStore = this.#registers;

  constructor(clock: LeaseClock = processClock()) {
    super(MAX_CLUSTERS_IN_MEMORY);
    this.clock = clock;
  }

  /** Loses all data. */
  override clear(): void {
    super.clear();
    this.#registers.clear();
  }
}

/** The clock by which leases end. It is always a clock of the witness, never of a node. */
export interface LeaseClock {
  /** Only times of clocks with the same name can be compared. */
  readonly name: string;
  /** All leases with times of another clock were granted before this time. Undefined: they may be newer. */
  readonly sinceMs?: number;
  nowMs(): number;
  /** Maximum difference between the clocks of two instances of the witness. Another node gets a lease only this long after its end. */
  readonly spreadMs: number;
}

/** For functions of which several instances share a store. Uses the wall clocks of their machines, which the provider must synchronise. */
export const wallClock: LeaseClock = { name: "wall", nowMs: () => Date.now(), spreadMs: CLOCK_SPREAD_MS };

/** For a witness that is a single process. Setting the wall clock does not affect it. After a restart, each lease runs its full length again. */
export function processClock(): LeaseClock {
  const nowMs = (): number => performance.now();
  return { name: `process ${crypto.randomUUID()}`, sinceMs: nowMs(), nowMs, spreadMs: 0 };
}
