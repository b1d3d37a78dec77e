// Notices a standby that has lost a part of its log, as when its machine was rolled back to a snapshot. It no longer has all that it has confirmed, so
// it must not count in an election. Each daemon remembers how far it has seen each standby get in the present term, and tells the others.
import { type Facts, heardPeers, ownName, type Report } from "./facts.js";
import { isSameBallot, type SyncSet } from "./sync-set.js";

export const ROLLED_BACK = "has lost a part of the WAL that it had, as after a rollback to a snapshot";

/** By the name of the copy. Only names with an id count, because a rewind or copy may shorten the log, and gives a new id. */
export type Reached = Readonly<Record<string, number>>;

export class ReachedPositions {
  private positions: Record<string, number> = {};
  private term: SyncSet | undefined;

  /** `own`: the last report of this copy. */
  note({ note, peers }: Pick<Facts, "note" | "peers">, own: Report | undefined): Reached {
    if (!isSameBallot(this.term, note.syncSet)) [this.term, this.positions] = [note.syncSet, {}];
    const reports = [own ?? [], heardPeers({ peers }).map(({ report }) => report)].flat();
    for (const { name, copyId, state, syncSet, position = 0 } of reports)
      if (copyId && state === "following" && isSameBallot(syncSet, this.term))
        this.positions[name] = Math.max(this.positions[name] ?? 0, position);
    return { ...this.positions };
  }
}

/** `end`: of all the log that the copy has. */
export function hasLostLog(name: string, end: number | undefined, facts: Facts): boolean {
  const told = heardPeers(facts).flatMap(({ report }) =>
    isSameBallot(report.syncSet, facts.note.syncSet) ? [report.reached ?? {}] : [],
  );
  return [facts.reached, ...told].some((reached) => (reached[name] ?? 0) > (end ?? Infinity));
}

/** Only a standby that is drained knows where its log ends. */
export function isRolledBack(facts: Facts): boolean {
  return facts.copy.isDrained === true && hasLostLog(ownName(facts), facts.copy.position, facts);
}
