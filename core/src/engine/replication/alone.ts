// Whether a primary without a standby acknowledges writes, and what it does otherwise.
import type { Confirmers } from "../../ports/index.js";
import { confirmerOn } from "./copy-names.js";
import { type Facts, heardPeers } from "./facts.js";
import { implies, type SyncSet } from "./sync-set.js";

/** In force while commits wait for a standby that is yet to come. A sync set never states this. */
export const NOBODY: Confirmers = { nodes: [], count: 1 };

/** `commitsAlone`: the operator's choice. A database that has not had a standby yet is no less safe alone than it was before. */
export function mayCommitAlone(
  members: number,
  commitsAlone: boolean | undefined,
  { isOnlyCopy = false }: SyncSet,
): boolean {
  return members === 1 || isOnlyCopy || (commitsAlone ?? members === 2);
}

/**
 * Whether the primary can go on waiting for the standbys that it has lost. The sync set then stays as it is, so they can still take over. But the
 * data of one that it counts on cannot be replaced.
 */
export function canAwaitStandbys(facts: Facts, syncSet: SyncSet): boolean {
  const { confirmers } = facts.copy;
  if (confirmers === undefined || confirmers.nodes.length === 0 || !implies(confirmers, syncSet))
    return false;
  return heardPeers(facts).every(
    ({ name, report }) => report.data !== "incomplete" || confirmerOn(name, syncSet) === undefined,
  );
}
