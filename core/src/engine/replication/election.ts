// How a copy becomes the primary.
//
// 1. It opens a ballot, which gives it the latest committed sync set.
// 2. It waits until sealed copies cover that set. The former primary can then acknowledge nothing more.
// 3. It fetches what the best of them has. All are prefixes of one log, so their positions can be compared.
// 4. It gives the others a moment to catch up, and proposes a sync set with those that have. primary.ts goes on from there.
import type { Confirmers } from "../../ports/index.js";
import { canAgreeWithoutOne, openStep, prepareStep, proposed } from "./agreement.js";
import { namesOfCopy } from "./copy-names.js";
import { namesOf, stayingPeers, whyNotElectable, whyUndecided } from "./electable.js";
import {
  dataOf,
  drainStep,
  type Facts,
  followStep,
  type HeardPeer,
  heardPeers,
  isEstablished,
  type Memory,
  nameOf,
  REPLICATION_LIMITS,
  type ReplicaStep,
  type Report,
  save,
  sourceOf,
  wait,
} from "./facts.js";
import { ROLLED_BACK, hasLostLog, isRolledBack } from "./rollback.js";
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
const ONLY_COPY = { ...NO_CONFIRMERS, isOnlyCopy: true };

/** For a running standby whose data is current. */
export function electionStep(facts: Facts, syncSet: SyncSet, memory: Memory): ReplicaStep {
  const { self, note, copy } = facts;
  const obstacle = whyNotElectable(facts, syncSet);
  if (!hasOpenBallot(facts)) return obstacle === undefined ? openStep(facts) : wait("waiting", obstacle);
  if (whyUndecided(facts, syncSet) !== undefined) return wait("waiting", obstacle);
  const before = prepareStep(facts) ?? (isSealed(facts, memory) ? undefined : drainStep(facts, memory));
  if (before !== undefined) return before;
  if (isRolledBack(facts)) return wait("waiting", `it ${ROLLED_BACK}`);
  const sealed = heardPeers(facts).filter(
    ({ report }) =>
      (report.isSealed || report.sealedAt !== undefined) &&
      report.data === "current" &&
      !hasLostLog(report.name, report.sealedAt ?? report.position, facts) &&
      isSameBallot(report.ballot, note.ballot) &&
      isSameBallot(report.syncSet, syncSet),
  );
  if (!covers([...namesOfCopy(self, note.copyId), ...namesOf(sealed)], syncSet))
    return wait("promoting", obstacle ?? "the other replicas are being sealed");
  const { position = 0 } = copy;
  const [best] = sealed.toSorted((one, other) => positionOf(other) - positionOf(one));
  if (best !== undefined && positionOf(best) > position) return fetchStep(facts, best, memory);
  const level = sealed.filter(
    ({ report }) => report.isSealed && report.position === position && !report.isLeaving,
  );
  return (
    drainStep(facts, memory) ?? gatherStep(facts, level, memory) ?? proposal(facts, syncSet, level, memory)
  );
}

function fetchStep(facts: Facts, from: HeardPeer, memory: Memory): ReplicaStep {
  const [{ position = 0 }, { nowMs }] = [facts.copy, facts];
  if (fetchingForMs(facts, memory) === undefined) memory.fetching = { position, sinceMs: nowMs };
  return (
    followStep(sourceOf(from, facts), memory) ??
    wait("promoting", `it fetches the rest of the WAL from ${from.name}`)
  );
}

export function isFetchStuck(facts: Facts, memory: Memory): boolean {
  return (fetchingForMs(facts, memory) ?? 0) >= REPLICATION_LIMITS.fetchMs.stuck;
}

function fetchingForMs({ copy, nowMs }: Facts, { fetching }: Memory): number | undefined {
  if (fetching === undefined || fetching.position !== copy.position) return undefined;
  return nowMs - fetching.sinceMs < REPLICATION_LIMITS.fetchMs.retry ? nowMs - fetching.sinceMs : undefined;
}

function gatherStep(facts: Facts, level: readonly HeardPeer[], memory: Memory): ReplicaStep | undefined {
  const expected = stayingPeers(facts);
  const { count } = confirmersAmong(expected.map(nameOf), facts.peers.length + 1);
  memory.completeSinceMs ??= facts.nowMs;
  const isLate = facts.nowMs - memory.completeSinceMs >= REPLICATION_LIMITS.gatherMs;
  return level.length >= count || isLate ? undefined : wait("promoting", "the standbys catch up");
}

function proposal(facts: Facts, before: SyncSet, level: readonly HeardPeer[], memory: Memory): ReplicaStep {
  const { note, copy, peers, nowMs } = facts;
  const names = level.map(nameOf);
  for (const { name } of level) memory.streamedAtMs.set(name, nowMs);
  const history = [...before.history, { ...note.ballot, start: copy.position ?? 0 }];
  const confirmers = canAgreeWithoutOne(facts) ? confirmersAmong(names, peers.length + 1) : NO_CONFIRMERS;
  // After a removal the other copies wait for an operator.
  const isOnlyCopy = before.isOnlyCopy === true || note.wasRemoved === true || undefined;
  return establish(
    facts,
    note.ballot,
    { ...confirmers, isOnlyCopy },
    history.slice(-REPLICATION_LIMITS.history),
  );
}

function establish(
  facts: Facts,
  ballot: Ballot,
  confirmers: Confirmers & Pick<SyncSet, "isOnlyCopy">,
  history: SyncSet["history"],
  isCommitted?: boolean,
): ReplicaStep {
  const { identity = "", copyId } = facts.copy;
  return save(facts, {
    ...proposed(facts, { ...ballot, ...confirmers, revision: 0, identity, history }),
    ballot,
    isCommitted,
    copyId,
    lineage: ballot,
    follows: undefined,
    replacing: undefined,
    forks: undefined,
    // A founding or a forced promotion gives up all earlier sync sets.
    ...(history.length === 1 && { lastCommitted: undefined }),
  });
}

/** Whether the other copies have all writes, and are enough for a primary with its synchronous standbys. */
export function canElectWithoutSelf(facts: Facts, syncSet: SyncSet): boolean {
  const others = stayingPeers(facts);
  const { count } = confirmersAmong(others.map(nameOf), facts.peers.length + 1);
  return covers(namesOf(others), syncSet) && others.length > count;
}

/** The resource was removed and added again, and none of these copies continues the database of the ledger. */
export function foundsAnew(copies: readonly Pick<Report, "wasRemoved" | "data">[]): boolean {
  return copies.some(({ wasRemoved }) => wasRemoved) && copies.every(({ data }) => data !== "current");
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
    establish(facts, note.ballot, ONLY_COPY, [{ ...note.ballot, start: 0 }])
  );
}

/** Declares that this copy has everything. The history begins anew, so all others are copied, and keep what they had. */
export function forcedStep(facts: Facts, memory: Memory): ReplicaStep {
  const ballot = { term: facts.note.ballot.term + FORCED_TERMS, leader: facts.self };
  return foundStep(facts, memory) ?? establish(facts, ballot, ONLY_COPY, [{ ...ballot, start: 0 }], true);
}

function foundStep({ copy }: Facts, memory: Memory): ReplicaStep | undefined {
  if (copy.server !== "stopped") return { kind: "stop", urgent: false };
  return memory.isFounded ? undefined : { kind: "found", isForced: memory.order === "promote" };
}

export function hasOpenBallot({ self, note }: Facts): boolean {
  return note.ballot.leader === self && !isEstablished(note);
}

export function isSealed({ note }: Facts, memory: Memory): boolean {
  return isSameBallot(memory.sealedFor, note.ballot);
}

function positionOf({ report }: HeardPeer): number {
  return report.sealedAt ?? report.position ?? 0;
}
