// What a copy does that is not to be the primary: it finds out whether its log is part of the present one, is rewound or copied if not, seals itself
// for each new ballot, and follows.
import type { Expendable } from "../../ports/index.js";
import { confirmerOn } from "./copy-names.js";
import { isSealed } from "./election.js";
import {
  dataOf,
  drainStep,
  type Facts,
  followStep,
  heardPeers,
  isEstablished,
  livePrimary,
  type Memory,
  ownName,
  type ReplicaStep,
  save,
  sourceOf,
  wait,
} from "./facts.js";
import { ROLLED_BACK, isRolledBack } from "./rollback.js";
import { ballotOf, forkOf, isSameBallot, type SyncSet } from "./sync-set.js";

const NO_PRIMARY = "it gets its data when there is a primary";
const FOREIGN = "it has data that is not known to be a copy of the cluster's";
const FORKED = `${FOREIGN}, and may have writes that no other replica has`;
const NO_ROOM =
  "its data may have commits that the primary lacks, and cannot be kept beside a new copy; save what you need, and then add --replace-data to `systole recopy`";

/** The step for data with which no server may be started. Undefined: it may be. */
export function replaceStep(facts: Facts, syncSet: SyncSet, memory: Memory): ReplicaStep | undefined {
  const { self, note } = facts;
  const [data, primary] = [dataOf(facts), livePrimary(facts)];
  if (isCopyOrdered(memory) && primary !== undefined) {
    const known =
      data === "incomplete" ? note.expendable : data === "current" ? expendableOfCurrent(facts) : undefined;
    return replace(facts, "copy", memory.order === "discard" ? "all" : known);
  }
  if (note.replacing === undefined) {
    if (data === "current" || data === "earlier") return undefined;
    if (data === "foreign")
      return wait(
        "blocked",
        facts.copy.identity === syncSet.identity && facts.copy.isPrimary ? FORKED : FOREIGN,
      );
    return replace(facts, "copy", undefined);
  }
  if (data !== "incomplete") return save(facts, { replacing: undefined });
  if (memory.replaced === "impossible")
    return note.replacing === "rewind" ? save(facts, { replacing: "copy" }) : wait("blocked", NO_ROOM);
  if (memory.replaced !== undefined)
    return save(facts, { replacing: undefined, lineage: memory.replaced, copyId: undefined });
  if (primary === undefined) return wait("waiting", NO_PRIMARY);
  // The new data may lack the last writes that this copy has confirmed.
  if (confirmerOn(self, syncSet) !== undefined) return wait("waiting", `${primary.name} still counts on it`);
  const source = { ...sourceOf(primary, facts), port: primary.report.port };
  return { kind: note.replacing, source, ballot: ballotOf(syncSet), expendable: note.expendable };
}

export function isCopyOrdered({ order }: Memory): boolean {
  return order === "copy" || order === "discard";
}

/** Current data is a prefix of the primary's, unless something has happened that no election knows of. */
function expendableOfCurrent({ copy }: Facts): Expendable | undefined {
  return copy.hasDiverged === true ? undefined : "all";
}

function replace(
  facts: Facts,
  replacing: "rewind" | "copy",
  expendable: Expendable | undefined,
): ReplicaStep {
  if (livePrimary(facts) === undefined) return wait("waiting", NO_PRIMARY);
  const copyId = facts.copy.copyId ?? "";
  return save(facts, { replacing, expendable, copyId, lineage: undefined, follows: undefined });
}

/** For a standby whose data is of an earlier term. */
export function catchUpStep(facts: Facts, syncSet: SyncSet, memory: Memory): ReplicaStep {
  const { note, copy } = facts;
  if (note.follows !== undefined && forkOf(note.follows, syncSet) !== undefined)
    return save(facts, { lineage: note.follows, follows: undefined });
  const fork = note.lineage && forkOf(note.lineage, syncSet);
  // No election connects its log with the present one, as after a forced promotion.
  if (fork === undefined) return replace(facts, "copy", undefined);
  const draining = drainStep(facts, memory);
  if (draining !== undefined) return draining;
  if ((copy.position ?? Infinity) <= fork.position)
    return save(facts, { lineage: ballotOf(syncSet), follows: undefined });
  return replace(facts, fork.isAmbiguous ? "copy" : "rewind", "if-synchronous");
}

/** For a standby whose data is current. */
export function standbyStep(facts: Facts, memory: Memory): ReplicaStep {
  const { note, copy } = facts;
  const leader = heardPeers(facts).find(({ name }) => name === note.ballot.leader);
  const source = leader && sourceOf(leader, facts);
  if (isEstablished(note)) {
    if (source === undefined) return wait("waiting", copy.reason ?? "there is no primary");
    // An election follows, for which it must be drained.
    if (leader?.report.isStopped === true)
      return drainStep(facts, memory) ?? wait("recovering", "there is no primary");
    if (copy.cannotFollow !== undefined && livePrimary(facts) !== undefined)
      return replace(facts, "copy", expendableOfCurrent(facts));
    const streams = leader?.report.followers?.[ownName(facts)] !== undefined;
    const why =
      livePrimary(facts) === undefined ? "there is no primary" : `it catches up with ${source.node}`;
    return (
      followStep(source, memory) ?? (streams ? wait("following") : wait("recovering", copy.reason ?? why))
    );
  }
  if (!isSealed(facts, memory)) return drainStep(facts, memory) ?? wait("recovering");
  // With the candidate's log it would seem whole again.
  if (isRolledBack(facts)) return wait("waiting", `it ${ROLLED_BACK}`);
  // Attached before the promotion, it can confirm the first write at once.
  if (isSameBallot(note.follows, note.ballot) && source !== undefined)
    return followStep(source, memory) ?? wait("sealed");
  const { report } = leader ?? {};
  const isComparable =
    report?.data === "current" &&
    isSameBallot(report.ballot, note.ballot) &&
    isSameBallot(report.syncSet, note.syncSet);
  const isBehind = isComparable && report.isSealed && (copy.position ?? Infinity) <= (report.position ?? 0);
  return isBehind ? save(facts, { follows: note.ballot }) : wait("sealed");
}
