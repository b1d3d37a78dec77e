// Keeps the sync set true while standbys come and go: it never states more than the server enforces.
//
// 1. If the standbys that should confirm do not imply the sync set, a weaker one is committed first.
// 2. They are put in force, and get all that was acknowledged before.
// 3. The sync set says so.
//
// alone.ts says what happens when no standby is left.
import type { Confirmers } from "../../ports/index.js";
import { canAgreeWithoutOne, commitStep, proposed } from "./agreement.js";
import { NOBODY, canAwaitStandbys, mayCommitAlone } from "./alone.js";
import { confirmerOn } from "./copy-names.js";
import { isOfFormerEra, namesOf, sealable, whyUndecided } from "./electable.js";
import {
  drainStep,
  type Facts,
  type HeardPeer,
  isEstablished,
  type Memory,
  nameOf,
  type Note,
  type Peer,
  REPLICATION_LIMITS,
  type ReplicaStep,
  save,
  wait,
} from "./facts.js";
import {
  confirmersAmong,
  covers,
  implies,
  isSameBallot,
  isSameConfirmers,
  isSameLedger,
  NO_CONFIRMERS,
  type SyncSet,
  weakerThan,
} from "./sync-set.js";

const RESTART: ReplicaStep = { kind: "restart" };

/** For the leader of an established ballot, whose server is running. `isServing`: it has been the primary since its promotion. */
export function primaryStep(facts: Facts, syncSet: SyncSet, memory: Memory, isServing = false): ReplicaStep {
  const { copy } = facts;
  const committing = commitStep(facts);
  if (committing !== undefined) return committing;
  const wanted = wantedConfirmers(facts, memory);
  const mustWait = wanted.count === 0 && !mayCommitAlone(facts.peers.length + 1, facts.commitsAlone, syncSet);
  const enforced = mustWait ? NOBODY : wanted;
  if (copy.isPrimary !== true) {
    const { nodes, count } = syncSet;
    return drainStep(facts, memory) ?? { kind: "lead", confirmers: count > 0 ? { nodes, count } : enforced };
  }
  const restart = memory.order === "restart" || copy.mustRestart === true ? RESTART : undefined;
  if (mustWait && isServing && canAwaitStandbys(facts, syncSet)) return restart ?? wait("primary");
  if (!implies(wanted, syncSet))
    return unsavedStep(facts, syncSet) ?? revise(facts, syncSet, weakerThan(wanted, syncSet));
  if (!isSameConfirmers(memory.confirmed, enforced) || !isSameConfirmers(copy.confirmers, enforced))
    return { kind: "confirm", confirmers: enforced };
  if (restart !== undefined) return restart;
  // Where no standby takes over by itself, stating nothing lets the primary go on without asking anybody.
  const stated = canAgreeWithoutOne(facts) ? wanted : NO_CONFIRMERS;
  const lacksEra = isOfFormerEra(syncSet, facts) || (facts.hasConsensus && syncSet.era === undefined);
  if (syncSet.isOnlyCopy === true && wanted.count > 0)
    return revise(facts, { ...syncSet, isOnlyCopy: undefined }, stated);
  return isSameConfirmers(syncSet, stated) && !lacksEra ? wait("primary") : revise(facts, syncSet, stated);
}

export function revise(facts: Facts, syncSet: SyncSet, confirmers: Confirmers): ReplicaStep {
  return save(facts, revision(facts, syncSet, confirmers));
}

function revision(facts: Facts, syncSet: SyncSet, confirmers: Confirmers): Partial<Note> {
  return proposed(facts, { ...syncSet, ...confirmers, revision: syncSet.revision + 1 });
}

/** A primary that cannot save may forget its proposal. So it proposes the one that is always true, which states no standby. */
function unsavedStep(facts: Facts, before: SyncSet): ReplicaStep | undefined {
  const { note, recorded, hasConsensus, cannotSave } = facts;
  if (!cannotSave || !hasConsensus || !isSameLedger(note, recorded)) return undefined;
  const { syncSet } = revision(facts, before, NO_CONFIRMERS);
  return { kind: "record", ledger: { ballot: note.ballot, syncSet } };
}

/** For a primary that hangs, and so will not be sealed: states the standbys that it has so far only enforced. Undefined: there are none. */
export function handOverStep(facts: Facts, { enforced }: Memory): ReplicaStep | undefined {
  const { self, note, cannotSave } = facts;
  if (!isEstablished(note) || note.ballot.leader !== self || cannotSave || canAgreeWithoutOne(facts))
    return undefined;
  return note.syncSet.count === 0 && enforced !== undefined && enforced.nodes.length > 0
    ? revise(facts, note.syncSet, enforced)
    : undefined;
}

/** Whether a standby could be elected without this primary's copy. */
export function hasSuccessor(facts: Facts, { confirmed }: Memory): boolean {
  const [{ syncSet }, others] = [facts.note, sealable(facts)];
  if (syncSet === undefined || !others.some(({ report }) => report.mayLead)) return false;
  const isEnforced = !canAgreeWithoutOne(facts) && confirmed?.nodes.length !== 0;
  return covers(namesOf(others), isEnforced ? { ...syncSet, ...confirmed } : syncSet);
}

/** The leader of a ballot is promoted once. Only where no other replica can have been elected does it go on with the same one after a restart. */
export function mayResume(facts: Facts, syncSet: SyncSet, memory: Memory): boolean {
  const { note, copy, hasConsensus } = facts;
  if (whyUndecided(facts, syncSet) !== undefined) return false;
  if (isSameBallot(memory.sealedFor, note.ballot) && memory.completeSinceMs !== undefined) return true;
  // A standby is ahead only if this data has gone back, as to a snapshot. An election fetches the rest.
  const isAhead = ({ report }: HeardPeer): boolean =>
    isSameBallot(report.syncSet, syncSet) && (report.position ?? 0) > (copy.position ?? 0);
  if (copy.isDrained === true && sealable(facts).some(isAhead)) return false;
  return !hasConsensus && syncSet.count === 0 && note.isCommitted === true;
}

/** Notes which standbys stream. One that is in force stays so while it does, whatever its daemon has said so far. */
export function noteFollowers(facts: Facts, memory: Memory): void {
  const { copy, note, peers, nowMs } = facts;
  for (const peer of peers) {
    const [{ name: node, report }, name] = [peer, standbyOn(peer, facts)];
    const isInForce = confirmerOn(node, copy.confirmers) !== undefined;
    const isKnown = report?.data === "current" && isSameBallot(report.syncSet, note.ballot);
    const streams = copy.followers?.[name] !== undefined && (isInForce || isKnown);
    if (streams || (isInForce && !memory.streamedAtMs.has(node))) memory.streamedAtMs.set(node, nowMs);
  }
}

/** A copy that would not seal itself confirms only if no other does. */
function wantedConfirmers(facts: Facts, memory: Memory): Confirmers {
  const all = facts.peers.filter((peer) => shouldConfirm(peer, facts, memory));
  const managed = all.filter(({ isMaintained, report }) => !isMaintained && report?.cannotSave !== true);
  const names = (managed.length > 0 ? managed : all).map((peer) => standbyOn(peer, facts));
  return confirmersAmong(names, facts.peers.length + 1);
}

function standbyOn(peer: Peer, { copy }: Facts): string {
  return (peer.report ? undefined : confirmerOn(peer.name, copy.confirmers)) ?? nameOf(peer);
}

function shouldConfirm({ name, isAlive, report }: Peer, { nowMs }: Facts, memory: Memory): boolean {
  const isOut =
    report !== undefined && (report.isLeaving || report.data === "incomplete" || report.state === "failed");
  const silentMs = nowMs - (memory.streamedAtMs.get(name) ?? -Infinity);
  return isAlive && !isOut && silentMs < REPLICATION_LIMITS.reconnectMs;
}
