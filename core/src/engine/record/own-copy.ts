// This node's copy of the cluster state. Moves and bans with a time limit expire here: each node counts from the moment when it learned of them.
import type { ClusterRecord, RecordedWish, RecordStamp } from "../../ports/index.js";
import { type KeptRecord, NOTHING_KEPT, stampOf } from "./kept-record.js";
import { wishKey } from "./settings.js";

export class OwnCopy {
  kept: KeptRecord = NOTHING_KEPT;
  /** The record without expired moves and bans. */
  current: ClusterRecord = NOTHING_KEPT.record;
  private readonly endsAtMs = new Map<string, number>();

  /** Restores the record that was saved before a restart. Its time limits start with `learn`. */
  restore(kept: KeptRecord): void {
    this.kept = kept;
    this.current = kept.record;
  }

  replace(kept: KeptRecord, nowMs: number): void {
    this.kept = kept;
    this.learn(nowMs);
  }

  /** Starts the time limits of moves and bans that are new to this node. */
  learn(nowMs: number): void {
    const { kept } = this;
    const timed = new Map(
      kept.record.wishes.flatMap((wish) =>
        wish.forMs === undefined ? [] : [[this.saying(wish), nowMs + wish.forMs] as const],
      ),
    );
    for (const timedKey of this.endsAtMs.keys()) if (!timed.has(timedKey)) this.endsAtMs.delete(timedKey);
    for (const [saying, atMs] of timed) if (!this.endsAtMs.has(saying)) this.endsAtMs.set(saying, atMs);
    this.current = kept.record;
    this.tick(nowMs);
  }

  tick(nowMs: number): void {
    if (this.endsAtMs.size === 0) return;
    const wishes = this.current.wishes.filter((wish) => !this.hasEnded(wish, nowMs));
    if (wishes.length < this.current.wishes.length) this.current = { ...this.current, wishes };
  }

  stamp(): RecordStamp {
    return stampOf(this.kept.record);
  }

  /** A move or ban has expired that is still in the record. */
  isOverdue(): boolean {
    return this.current.wishes.length < this.kept.record.wishes.length;
  }

  deadline(): number {
    if (this.endsAtMs.size === 0) return Number.POSITIVE_INFINITY;
    const open = this.current.wishes.map((wish) => this.endOf(wish));
    return Math.min(Number.POSITIVE_INFINITY, ...open);
  }

  private hasEnded(wish: RecordedWish, nowMs: number): boolean {
    return this.endOf(wish) <= nowMs;
  }

  private endOf(wish: RecordedWish): number {
    if (wish.forMs === undefined) return Number.POSITIVE_INFINITY;
    return this.endsAtMs.get(this.saying(wish)) ?? Number.POSITIVE_INFINITY;
  }

  /** Contains the version, so that the time limit starts again when an operator repeats a move. */
  private saying(wish: RecordedWish): string {
    const key = wishKey(wish);
    return `${this.kept.saidIn[key] ?? 0} ${key}`;
  }
}
