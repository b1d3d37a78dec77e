// A clock that a test advances, so that code with timers can be tested exactly and without waiting.
import type { Clock } from "../ports/index.js";

interface Timer {
  readonly atMs: number;
  /** Decides between timers with the same time. */
  readonly order: number;
  readonly wake: () => void;
}

/** A `Clock` that stands still until a test advances it. Timers with the same time fire in the order in which they were set. */
export class VirtualClock implements Clock {
  readonly #timers = new Set<Timer>();
  readonly #epochMs: number;
  #nowMs: number;
  #order = 0;
  #wallStepMs = 0;

  /** `epochMs`: wall time at monotonic time 0, in milliseconds since 1970. */
  constructor(options: { readonly nowMs?: number; readonly epochMs?: number } = {}) {
    this.#nowMs = options.nowMs ?? 0;
    this.#epochMs = options.epochMs ?? 1_700_000_000_000;
  }

  nowMs(): number {
    return this.#nowMs;
  }

  wallMs(): number {
    return this.#epochMs + this.#nowMs + this.#wallStepMs;
  }

  wakeAt(atMs: number, wake: () => void): () => void {
    this.#order += 1;
    const timer = { atMs, wake, order: this.#order };
    this.#timers.add(timer);
    return () => void this.#timers.delete(timer);
  }

  /** Number of waiting timers. Should be 0 when everything is stopped. */
  get pending(): number {
    return this.#timers.size;
  }

  /** Monotonic time of the next timer. Undefined: no timer is set. */
  get nextAlarmMs(): number | undefined {
    return this.#next(Infinity)?.atMs;
  }

  /** Changes the wall clock only, as an operator or a time server does. */
  stepWall(byMs: number): void {
    this.#wallStepMs += byMs;
  }

  /** Advances the time and fires the timers that are due, each at its own time. */
  advance(byMs: number): void {
    const untilMs = this.#nowMs + byMs;
    for (let timer = this.#next(untilMs); timer !== undefined; timer = this.#next(untilMs)) this.#fire(timer);
    this.#nowMs = untilMs;
  }

  /** Like `advance`, but lets promises settle before the first timer and after each one. */
  async advanceAsync(byMs: number): Promise<void> {
    const untilMs = this.#nowMs + byMs;
    await settled();
    for (let timer = this.#next(untilMs); timer !== undefined; timer = this.#next(untilMs)) {
      this.#fire(timer);
      await settled();
    }
    this.#nowMs = untilMs;
  }

  /** Advances to the next timer and fires only that one. False: none is due until `untilMs`, and the time stays. */
  fireNext(untilMs = Infinity): boolean {
    const timer = this.#next(untilMs);
    if (timer !== undefined) this.#fire(timer);
    return timer !== undefined;
  }

  #fire(timer: Timer): void {
    this.#timers.delete(timer);
    this.#nowMs = Math.max(this.#nowMs, timer.atMs);
    timer.wake();
  }

  #next(untilMs: number): Timer | undefined {
    let next: Timer | undefined;
    for (const timer of this.#timers) {
      if (timer.atMs > untilMs) continue;
      if (
        next === undefined ||
        timer.atMs < next.atMs ||
        (timer.atMs === next.atMs && timer.order < next.order)
      )
        next = timer;
    }
    return next;
  }
}

/** Resolves after all promises have settled that do not wait for a timer. */
function settled(): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, 0);
  });
}
