// Questions about the nodes, as membership shows them.
import type { NodeView } from "../ports/index.js";

/** In the goodbye of a node: the peers that may go on without a quorum. See ownership/giving-way.ts. */
export const GIVES_WAY_FIELD = "systole-gives-way";

export function isLive({ state }: Pick<NodeView, "state">): boolean {
  return state === "up" || state === "active";
}

/** The node is known to live only from what others say of it. */
export function isRelayed(node: NodeView): boolean {
  return isLive(node) && node.links.length > 0 && node.links.every(({ state }) => state === "dead");
}

/** The node has left the cluster in order, so it runs nothing. */
export function hasLeft({ state, reason }: Pick<NodeView, "state" | "reason">): boolean {
  return state === "dead" && reason === "stopped";
}

/** The other members, an arbiter included. `nodes` begins with this node. */
export function peersIn(nodes: readonly NodeView[]): readonly NodeView[] {
  return nodes.slice(1).filter(({ kind }) => kind !== "ping");
}
