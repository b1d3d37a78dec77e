// Keeps the note true to the data: which copy it is about, and what operators have done to the copies by hand.
import { forksKnown } from "./electable.js";
import { dataOf, type Facts, isEstablished, livePrimary, type ReplicaStep, save } from "./facts.js";
import { revise } from "./primary.js";
import { forkOf, NO_CONFIRMERS } from "./sync-set.js";

/** Returns the step that updates the note, or undefined if the note is up to date. `isServing`: this copy is the primary. */
export function noteStep(facts: Facts, isServing: boolean): ReplicaStep | undefined {
  const { self, note, copy } = facts;
  // Data that was just copied has no id in the note yet. A silent agent may still name the data before.
  if (note.lineage !== undefined && note.copyId === undefined && copy.copyId && copy.server !== "silent")
    return save(facts, { copyId: copy.copyId });
  // A primary that was started by hand need not wait for any standby.
  const leads = isEstablished(note) && note.ballot.leader === self;
  if (leads && copy.server === "unmanaged" && note.syncSet.count > 0 && dataOf(facts) === "current")
    return revise(facts, note.syncSet, NO_CONFIRMERS);
  // While the cluster's own primary serves, a fork is only foreign data, which is kept and holds nothing up.
  const isServed = isServing ? !facts.isMaintained : livePrimary(facts)?.isMaintained === false;
  if (isServed && isForked(facts)) return save(facts, { lineage: undefined, follows: undefined });
  if (isServed && note.wasRemoved === true) return save(facts, { wasRemoved: undefined });
  const forks = isServed ? [] : forksKnown(facts);
  return forks.join() === (note.forks ?? []).join() ? undefined : save(facts, { forks });
}

/** The data is of the cluster's database, and has been a primary without an election. */
export function isForked(facts: Facts): boolean {
  const { lineage, syncSet } = facts.note;
  if (lineage === undefined || syncSet === undefined || forkOf(lineage, syncSet) === undefined) return false;
  const { identity, isPrimary } = facts.copy;
  return identity === syncSet.identity && isPrimary === true && dataOf(facts) === "foreign";
}
