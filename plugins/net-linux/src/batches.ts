// Coalesces requests for single addresses into batches, so that a thousand of them cost few system calls, processes and transactions.

/** A request that waits for its result. */
export interface Job<Item, Result> {
  readonly item: Item;
  resolve(result: Result): void;
  reject(error: unknown): void;
}

/** Performs one batch at a time. A batch has the requests of one turn of the event loop, and all that came while the batch before it ran. */
export class Batches<Item, Result> {
  readonly #perform: (jobs: readonly Job<Item, Result>[]) => Promise<void>;
  readonly #gathers: boolean;
  #waiting: Job<Item, Result>[] = [];
  #running: Promise<void> | undefined;

  /**
   * `perform` settles each job. If it throws, the jobs that it has not settled are rejected. `gathers`: a batch is so expensive that it waits
   * while further requests come with each turn.
   */
  constructor(perform: (jobs: readonly Job<Item, Result>[]) => Promise<void>, gathers = false) {
    this.#gathers = gathers;
    this.#perform = perform;
  }

  /** For expensive work that is done at once for all items: `perform` resolves to a function that gives the result of each. */
  static of<Item, Result>(
    perform: (items: readonly Item[]) => Promise<(item: Item) => Result>,
  ): Batches<Item, Result> {
    return new Batches(
      async (jobs) => await settleAll(jobs, await perform(jobs.map(({ item }) => item))),
      true,
    );
  }

  ask(item: Item): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ item, resolve, reject });
      this.#running ??= this.#run();
    });
  }

  /** Resolves when no request waits. */
  async idle(): Promise<void> {
    await this.#running;
  }

  async #run(): Promise<void> {
    while (this.#waiting.length > 0) {
      await nextTurn();
      if (this.#gathers && this.#waiting.length > 1) await this.#gather();
      const jobs = this.#waiting;
      this.#waiting = [];
      await this.#perform(jobs).catch((error: unknown) => jobs.forEach((job) => job.reject(error)));
    }
    this.#running = undefined;
  }

  async #gather(): Promise<void> {
    const endMs = performance.now() + GATHER_MS;
    for (let quietTurns = 0; quietTurns < QUIET_TURNS && performance.now() < endMs;) {
      const count = this.#waiting.length;
      await nextTurn();
      quietTurns = this.#waiting.length === count ? quietTurns + 1 : 0;
    }
  }
}

/** The callers go on in the turn in which they get their results, and must not delay a status message. */
const RESULTS_PER_TURN = 64;
/** A batch stops waiting after so many turns without a request, and at the latest after this time. */
const QUIET_TURNS = 3;
const GATHER_MS = 250;

export async function settleAll<Item, Result>(
  jobs: readonly Job<Item, Result>[],
  resultOf: (item: Item) => Result,
): Promise<void> {
  for (const some of slices(jobs, RESULTS_PER_TURN)) {
    if (some[0] !== jobs[0]) await nextTurn();
    for (const job of some) settle(job, resultOf);
  }
}

export function settle<Item, Result>(job: Job<Item, Result>, resultOf: (item: Item) => Result): void {
  try {
    job.resolve(resultOf(job.item));
  } catch (error) {
    job.reject(error);
  }
}

/** Lets timers and sockets have their turn. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

export function* slices<Item>(items: readonly Item[], size: number): Generator<readonly Item[]> {
  for (let from = 0; from < items.length; from += size) yield items.slice(from, from + size);
}

/** The most addresses that a message names. */
const MAX_NAMED = 8;

/** `a b c`, or `a b c … and 992 more`. */
export function nameSome(names: readonly string[], separator = " "): string {
  const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : "";
  return names.slice(0, MAX_NAMED).join(separator) + more;
}
