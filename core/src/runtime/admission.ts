// Limits how many operations of a node begin at the same time, the most urgent first. A node that takes over hundreds of resources must be able to
// send and receive heartbeats meanwhile.
import type { Clock } from "../ports/index.js";

/** A queue that wants to begin its next operation. */
export interface Applicant {
  /** The lowest rank begins first. */
  readonly rank: () => number;
  readonly begin: () => void;
}

export abstract class Admission {
  /** No applicant waits longer than a few turns of the event loop. */
  abstract readonly isPrompt: boolean;
  /** By rank, in the order of their applications. */
  private readonly waiting = new Map<number, Set<Applicant>>();
  private readonly ranks = new Map<Applicant, number>();

  constructor(protected readonly clock: Clock) {}

  /** `begin` is called once, now or later. An applicant that waits applies again when its rank may have changed. */
  apply(applicant: Applicant): void {
    const rank = applicant.rank();
    if (this.ranks.get(applicant) === rank) return;
    this.withdraw(applicant);
    this.ranks.set(applicant, rank);
    this.waiting.set(rank, (this.waiting.get(rank) ?? new Set()).add(applicant));
    this.admit();
  }

  /** Must be called when an operation begins. Returns a function to call when it has ended. */
  abstract begun(isMonitor?: boolean): () => void;

  protected abstract hasRoom(): boolean;

  protected admit(): void {
    while (this.waiting.size > 0 && this.hasRoom()) {
      const [first] = this.waiting.get(Math.min(...this.waiting.keys())) ?? [];
      if (first === undefined) return;
      this.withdraw(first);
      first.begin();
    }
  }

  private withdraw(applicant: Applicant): void {
    const rank = this.ranks.get(applicant);
    if (rank === undefined) return;
    this.ranks.delete(applicant);
    const equals = this.waiting.get(rank);
    equals?.delete(applicant);
    if (equals?.size === 0) this.waiting.delete(rank);
  }
}

/** Maximum number of operations that began within `LATELY_MS` and have not ended. Most take milliseconds. */
const AT_ONCE = 6;
/** An operation that takes longer than this is waiting for something, and no longer delays others. */
const LATELY_MS = 1000;

/** For services, whose agents start programs. */
export class FewAtOnce extends Admission {
  readonly isPrompt = false;
  private lately = 0;

  begun(): () => void {
    this.lately += 1;
    let counts = true;
    const forget = (): void => {
      if (!counts) return;
      counts = false;
      this.lately -= 1;
      this.admit();
    };
    const cancel = this.clock.wakeAt(this.clock.nowMs() + LATELY_MS, forget);
    return () => {
      cancel();
      forget();
    };
  }

  protected hasRoom(): boolean {
    return this.lately < AT_ONCE;
  }
}

/** Operations that begin in one turn of the event loop: one for each millisecond of `keepalive`, within these bounds. */
const SMALLEST_SLICE = 16;
const LARGEST_SLICE = 256;
/** Monitors gain nothing from a large slice, and what it allocates would outlive the collections of young objects. */
const MONITORS_PER_SLICE = 32;

/** For addresses, whose agent passes the operations of one turn to the kernel together. None waits for the end of another. */
export class InSlices extends Admission {
  readonly isPrompt = true;
  private readonly slice: number;
  private room: number;

  constructor(clock: Clock, keepaliveMs = Infinity) {
    super(clock);
    this.slice = Math.min(LARGEST_SLICE, Math.max(SMALLEST_SLICE, Math.floor(keepaliveMs)));
    this.room = this.slice;
  }

  begun(isMonitor = false): () => void {
    this.room -= isMonitor ? Math.ceil(this.slice / MONITORS_PER_SLICE) : 1;
    if (this.room <= 0)
      this.clock.wakeAt(this.clock.nowMs(), () => {
        this.room = this.slice;
        this.admit();
      });
    return () => undefined;
  }

  protected hasRoom(): boolean {
    return this.room > 0;
  }
}
