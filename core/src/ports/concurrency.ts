// Mutual exclusion, a limit on concurrency, and a bounded wait for asynchronous work.
import type { Clock } from "./host-services.js";

/** Runs work one at a time, in the order of the calls. Each `key` has a queue of its own. A failure does not affect later work. */
export class Mutex {
  readonly #tails = new Map<string, Promise<unknown>>();

  run<Value>(work: () => Promise<Value>, key = ""): Promise<Value> {
    const result = (this.#tails.get(key) ?? Promise.resolve()).then(work);
    const forget = (): boolean => this.#tails.get(key) === tail && this.#tails.delete(key);
    const tail: Promise<unknown> = result.then(forget, forget);
    this.#tails.set(key, tail);
    return result;
  }

  /** Resolves when the work that was queued so far has ended. */
  async idle(): Promise<void> {
    await Promise.all(this.#tails.values());
  }
}

/** A counting semaphore: at most `permits` calls run at the same time, and the others wait in order. */
export class Semaphore {
  readonly #waiting: (() => void)[] = [];
  #free: number;

  constructor(permits: number) {
    this.#free = permits;
  }

  async run<Value>(work: () => Promise<Value>): Promise<Value> {
    if (this.#free > 0) this.#free -= 1;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      return await work();
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#free += 1;
      else next();
    }
  }

  /** Runs `work` for each item. The results are in the order of the items. */
  map<Item, Value>(items: readonly Item[], work: (item: Item) => Promise<Value>): Promise<Value[]> {
    return Promise.all(items.map((item) => this.run(() => work(item))));
  }
}

/**
 * Settles as `work` does, or resolves to undefined after `limitMs` or when `signal` aborts. The work itself is not cancelled. Without a `clock`, the
 * limit is a timer of the platform, which keeps the process alive.
 */
export async function waitFor<Value>(
  work: Promise<Value>,
  { limitMs, clock, signal }: { limitMs?: number; clock?: Clock; signal?: AbortSignal | undefined },
): Promise<Value | undefined> {
  let end = (): void => undefined;
  const ended = new Promise<undefined>((resolve) => (end = () => resolve(undefined)));
  const timer = limitMs !== undefined && clock === undefined ? setTimeout(end, limitMs) : undefined;
  const cancel = limitMs === undefined ? undefined : clock?.wakeAt(clock.nowMs() + limitMs, end);
  signal?.addEventListener("abort", end);
  if (signal?.aborted === true) end();
  try {
    return await Promise.race([ended, work]);
  } finally {
    if (timer !== undefined) clearTimeout(timer);
    cancel?.();
    signal?.removeEventListener("abort", end);
  }
}
