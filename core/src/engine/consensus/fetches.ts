// When to request something that peers have announced. It usually arrives by itself; otherwise they are asked in turn.
import { RECORD_LIMITS } from "../limits.js";

export class Fetches {
  dueMs = Infinity;
  private asked = 0;

  /** The source to ask now, if any. */
  next<Source>(sources: readonly Source[], nowMs: number): Source | undefined {
    if (sources.length === 0) this.dueMs = Infinity;
    else if (this.dueMs === Infinity) this.dueMs = nowMs + RECORD_LIMITS.onItsWayMs;
    if (nowMs < this.dueMs) return undefined;
    this.dueMs = nowMs + RECORD_LIMITS.retryMs;
    this.asked += 1;
    return sources[this.asked % sources.length];
  }
}
