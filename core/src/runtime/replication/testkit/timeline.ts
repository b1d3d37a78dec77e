// A virtual clock for asynchronous code, and the random numbers of one life.
import { SeededRandom } from "../../../engine/index.js";
import { type Clock, pause } from "../../../ports/index.js";

const settled = (): Promise<void> => new Promise((resolve) => void setImmediate(resolve));

const NEVER = new AbortController().signal;

export class Timeline implements Clock {
  private atMs = 0;
  /** The next one last. */
  private readonly timers: { readonly atMs: number; readonly wake: () => void }[] = [];
  private readonly numbers: SeededRandom;

  constructor(seed: number) {
    this.numbers = new SeededRandom(Math.imul(seed ^ 0x9e3779b9, 0x85ebca6b));
  }

  nowMs(): number {
    return this.atMs;
  }

  wallMs(): number {
    return Math.round(this.atMs);
  }

  wakeAt(atMs: number, wake: () => void): () => void {
    const timer = { atMs, wake };
    this.timers.splice(this.timers.findLastIndex((one) => one.atMs > atMs) + 1, 0, timer);
    return () => {
      const index = this.timers.indexOf(timer);
      if (index >= 0) this.timers.splice(index, 1);
    };
  }

  after(delayMs: number, wake: () => void): void {
    this.wakeAt(this.atMs + delayMs, wake);
  }

  every(pauseMs: number, work: () => void): void {
    this.after(pauseMs, () => (work(), this.every(pauseMs, work)));
  }

  /** Rejects when the signal aborts. */
  async sleep(forMs: number, signal: AbortSignal = NEVER): Promise<void> {
    await (signal === NEVER
      ? new Promise<void>((wake) => this.after(forMs, wake))
      : pause(this, forMs, signal));
    signal.throwIfAborted();
  }

  /** Resolves to true as soon as the condition holds, or to false after `forMs`. */
  async run(forMs: number, isDone: () => boolean = () => false): Promise<boolean> {
    for (const untilMs = this.atMs + forMs; ;) {
      await settled();
      if (isDone()) return true;
      const next = (this.timers.at(-1)?.atMs ?? Infinity) > untilMs ? undefined : this.timers.pop();
      this.atMs = Math.max(this.atMs, next?.atMs ?? untilMs);
      if (next === undefined) return false;
      next.wake();
    }
  }

  between(low: number, high: number): number {
    return low + this.numbers.next() * (high - low);
  }

  chance(share: number): boolean {
    return this.numbers.next() < share;
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[Math.floor(this.between(0, items.length))] as Item;
  }
}
