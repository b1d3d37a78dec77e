// Says what a cluster with this number of nodes survives, and what it cannot promise.
import { type ClusterModel, namesOfMembers } from "@systole/core";
import { majoritySettings } from "./majority.js";

const THIRD_VOTE = "a third node prevents that, and so does a witness (`systole witness add`)";

export function hasQuorum({ providers }: ClusterModel): boolean {
  return (providers.quorums ?? []).length > 0;
}

/** Whether the quorum is one such as a witness or etcd, which grants to only one side of a partition. */
function isOutsideVote(quorum: string): boolean {
  return !/^(majority|ping|mqtt:.*)$/.test(quorum);
}

/** Whether the cluster has two members, and nothing that decides between them. */
export function lacksThirdVote(model: ClusterModel): boolean {
  const { twoNodes, tieBreaker } = majoritySettings(model.plugins);
  const decider = twoNodes ?? tieBreaker;
  const asked = typeof decider === "object" && "quorum" in decider ? [decider.quorum] : [];
  return (
    namesOfMembers(model).length === 2 && ![...(model.providers.quorums ?? []), ...asked].some(isOutsideVote)
  );
}

const NO_FAILOVER =
  "switch over, but do not fail over automatically; add a witness (`systole witness add`) or a third node";

/** For a cluster with a replicated service, which is never promoted in doubt. `hasConsensus`: as the status says now. */
export function failoverSentence(model: ClusterModel, hasConsensus: boolean): string {
  const { nodes, providers } = model;
  const isFenced = (providers.fenceDevices ?? []).length > 0;
  if (nodes.length === 1)
    return `With one node nothing can take over.${isFenced || hasConsensus ? "" : ` Two nodes ${NO_FAILOVER}.`}`;
  // Consensus begins a moment after the third node has joined.
  const failsOver =
    hasConsensus || (namesOfMembers(model).length === 2 ? isFenced : providers.quorums?.includes("majority"));
  if (failsOver === true)
    return `If the primary fails, a replica takes over automatically. ${quorumSentence(model)}`;
  return nodes.length === 2
    ? `Two nodes ${NO_FAILOVER}.`
    : `Without a majority as their quorum, the ${nodes.length} nodes switch over, but do not fail over automatically; docs/explanation/quorum.md shows how to add one.`;
}

export function quorumSentence(model: ClusterModel): string {
  const { nodes, arbiter, providers, plugins } = model;
  const { quorums = [], fenceDevices = [] } = providers;
  const { twoNodes, tieBreaker, weights = {} } = majoritySettings(plugins);
  const count = namesOfMembers(model).length;
  const hasDevice = typeof tieBreaker === "object" && !Array.isArray(tieBreaker);
  const isDecided = quorums.some(isOutsideVote);
  const hasVotes = quorums.includes("majority");
  if (nodes.length === 1) {
    const two =
      twoNodes === undefined ? "" : ` Two nodes may both serve during a network partition; ${THIRD_VOTE}.`;
    return `With one node nothing can take over.${two}`;
  }
  const risk = fenceDevices.length > 0 ? "each tries to fence the other" : "both may serve";
  if (count === 2 && !isDecided && (twoNodes !== undefined || !hasVotes))
    return `With two nodes either can fail, but ${risk} during a network partition; ${THIRD_VOTE}.`;
  if (!hasVotes && !isDecided)
    return `The ${count} nodes have no quorum, so several may serve during a network partition; docs/explanation/quorum.md shows how to add one.`;
  if (!hasVotes) return `The quorum ${quorums.join(" and ")} decides which of the ${count} nodes may serve.`;
  if (count === 2 && !hasDevice)
    return `Two nodes have no majority, so the failure of one can stop the other; ${THIRD_VOTE}.`;
  const weighted = nodes
    .filter((name) => (weights[name] ?? 1) !== 1)
    .map((name) => `${name} has ${weights[name]}`);
  if (weighted.length > 0)
    return `Only a side with most of the votes serves; by \`weights\` ${weighted.join(", ")}.`;
  const spare = Math.floor((hasDevice ? count : count - 1) / 2);
  const members = arbiter === undefined ? `${count} nodes` : `${nodes.length} nodes and an arbiter`;
  return `With ${members} any ${spare === 1 ? "one" : spare} can fail, and only one side of a partition serves.`;
}
