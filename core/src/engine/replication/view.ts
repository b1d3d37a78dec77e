// Sums up the reports of all copies for operators.
import type { ReplicationView, ReplicaView } from "../../ports/index.js";
import { canAgreeWithoutOne } from "./agreement.js";
import { confirmerOn } from "./copy-names.js";
import { heardPeers, livePrimary, nameOf, type Peer, type Report } from "./facts.js";
import { type Copies, forecastOf, ledgerOf } from "./forecast.js";
import { foundsAnew } from "./election.js";

/** The first of the copies is this node's. `whyNoRecord`: why it cannot change the cluster state now. */
export function replicationView(resource: string, copies: Copies, whyNoRecord?: string): ReplicationView {
  const [{ peers }, ledger] = [copies, ledgerOf(copies)];
  const primary = livePrimary({ peers, note: ledger });
  const view = {
    resource,
    term: ledger.syncSet?.term ?? 0,
    hasAutomaticFailover: canAgreeWithoutOne({ ...copies, peers: peers.slice(1) }),
    copies: peers
      .map((peer) => copyView(peer, primary?.report))
      .toSorted((one, other) => (one.node < other.node ? -1 : 1)),
  };
  if (primary !== undefined) {
    const { why } = forecastOf(copies, { nodes: [primary.name], how: "lost" });
    const { outage } = primary.report;
    return { ...view, primary: primary.name, isFailoverSafe: why === undefined, ...defined({ why, outage }) };
  }
  if (ledger.syncSet === undefined || foundsAnew(heardPeers(copies).map(({ report }) => report)))
    return {
      ...view,
      isFailoverSafe: false,
      why: peers[0]?.report?.why ?? "no replica has been chosen as the first",
    };
  const silent = peers.flatMap(({ name, report }) => (report === undefined ? name : []));
  const leader = peers.find(({ name }) => name === ledger.ballot.leader)?.report;
  const now = forecastOf(copies, { nodes: [], how: "lost", whyNoRecord });
  // Without the record, this node cannot know what the silent ones have done.
  const { mayLose = "the writes that another replica has and this one lacks" } =
    whyNoRecord === undefined ? now : forecastOf(copies, { nodes: silent, how: "deleted", whyNoRecord });
  const why = now.why ?? leader?.why ?? "no replica has been promoted yet";
  return { ...view, isFailoverSafe: false, why, mayLose };
}

function copyView(peer: Peer, primary: Report | undefined): ReplicaView {
  const { name: node, report } = peer;
  const {
    state = "unknown",
    mayLead = false,
    why,
    progress,
    position,
    timeline,
    settingsNumber,
    obstacle,
    restartFor,
    latestWriteMs,
    trouble,
    lacks,
    subscribers,
    unreplicated,
  } = report ?? {};
  const name = report ? nameOf(peer) : (confirmerOn(node, primary?.confirmers) ?? node);
  const lagBytes = primary?.followers?.[name];
  return {
    node,
    state,
    isSynchronous:
      primary?.confirmers?.nodes.includes(name) === true && primary.joining?.includes(name) !== true,
    isCurrent: report?.data === "current",
    mayLead,
    ...defined({ why, progress, position, lagBytes, obstacle, restartFor, latestWriteMs }),
    ...defined({ timeline, settingsNumber, trouble, lacks, subscribers, unreplicated }),
  };
}

function defined(fields: object): object {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
}
