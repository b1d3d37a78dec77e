// Which nodes of the cluster this one hears.
import type { ClusterStatus } from "../status/status-document.js";

/** The other nodes that are active. */
export function livingPeers({ self, nodes }: ClusterStatus): readonly string[] {
  return nodes.flatMap(({ name, kind, state }) =>
    kind === "normal" && state === "active" && name !== self ? name : [],
  );
}

/** The nodes that this one can ask, itself included, by name. */
export function livingNodes(status: ClusterStatus): readonly string[] {
  const { self, nodes, policy } = status;
  const members = nodes.flatMap(({ name, kind }) => (kind === "normal" ? name : []));
  const unreached = [...unheardNodes(status, members), ...(policy.unheardBy ?? [])];
  return [...new Set([self, ...members.filter((name) => !unreached.includes(name))])].toSorted();
}

/** Returns the nodes in `names` that this node does not reach. */
export function unheardNodes({ nodes }: ClusterStatus, names: readonly string[]): readonly string[] {
  const heard = nodes.filter(({ state }) => state === "up" || state === "active").map(({ name }) => name);
  return names.filter((name) => !heard.includes(name));
}
