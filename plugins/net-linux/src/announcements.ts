// Repeats the announcement of an address: a quick series first, then a slow one. The slow one is needed because processes that a killed node left
// running may announce the address for that machine for some more seconds. Announcements of many addresses are paced, and first
// ones go before repetitions.
import type { AnnounceOptions, Logger } from "@systole/sdk";

const QUICK_REPEAT = 5;
const QUICK_INTERVAL_MS = 200;
const SLOW_REPEAT = 10;
const SLOW_INTERVAL_MS = 1000;
const MAX_REPEAT = 100;
const MIN_INTERVAL_MS = 10;

/** Announcements per millisecond, and the most at once. */
const FIRST_PER_MS = 32;
const REPEATED_PER_MS = 2;
const BURST = 64;

interface Series {
  readonly key: string;
  readonly sendOnce: () => Promise<void>;
  readonly pausesMs: Iterator<number>;
  /** Until the first announcement was sent. */
  caller: { resolve(): void; reject(error: unknown): void } | undefined;
  timer?: NodeJS.Timeout;
}

/** The series that are due, and a token bucket that says how many of them may send now. */
class Queue {
  readonly due = new Set<Series>();
  readonly perMs: number;
  #tokens = BURST;
  #filledMs = performance.now();

  constructor(perMs: number) {
    this.perMs = perMs;
  }

  take(): readonly Series[] {
    const nowMs = performance.now();
    this.#tokens = Math.min(BURST, this.#tokens + (nowMs - this.#filledMs) * this.perMs);
    this.#filledMs = nowMs;
    const taken: Series[] = [];
    for (const series of this.due) {
      if (this.#tokens < 1) break;
      this.#tokens -= 1;
      this.due.delete(series);
      taken.push(series);
    }
    return taken;
  }
}

/** The announcements in progress: at most one series for each address. */
export class Announcements {
  readonly #running = new Map<string, Series>();
  readonly #log: Logger;
  readonly #first = new Queue(FIRST_PER_MS);
  readonly #repeated = new Queue(REPEATED_PER_MS);
  #timer: NodeJS.Timeout | undefined;
  #warnedMs = Number.NEGATIVE_INFINITY;

  constructor(log: Logger) {
    this.#log = log;
  }

  /** Resolves when the first announcement was sent or cancelled, and rejects if it fails. A later failure is logged and ends the series. */
  begin(key: string, options: AnnounceOptions | undefined, sendOnce: () => Promise<void>): Promise<void> {
    this.cancel(key);
    return new Promise((resolve, reject) => {
      const series = { key, sendOnce, pausesMs: pausesMs(options), caller: { resolve, reject } };
      this.#running.set(key, series);
      // The timer may wait for a slower queue.
      if (this.#first.due.size === 0) this.#stopTimer();
      this.#enqueue(this.#first, series);
    });
  }

  cancel(key: string): void {
    const series = this.#running.get(key);
    if (series === undefined) return;
    this.#running.delete(key);
    clearTimeout(series.timer);
    this.#repeated.due.delete(series);
    if (this.#first.due.delete(series)) series.caller?.resolve();
  }

  close(): void {
    for (const key of this.#running.keys()) this.cancel(key);
    this.#stopTimer();
  }

  #stopTimer(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  #enqueue(queue: Queue, series: Series): void {
    queue.due.add(series);
    if (this.#timer === undefined) this.#sendDue();
  }

  #sendDue(): void {
    const next = (): Queue => (this.#first.due.size > 0 ? this.#first : this.#repeated);
    this.#timer = undefined;
    for (const series of next().take()) void this.#send(series);
    const { due, perMs } = next();
    if (due.size > 0) this.#timer = setTimeout(() => this.#sendDue(), BURST / 2 / perMs);
  }

  async #send(series: Series): Promise<void> {
    const { key, caller } = series;
    const isRunning = (): boolean => this.#running.get(key) === series;
    series.caller = undefined;
    try {
      await series.sendOnce();
      caller?.resolve();
      const pause = series.pausesMs.next();
      if (isRunning() && pause.done !== true) {
        series.timer = setTimeout(() => this.#enqueue(this.#repeated, series), pause.value).unref();
        return;
      }
    } catch (error) {
      if (caller !== undefined) caller.reject(error);
      else if (isRunning()) this.#warn(key, error);
    }
    if (isRunning()) this.cancel(key);
  }

  /** Once a second, because an interface that goes down ends the series of all its addresses. */
  #warn(key: string, error: unknown): void {
    if (performance.now() - this.#warnedMs < SLOW_INTERVAL_MS) return;
    this.#warnedMs = performance.now();
    this.#log.warn("network.announce-failed", { key, error: String(error) });
  }
}

/** The pause before each announcement but the first. */
function* pausesMs({ repeat, intervalMs = QUICK_INTERVAL_MS }: AnnounceOptions = {}): Generator<number> {
  const quickMs = Math.max(intervalMs, MIN_INTERVAL_MS);
  for (let sent = 1; sent < Math.min(repeat ?? QUICK_REPEAT, MAX_REPEAT); sent += 1) yield quickMs;
  if (repeat !== undefined) return;
  for (let sent = 0; sent < SLOW_REPEAT; sent += 1) yield Math.max(SLOW_INTERVAL_MS, quickMs);
}

export function announcementKey(spec: { readonly address: string; readonly interface: string }): string {
  return `${spec.address} ${spec.interface}`;
}
