// How a copy becomes the primary.
//
// 1. It opens a ballot, which gives it the latest committed sync set.
// 2. It waits until sealed copies cover that set. The former primary can then acknowledge nothing more.
// 3. It fetches what the best of them has. All are prefixes of one log, so their positions can be compared.
// 4. It gives the others a moment to catch up, and proposes a sync set with those that have. primary.ts goes on from there.
import type { Confirmers } from "../../ports/index.js";
import { canAgreeWithoutOne, openStep, prepareStep, whyNoElection } from "./agreement.js";
import {
  dataOf,
  drainStep,
  type Facts,
  followStep,
  type HeardPeer,
  heardPeers,
  isEstablished,
  type Memory,
  REPLICATION_LIMITS,
  type ReplicaStep,
  save,
  sourceOf,
  wait,
} from "./facts.js";
import {
  type Ballot,
  confirmersAmong,
  covers,
  isSameBallot,
  NO_CONFIRMERS,
  type SyncSet,
} from "./sync-set.js";

/** A forced promotion must also outrank the ballots that an absent node has opened unseen. */
const FORCED_TERMS = 10;

/** For a running standby whose data is current. */
export function electionStep(facts: Facts, syncSet: SyncSet, memory: Memory): ReplicaStep {
  const { self, note, copy } = facts;
  const obstacle = whyNotElectable(facts, syncSet);
  if (!hasOpenBallot(facts)) return obstacle === undefined ? openStep(facts) : wait("waiting", obstacle);
  const before = prepareStep(facts) ?? (isSealed(facts, memory) ? undefined : drainStep(facts, memory));
  if (before !== undefined) return before;
  const sealed = heardPeers(facts).filter(
    ({ report }) =>
      report.isSealed &&
      report.data === "current" &&
      isSameBallot(report.ballot, note.ballot) &&
      isSameBallot(report.syncSet, syncSet),
  );
  if (!covers([self, ...sealed.map(({ name }) => name)], syncSet))
    return wait("promoting", obstacle ?? "the other copies are being sealed");
  const { position = 0 } = copy;
  const [best] = sealed.toSorted((one, other) => positionOf(other) - positionOf(one));
  if (best !== undefined && positionOf(best) > position)
    return (
      followStep(sourceOf(best, facts), memory) ??
      wait("promoting", `it fetches the rest of the log from ${best.name}`)
    );
  const level = sealed.filter((peer) => positionOf(peer) === position && !peer.report.isLeaving);
  return (
    drainStep(facts, memory) ?? gatherStep(facts, level, memory) ?? proposal(facts, syncSet, level, memory)
  );
}

function gatherStep(facts: Facts, level: readonly HeardPeer[], memory: Memory): ReplicaStep | undefined {
  const expected = heardPeers(facts).filter(({ report }) => report.isAvailable && !report.isLeaving);
  const { count } = confirmersAmong(
    expected.map(({ name }) => name),
    facts.peers.length + 1,
  );
  memory.completeSinceMs ??= facts.nowMs;
  const isLate = facts.nowMs - memory.completeSinceMs >= REPLICATION_LIMITS.gatherMs;
  return level.length >= count || isLate ? undefined : wait("promoting", "the standbys catch up");
}

function proposal(facts: Facts, before: SyncSet, level: readonly HeardPeer[], memory: Memory): ReplicaStep {
  const { note, copy, peers, nowMs } = facts;
  const names = level.map(({ name }) => name);
  for (const name of names) memory.streamedAtMs.set(name, nowMs);
  const history = [...before.history, { ...note.ballot, start: copy.position ?? 0 }];
  const confirmers = canAgreeWithoutOne(facts) ? confirmersAmong(names, peers.length + 1) : NO_CONFIRMERS;
  return establish(facts, note.ballot, confirmers, history.slice(-REPLICATION_LIMITS.history));
}

function establish(
  facts: Facts,
  ballot: Ballot,
  confirmers: Confirmers,
  history: SyncSet["history"],
  isCommitted?: boolean,
): ReplicaStep {
  const {
    copy: { identity = "" },
    wallMs,
  } = facts;
  const syncSet = { ...ballot, ...confirmers, revision: 0, identity, history, wallMs };
  return save(facts, { ballot, syncSet, isCommitted, lineage: ballot, follows: undefined });
}

/** Why an election would not end now, as a sentence. Undefined: it would. */
export function whyNotElectable(facts: Facts, syncSet: SyncSet): string | undefined {
  const available = heardPeers(facts).filter(({ report }) => report.isAvailable);
  const own = dataOf(facts) === "current" ? [facts.self] : [];
  return whyUncovered([...own, ...available.map(({ name }) => name)], syncSet) ?? whyNoElection(facts);
}

/** Whether the other copies have all writes, and are enough for a primary with its synchronous standbys. */
export function canElectWithoutSelf(facts: Facts, syncSet: SyncSet): boolean {
  const names = heardPeers(facts).flatMap(({ name, report }) =>
    report.isAvailable && !report.isLeaving ? name : [],
  );
  return covers(names, syncSet) && names.length > confirmersAmong(names, facts.peers.length + 1).count;
}

/** Names the copies that are needed besides `available`. Undefined: none is. */
export function whyUncovered(available: readonly string[], syncSet: SyncSet): string | undefined {
  if (covers(available, syncSet)) return undefined;
  const missing = [syncSet.leader, ...syncSet.nodes.filter((node) => !available.includes(node))];
  return `only ${missing.join(" or ")} may have the latest writes`;
}

/** While no database has been chosen: the only one that was used is taken, or else that of the first node by name. */
export function foundingStep(facts: Facts, memory: Memory): ReplicaStep {
  const { self, peers, note } = facts;
  const silent = peers.filter(({ report }) => report === undefined).map(({ name }) => name);
  if (silent.length > 0)
    return wait("waiting", `${silent.join(", ")} has not said yet whether it has the data`);
  // A copy that is stopped founds nothing, but its data must not be passed over.
  const others = heardPeers(facts).filter(({ report }) => report.data === "foreign" || !report.isLeaving);
  const all = [
    { name: self, data: dataOf(facts) },
    ...others.map(({ name, report: { data } }) => ({ name, data })),
  ];
  const having = (wanted: string): readonly string[] =>
    all.flatMap(({ name, data }) => (data === wanted ? name : [])).toSorted();
  const used = having("foreign");
  if (used.length > 1) return wait("blocked", `${used.join(" and ")} have data of their own`);
  const first = used[0] ?? having("unused")[0];
  if (first !== self)
    return first === undefined
      ? wait("blocked", "no node has data")
      : wait("waiting", `${first} has the data`);
  if (!hasOpenBallot(facts)) return openStep(facts);
  return (
    prepareStep(facts) ??
    foundStep(facts, memory) ??
    establish(facts, note.ballot, NO_CONFIRMERS, [{ ...note.ballot, start: 0 }])
  );
}

/** Declares that this copy has everything. The history begins anew, so all others are copied, and keep what they had. */
export function forcedStep(facts: Facts, memory: Memory): ReplicaStep {
  const ballot = { term: facts.note.ballot.term + FORCED_TERMS, leader: facts.self };
  return foundStep(facts, memory) ?? establish(facts, ballot, NO_CONFIRMERS, [{ ...ballot, start: 0 }], true);
}

function foundStep({ copy }: Facts, memory: Memory): ReplicaStep | undefined {
  if (copy.server !== "stopped") return { kind: "stop", urgent: false };
  return memory.isFounded ? undefined : { kind: "found" };
}

export function hasOpenBallot({ self, note }: Facts): boolean {
  return note.ballot.leader === self && !isEstablished(note);
}

export function isSealed({ note }: Facts, memory: Memory): boolean {
  return isSameBallot(memory.sealedFor, note.ballot);
}

function positionOf({ report }: HeardPeer): number {
  return report.position ?? 0;
}
