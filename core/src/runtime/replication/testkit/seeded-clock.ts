// A virtual clock for asynchronous code, and the random numbers of one life.
import { SeededRandom } from "../../../engine/index.js";
import { VirtualClock } from "../../../host/virtual-clock.js";
import { pause } from "../../../ports/index.js";

const settled = (): Promise<void> => new Promise((resolve) => void setImmediate(resolve));

const NEVER = new AbortController().signal;

export class SeededClock extends VirtualClock {
  private readonly numbers: SeededRandom;

  constructor(seed: number) {
    super({ epochMs: 0 });
    this.numbers = new SeededRandom(Math.imul(seed ^ 0x9e3779b9, 0x85ebca6b));
  }

  override wallMs(): number {
    return Math.round(super.wallMs());
  }

  after(delayMs: number, wake: () => void): void {
    this.wakeAt(this.nowMs() + delayMs, wake);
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
    for (const untilMs = this.nowMs() + forMs; ;) {
      await settled();
      if (isDone()) return true;
      if (this.fireNext(untilMs)) continue;
      this.advance(untilMs - this.nowMs());
      return false;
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
