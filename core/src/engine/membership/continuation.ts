// What a new daemon of this node needs to go on where the last one has ended. To the peers it is the same node, which was silent for a moment: it keeps
// its generation, and goes on counting its messages.
import type { FormerDaemon } from "../../ports/index.js";
import type { NodeRecord, Roster } from "./roster.js";
import type { LeftOutbox } from "./outbox.js";

/** The reason why the node is active. */
export const CONTINUED = "continued";

type Kept =
  | "name"
  | "state"
  | "reason"
  | "released"
  | "generation"
  | "dialect"
  | "deadMs"
  | "lastStatusSequence";

interface LeftNode extends Pick<NodeRecord, Kept> {
  /** Messages up to this number have arrived. A repetition of them must not count as a sign of life. */
  readonly complete: number;
  /** How long it had been silent. Absent: it was never reachable. */
  readonly silentMs?: number;
}

interface LeftMembership extends LeftOutbox {
  readonly nodes: readonly LeftNode[];
}

export function leftMembership(roster: Roster, sequence: number, nowMs: number): LeftMembership {
  return { sequence, nodes: roster.others.map((node) => leftNode(node, nowMs)) };
}

function leftNode(node: NodeRecord, nowMs: number): LeftNode {
  const { name, state, reason, released, generation, dialect, deadMs, lastStatusSequence } = node;
  const { heardAtMs } = node.view();
  return {
    name,
    state,
    reason,
    released,
    generation,
    dialect,
    deadMs,
    lastStatusSequence,
    complete: Math.max(lastStatusSequence, node.sequence.complete() ?? 0),
    ...(heardAtMs !== undefined && { silentMs: nowMs - heardAtMs }),
  };
}

/** The nodes are in the state in which the former daemon knew them. Nodes that it did not know are new. */
export function restoreNodes(roster: Roster, { state, atMs }: FormerDaemon): void {
  roster.own.state = "active";
  roster.own.reason = CONTINUED;
  for (const { name, silentMs, complete, ...left } of (state as LeftMembership).nodes) {
    const node = roster.find(name);
    if (node === undefined) continue;
    Object.assign(node, left);
    if (silentMs !== undefined) node.heardAtMs = atMs - silentMs;
    if (complete === 0) continue;
    node.sequence.accept(complete);
    for (const link of node.links.values()) link.sequence = complete;
  }
}
