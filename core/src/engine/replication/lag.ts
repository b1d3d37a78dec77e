// Finds the standbys that lag in time. On a quiet database a few bytes may be minutes of writes.
import type { CopyState } from "../../ports/index.js";

/** @limit Databases: Time by which a standby may lag behind the primary. The address for reading leaves it. */
const LATE_MS = 10_000;

export class Lag {
  /** The standbys that lag by more than `LATE_MS`. */
  late: readonly string[] = [];
  /** The primary's positions of that time, and one before. */
  private readonly written: { readonly position: number; readonly atMs: number }[] = [];

  note({ followers, position }: CopyState, nowMs: number): void {
    const { written } = this;
    if (followers === undefined || position === undefined) written.length = 0;
    else written.push({ position, atMs: nowMs });
    const index = written.findLastIndex(({ atMs }) => nowMs - atMs >= LATE_MS);
    const dueBytes = (position ?? 0) - (written[index]?.position ?? 0);
    written.splice(0, Math.max(index, 0));
    this.late = Object.entries(followers ?? {}).flatMap(([name, lagBytes]) =>
      lagBytes > dueBytes ? name : [],
    );
  }
}
