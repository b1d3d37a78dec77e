// Decides which jobs run at the same time. A job's weight is the number of cores that it uses on average. Jobs with real timers share a part of the
// machine, so that they are not late. Jobs that only compute have a low priority, and fill the rest.
import { availableParallelism } from "node:os";

/** @typedef {{ name: string, computes: boolean, excludesLabs?: boolean, seconds: number, weight: number }} Entry */

/** The share of the cores for jobs with real timers. Their load comes in bursts. */
const TIMED_SHARE = 0.75;
/** Bounds the number of labs at once, each of which needs memory and starts in a burst. */
const LEAST_WEIGHT = 0.2;

export class Pool {
  /** @type {{ entry: Entry, start: () => void }[]} */
  #waiting = [];
  /** @type {Set<Entry>} */
  running = new Set();

  constructor(cores = availableParallelism()) {
    this.cores = cores;
  }

  /**
   * Calls `work` when there is room for the entry. The longest entries go first, so that short ones are left for the end. Before them go those
   * that exclude labs, while there are still jobs that compute for the other cores.
   * @type {<Value>(entry: Entry, work: () => Promise<Value>) => Promise<Value>}
   */
  async run(entry, work) {
    await new Promise((start) => {
      this.#waiting.push({ entry, start });
      // The entries that are added together are sorted together.
      setImmediate(() => this.#admit());
    });
    try {
      return await work();
    } finally {
      this.running.delete(entry);
      this.#admit();
    }
  }

  #admit() {
    const rankOf = ({ computes, excludesLabs }) => (excludesLabs ? 0 : computes ? 2 : 1);
    const inOrder = this.#waiting.toSorted(
      ({ entry: one }, { entry: other }) => rankOf(one) - rankOf(other) || other.seconds - one.seconds,
    );
    this.#waiting = inOrder.filter(({ entry, start }) => {
      if (!this.#hasRoomFor(entry)) return true;
      this.running.add(entry);
      start();
      return false;
    });
  }

  /** @type {(entry: Entry) => boolean} */
  #hasRoomFor(entry) {
    const share = this.cores * TIMED_SHARE;
    const weightOf = ({ weight, excludesLabs }) => (excludesLabs ? share : Math.max(weight, LEAST_WEIGHT));
    const timed = [...this.running].filter(({ computes }) => !computes);
    const timedLoad = timed.reduce((sum, one) => sum + weightOf(one), 0);
    if (entry.computes) return timedLoad + (this.running.size - timed.length) < this.cores;
    return timed.length === 0 || timedLoad + weightOf(entry) <= share;
  }
}
