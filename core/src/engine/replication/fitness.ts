// Whether placement should be offered this copy as the primary. Safety does not depend on it.
import { whyNoElection } from "./agreement.js";
import { sealable, whyNotElectable } from "./electable.js";
import { hasOpenBallot, isFetchStuck } from "./election.js";
import {
  type Facts,
  isEstablished,
  livePrimary,
  type Memory,
  ownName,
  REPLICATION_LIMITS,
  type Report,
} from "./facts.js";
import { mayResume } from "./primary.js";
import { isRolledBack } from "./rollback.js";

/** Whether this standby, whose data is current, could be promoted soon. */
export function isFit(facts: Facts, memory: Memory): boolean {
  const { self, note, copy, wish } = facts;
  // A promotion starts a dormant server, and may restart another. That is no failure.
  if (memory.isPromoting && (copy.server === "stopped" || copy.server === "starting")) return true;
  if (note.syncSet === undefined || copy.server !== "running") return false;
  const primary = livePrimary(facts);
  if (primary !== undefined)
    return keepsUp(ownName(facts), primary.report) && !facts.cannotSave && whyNoElection(facts) === undefined;
  const isLeader = isEstablished(note) && note.ballot.leader === self;
  if (isLeader && (copy.isPrimary === true || mayResume(facts, note.syncSet, memory))) return true;
  // A candidate goes on fetching however far it is behind.
  const nearBytes = wish === "primary" && hasOpenBallot(facts) ? Infinity : REPLICATION_LIMITS.nearBytes;
  const isOutOfReach = ({ isClosed = false, mayLead, position = 0 }: Report): boolean =>
    position - (copy.position ?? 0) > (isClosed || (mayLead && isFetchStuck(facts, memory)) ? 0 : nearBytes);
  return (
    !facts.isMaintained &&
    !facts.cannotSave &&
    !isRolledBack(facts) &&
    !sealable(facts).some(({ report }) => isOutOfReach(report)) &&
    whyNotElectable(facts, note.syncSet) === undefined
  );
}

/** For placement, which promotes the copy with the highest, but none below 0. The address for reading needs 1 or more. */
export function scoreOf({ mayLead, state, isDormant, lacks, isLate }: Report): number {
  if (!mayLead) return -1;
  return state === "primary" || isDormant === true ? 2 : Number(lacks === undefined && isLate !== true);
}

export function givesWay(facts: Facts): boolean {
  const isBetter = ({ mayLead, obstacle }: Report): boolean => mayLead && obstacle === undefined;
  return facts.copy.obstacle !== undefined && sealable(facts).some(({ report }) => isBetter(report));
}

/** Whether the standby of this name could take over from the primary at once. */
function keepsUp(name: string, { followers, stuckFollowers, confirmers, joining, outage }: Report): boolean {
  if (outage !== undefined && joining?.includes(name) === true) return false;
  // A server that hangs names no followers.
  if (followers === undefined) return confirmers?.nodes.includes(name) === true;
  const isStuck = stuckFollowers?.includes(name) === true;
  return !isStuck && (followers[name] ?? Infinity) <= REPLICATION_LIMITS.nearBytes;
}
