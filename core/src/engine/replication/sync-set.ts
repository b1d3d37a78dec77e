// Ballots, and the statement of where the acknowledged writes are. Pure values and their order.
import type { Confirmers } from "../../ports/index.js";

/** An attempt of a node to become the primary. Ordered by term, then by name. */
export interface Ballot {
  readonly term: number;
  readonly leader: string;
}

export const NO_BALLOT: Ballot = { term: 0, leader: "" };

/** A ballot that has made a primary, and the position at which its log continues that of the one before it. */
interface TermStart extends Ballot {
  readonly start: number;
}

/**
 * States that every acknowledged write is on `leader`, and on `count` of the copies in `nodes`. Only that leader makes further revisions. It is true from the moment at
 * which it is proposed until a later one is committed.
 */
export interface SyncSet extends Ballot, Confirmers {
  readonly revision: number;
  /** See `CopyState.identity`. */
  readonly identity: string;
  /** The era of the cluster state in which it was proposed. Absent: without consensus. */
  readonly era?: number | undefined;
  /** The latest terms, this one last. */
  readonly history: readonly TermStart[];
  /** No standby has followed since the database was founded, added again, or promoted by force. */
  readonly isOnlyCopy?: boolean | undefined;
  /** When it was proposed, for people. */
  readonly wallMs: number;
}

/** What the cluster state holds, and what each node remembers of it. */
export interface Ledger {
  readonly ballot: Ballot;
  readonly syncSet?: SyncSet | undefined;
}

export const NO_CONFIRMERS: Confirmers = { nodes: [], count: 0 };

export function compareBallots(one: Ballot, other: Ballot): number {
  return one.term - other.term || Number(one.leader > other.leader) - Number(one.leader < other.leader);
}

export function isSameBallot(one: Ballot | undefined, other: Ballot | undefined): boolean {
  return one !== undefined && other !== undefined && compareBallots(one, other) === 0;
}

export function compareSyncSets(one: SyncSet | undefined, other: SyncSet | undefined): number {
  if (one === undefined || other === undefined)
    return Number(one !== undefined) - Number(other !== undefined);
  // A primary that cannot save may use a revision twice, once without standbys. That one is true in any case.
  const byWeakness = Number(one.count === 0) - Number(other.count === 0);
  return compareBallots(one, other) || one.revision - other.revision || byWeakness;
}

export function isSameLedger(one: Ledger, other: Ledger | undefined): boolean {
  return isSameBallot(one.ballot, other?.ballot) && compareSyncSets(one.syncSet, other?.syncSet) === 0;
}

/** The highest ballot and the latest sync set among them. */
export function latestOf(ledgers: readonly Ledger[]): Ledger {
  return {
    ballot:
      ledgers
        .map(({ ballot }) => ballot)
        .toSorted(compareBallots)
        .at(-1) ?? NO_BALLOT,
    syncSet: ledgers
      .flatMap(({ syncSet }) => syncSet ?? [])
      .toSorted(compareSyncSets)
      .at(-1),
  };
}

export function ballotOf({ term, leader }: Ballot): Ballot {
  return { term, leader };
}

/**
 * Whether these copies together have every acknowledged write. Once they are sealed, the leader of `syncSet` can acknowledge no further one, so the seals
 * do the work of a fence.
 */
export function covers(copies: readonly string[], { leader, nodes, count }: SyncSet): boolean {
  return (
    copies.includes(leader) || (count > 0 && nodes.filter((one) => !copies.includes(one)).length < count)
  );
}

/** Whether a write that `enforced` confirms is also on as many of `stated` as that says. */
export function implies(enforced: Confirmers, stated: Confirmers): boolean {
  const others = enforced.nodes.filter((node) => !stated.nodes.includes(node));
  return stated.count === 0 || enforced.count - others.length >= stated.count;
}

export function isSameConfirmers(one: Confirmers | undefined, other: Confirmers): boolean {
  return one?.count === other.count && one.nodes.toSorted().join() === other.nodes.toSorted().join();
}

/** So many confirm that a write is on a majority of `members` copies, as far as there are standbys. */
export function confirmersAmong(nodes: readonly string[], members: number): Confirmers {
  return { nodes: nodes.toSorted(), count: Math.min(nodes.length, Math.floor(members / 2)) };
}

/** What both imply. */
export function weakerThan(one: Confirmers, other: Confirmers): Confirmers {
  const count = Math.min(one.count, other.count);
  return count === 0
    ? NO_CONFIRMERS
    : { nodes: [...new Set([...one.nodes, ...other.nodes])].toSorted(), count };
}

/**
 * Up to where the log of an earlier term is part of the present one. Undefined: the history does not reach that term. `isAmbiguous`: a term began there and
 * left nothing to the next, so two primaries may have continued that log without knowing of each other.
 */
export function forkOf(
  lineage: Ballot,
  { history }: SyncSet,
): { readonly position: number; readonly isAmbiguous: boolean } | undefined {
  const index = history.findIndex((one) => isSameBallot(one, lineage));
  if (index < 0) return undefined;
  const position = Math.min(...history.slice(index + 1).map(({ start }) => start));
  return { position, isAmbiguous: history.filter(({ start }) => start === position).length > 1 };
}
