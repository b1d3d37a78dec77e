// Sums up the reports of all copies for operators.
import type { ReplicationView, ReplicaView } from "../../ports/index.js";
import { canAgreeWithoutOne, whyNoElection } from "./agreement.js";
import { whyUncovered } from "./election.js";
import type { Facts, Report } from "./facts.js";
import { covers, isSameBallot, latestOf, type SyncSet } from "./sync-set.js";

type Known = Pick<Facts, "self" | "peers" | "hasConsensus" | "hasFencing" | "recorded">;
type Reports = ReadonlyMap<string, Report | undefined>;

export function replicationView(resource: string, known: Known, own: Report | undefined): ReplicationView {
  const reports: Reports = new Map([
    [known.self, own],
    ...known.peers.map(({ name, report }) => [name, report] as const),
  ]);
  const { ballot, syncSet } = latestOf(
    [known.recorded, ...reports.values()].filter((one) => one !== undefined),
  );
  const leader = reports.get(ballot.leader);
  const primary = leader?.state === "primary" && isSameBallot(leader.ballot, ballot) ? leader : undefined;
  const copies = [...reports].map(([node, report]) => copyView(node, report, primary));
  const view = {
    resource,
    term: syncSet?.term ?? 0,
    hasAutomaticFailover: canAgreeWithoutOne(known),
    copies: copies.toSorted((one, other) => (one.node < other.node ? -1 : 1)),
  };
  if (syncSet === undefined)
    return { ...view, isFailoverSafe: false, why: own?.why ?? "no copy has been chosen as the first" };
  const available = [...reports].flatMap(([node, report]) => (report?.isAvailable === true ? node : []));
  if (primary === undefined) {
    const why =
      whyUncovered(available, syncSet) ??
      whyNoElection(known) ??
      leader?.why ??
      "no copy has been promoted yet";
    return { ...view, isFailoverSafe: false, why, mayLose: mayLose(syncSet, available, known) };
  }
  const why = whyUnsafe(syncSet, available, copies, known);
  return {
    ...view,
    primary: ballot.leader,
    isFailoverSafe: why === undefined,
    ...(why !== undefined && { why }),
  };
}

function copyView(node: string, report: Report | undefined, primary: Report | undefined): ReplicaView {
  const { state = "unknown", mayLead = false, why, progress, position, obstacle, restartFor } = report ?? {};
  const details = Object.entries({
    why,
    progress,
    position,
    lagBytes: primary?.followers?.[node],
    obstacle,
    restartFor,
  });
  const isSynchronous = primary?.confirmers?.nodes.includes(node) === true;
  return {
    node,
    state,
    isSynchronous,
    isCurrent: report?.data === "current",
    mayLead,
    ...Object.fromEntries(details.filter(([, value]) => value !== undefined)),
  };
}

function whyUnsafe(
  syncSet: SyncSet,
  available: readonly string[],
  copies: readonly ReplicaView[],
  known: Known,
): string | undefined {
  const others = available.filter((node) => node !== syncSet.leader);
  if (!copies.some(({ isSynchronous }) => isSynchronous))
    return `no standby confirms the writes of ${syncSet.leader}`;
  if (!canAgreeWithoutOne(known))
    return "without a third vote or fencing, a standby takes over only in a planned move";
  if (!covers(others, syncSet)) return "the standbys are being put in force";
  return copies.some(({ node, mayLead }) => mayLead && others.includes(node))
    ? undefined
    : "every standby is far behind";
}

function mayLose(syncSet: SyncSet, available: readonly string[], known: Known): string {
  const { leader, nodes, count, wallMs } = syncSet;
  const since = `${new Date(wallMs).toISOString().slice(0, 19).replace("T", " ")} UTC`;
  const silent = known.peers.filter(({ report }) => report === undefined).map(({ name }) => name);
  if (covers(available, syncSet) && whyNoElection(known) !== undefined)
    return `all that ${silent.join(" or ")} has acknowledged since it was last heard`;
  if (covers(available, syncSet)) return "the writes that another copy has and this one lacks";
  if (!canAgreeWithoutOne(known))
    return `all that ${leader} has acknowledged while this copy did not follow it`;
  return count === 0
    ? `all that ${leader} has acknowledged since ${since}, when it went on without a standby`
    : `the last writes of ${leader}, which it may have sent only to ${nodes.filter((node) => !available.includes(node)).join(" or ")}`;
}
