// Keeps the sync set true while standbys come and go: it never states more than the server enforces.
//
// 1. If the standbys that should confirm do not imply the sync set, a weaker one is committed first.
// 2. They are put in force, and get all that was acknowledged before.
// 3. The sync set says so.
import type { Confirmers } from "../../ports/index.js";
import { canAgreeWithoutOne, commitStep } from "./agreement.js";
import {
  drainStep,
  type Facts,
  type Memory,
  type Peer,
  REPLICATION_LIMITS,
  type ReplicaStep,
  save,
  wait,
} from "./facts.js";
import {
  confirmersAmong,
  implies,
  isSameBallot,
  isSameConfirmers,
  NO_CONFIRMERS,
  type SyncSet,
  weakerThan,
} from "./sync-set.js";

/** For the leader of an established ballot, whose server is running. */
export function primaryStep(facts: Facts, syncSet: SyncSet, memory: Memory): ReplicaStep {
  const { copy, peers, wallMs } = facts;
  const committing = commitStep(facts);
  if (committing !== undefined) return committing;
  const names = peers.filter((peer) => shouldConfirm(peer, facts, memory)).map(({ name }) => name);
  const wanted = confirmersAmong(names, peers.length + 1);
  const propose = (confirmers: Confirmers): ReplicaStep =>
    save(facts, {
      syncSet: { ...syncSet, ...confirmers, revision: syncSet.revision + 1, wallMs },
      isCommitted: undefined,
    });
  if (copy.isPrimary !== true) {
    const { nodes, count } = syncSet;
    return drainStep(facts, memory) ?? { kind: "lead", confirmers: count > 0 ? { nodes, count } : wanted };
  }
  if (!implies(wanted, syncSet)) return propose(weakerThan(wanted, syncSet));
  if (!isSameConfirmers(memory.confirmed, wanted) || !isSameConfirmers(copy.confirmers, wanted))
    return { kind: "confirm", confirmers: wanted };
  // Where no standby takes over by itself, stating nothing lets the primary go on without asking anybody.
  const stated = canAgreeWithoutOne(facts) ? wanted : NO_CONFIRMERS;
  return isSameConfirmers(syncSet, stated) ? wait("primary") : propose(stated);
}

/** Notes which standbys stream. One that is in force stays so while it does, whatever its daemon has said so far. */
export function noteFollowers({ copy, note, peers, nowMs }: Facts, memory: Memory): void {
  for (const { name, report } of peers) {
    const isInForce = copy.confirmers?.nodes.includes(name) === true;
    const isKnown = report?.data === "current" && isSameBallot(report.syncSet, note.ballot);
    const streams = copy.followers?.[name] !== undefined && (isInForce || isKnown);
    if (streams || (isInForce && !memory.streamedAtMs.has(name))) memory.streamedAtMs.set(name, nowMs);
  }
}

function shouldConfirm({ name, isAlive, report }: Peer, { nowMs }: Facts, memory: Memory): boolean {
  const isOut =
    report !== undefined && (report.isLeaving || report.data === "incomplete" || report.state === "failed");
  const silentMs = nowMs - (memory.streamedAtMs.get(name) ?? -Infinity);
  return isAlive && !isOut && silentMs < REPLICATION_LIMITS.reconnectMs;
}
