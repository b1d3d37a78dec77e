// Remembers the last failure of a copy's server or step, and delays each retry with exponential backoff.
import { REPLICATION_LIMITS, type ReplicaStep } from "./facts.js";

const { retryMs, lingerMs, forgetMs } = REPLICATION_LIMITS;

export class Failures {
  private last:
    | { readonly kind: ReplicaStep["kind"]; readonly reason: string; readonly retryAtMs: number }
    | undefined;
  private count = 0;
  private atMs = -Infinity;

  /** The first failure is repeated at once. The end of a server is a failure of `start`. */
  note(kind: ReplicaStep["kind"], reason: string, nowMs: number): void {
    this.count = nowMs - this.atMs < forgetMs ? this.count + 1 : 1;
    this.atMs = nowMs;
    const pauseMs = this.count === 1 ? 0 : Math.min(retryMs.least * 2 ** (this.count - 2), retryMs.most);
    this.last = { kind, reason, retryAtMs: nowMs + pauseMs };
  }

  succeeded(kind: ReplicaStep["kind"]): void {
    if (this.last?.kind === kind) this.last = undefined;
  }

  isHeld(kind: ReplicaStep["kind"], nowMs: number): boolean {
    return this.last?.kind === kind && nowMs < this.last.retryAtMs;
  }

  /** Why the copy counts as failed. One failure alone does not make it so. */
  reason(nowMs: number): string | undefined {
    const { last } = this;
    return last !== undefined && this.count > 1 && nowMs < last.retryAtMs + lingerMs
      ? last.reason
      : undefined;
  }
}
