// The changes that this node has requested. They go to the writer one at a time, so that they take effect in order, and each gets one of three answers.
//
//   state      meaning                                     answer when its time is up
//   waiting    it has not left this node                   not done
//   sent       a writer may have it                        unknown
//   recorded   this node's record contains it              unknown; done as soon as it is durable
import type { RecordChange, RecordStamp } from "../../ports/index.js";
import type { Position } from "../consensus/rules.js";
import { PLACEMENT_LIMITS, RECORD_LIMITS } from "../limits.js";
import type { Answer } from "../operator-requests.js";

export interface Outcome extends Answer {
  /** A version of the record that contains the change. */
  readonly stamp?: RecordStamp;
}

export interface Recorded {
  readonly stamp: RecordStamp;
  readonly changed: boolean;
  /** Of the commit. Absent: it was written without consensus. */
  readonly position?: Position | undefined;
}

export interface OwnChange {
  readonly number: number;
  readonly change: RecordChange;
  readonly atMs: number;
  /** The writers that were given it, the latest last. */
  writers: readonly string[];
  sendAtMs: number;
  recorded?: Recorded | undefined;
}

const HOW_TO_FIND_OUT =
  "it may still take effect, and `systole record` on a node with a quorum shows whether it has";

export class OwnChanges {
  open: readonly OwnChange[] = [];
  private readonly outcomes = new Map<number, Outcome>();
  private last = 0;
  private noWriterSinceMs = Infinity;

  constructor(private readonly init: { readonly timeoutMs: number }) {}

  add(change: RecordChange, nowMs: number): number {
    const number = (this.last += 1);
    this.open = [...this.open, { number, change, atMs: nowMs, writers: [], sendAtMs: 0 }];
    if (this.open.length > PLACEMENT_LIMITS.recordChanges)
      this.refuse(number, "too many changes are waiting; try again when they are done");
    return number;
  }

  /** Returns each outcome once. */
  take(number: number): Outcome | undefined {
    const outcome = this.outcomes.get(number);
    this.outcomes.delete(number);
    return outcome;
  }

  find(number: number | undefined): OwnChange | undefined {
    return this.open.find((one) => one.number === number);
  }

  /** The change whose turn it is. */
  next(): OwnChange | undefined {
    return this.open.find(({ recorded }) => recorded === undefined);
  }

  /** The change that must be sent to `writer` now, if any. It counts as sent. */
  toSend(writer: string, nowMs: number): OwnChange | undefined {
    const next = this.next();
    if (next === undefined || (next.writers.at(-1) === writer && nowMs < next.sendAtMs)) return undefined;
    next.writers = [...next.writers.filter((one) => one !== writer), writer];
    next.sendAtMs = nowMs + RECORD_LIMITS.retryMs;
    return next;
  }

  /** The change will never take effect. */
  refuse(number: number, reason: string): void {
    this.answer(number, { ok: false, reason });
  }

  giveUp(number: number, why: string): void {
    if (this.find(number)?.writers.length === 0) this.refuse(number, `nothing was changed: ${why}`);
    else this.answer(number, { ok: false, reason: `${why}; ${HOW_TO_FIND_OUT}`, mayStillHappen: true });
  }

  /** Answers the changes that are durable or late. `lacksWriter`: they are given up early. */
  conclude(
    isDurable: (recorded: Recorded) => boolean,
    lacksWriter: boolean,
    why: () => string,
    nowMs: number,
  ): void {
    this.noWriterSinceMs = lacksWriter ? Math.min(this.noWriterSinceMs, nowMs) : Infinity;
    for (const one of this.open) {
      const { number, recorded } = one;
      if (recorded !== undefined && isDurable(recorded)) {
        const { stamp, changed } = recorded;
        this.answer(number, { ok: true, reason: `recorded in version ${stamp.version}`, stamp, changed });
      } else if (nowMs >= this.endOf(one)) this.giveUp(number, why());
    }
  }

  /** `nowMs`: the time of the last step, which has sent what it could. */
  deadline(nowMs: number): number {
    const { sendAtMs = 0 } = this.next() ?? {};
    return Math.min(sendAtMs > nowMs ? sendAtMs : Infinity, ...this.open.map((one) => this.endOf(one)));
  }

  private endOf({ atMs }: OwnChange): number {
    return Math.min(
      atMs + this.init.timeoutMs,
      Math.max(atMs, this.noWriterSinceMs) + RECORD_LIMITS.noWriterMs,
    );
  }

  private answer(number: number, outcome: Outcome): void {
    if (this.find(number) === undefined) return;
    this.open = this.open.filter((one) => one.number !== number);
    this.outcomes.set(number, outcome);
    // Outcomes that are never fetched must not accumulate.
    for (const old of this.outcomes.keys()) {
      if (this.outcomes.size <= PLACEMENT_LIMITS.recordChanges) break;
      this.outcomes.delete(old);
    }
  }
}
