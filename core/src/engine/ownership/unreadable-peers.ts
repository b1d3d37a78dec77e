// Peers whose frames arrive and cannot be opened, because of another key or another `security`. Such a peer looks dead and is not: it runs, and takes
// this node for dead in the same way. So this node takes no group that it may run.
//
// Nothing in such a frame is authenticated, and another machine may have the peer's address. So the wait ends where something else keeps two nodes from
// serving, which is a quorum that only one side can have, or a fence; and an operator can end it.
import { eventEffect } from "../../events/index.js";
import type { NodeView, PolicyInit, PolicyInput, PolicyOutput } from "../../ports/index.js";
import { isLive, peersIn } from "../nodes.js";

interface Refusal {
  readonly reason: string;
  readonly isCertain: boolean;
  /** When the peer counts as silent, unless another frame arrives. */
  readonly untilMs: number;
  readonly isReported: boolean;
  /** An operator has said that the peer runs nothing. */
  readonly isOverruled: boolean;
}

export class UnreadablePeers {
  private readonly refusals = new Map<string, Refusal>();

  constructor(
    private readonly init: Pick<PolicyInit, "deadMs" | "fencing"> & {
      readonly emit: (output: PolicyOutput) => void;
    },
  ) {}

  /** Called first in each full step. */
  step(input: PolicyInput, nodes: readonly NodeView[], nowMs: number): void {
    const { refusals } = this;
    for (const [node, { untilMs }] of refusals) if (nowMs >= untilMs) refusals.delete(node);
    if (input.kind === "node.changed" && input.to !== "dead") refusals.delete(input.node);
    if (input.kind === "peer.unreadable" && peersIn(nodes).some(({ name }) => name === input.node)) {
      const { node, reason, isCertain } = input;
      const untilMs = nowMs + (this.init.deadMs ?? 0);
      const before = refusals.get(node) ?? { isReported: false, isOverruled: false };
      refusals.set(node, { ...before, reason, isCertain, untilMs });
    }
    for (const [node, refusal] of refusals) {
      if (overrules(input, node)) refusals.set(node, { ...refusal, isOverruled: true });
      else if (!refusal.isReported && !nodes.some((one) => one.name === node && isLive(one))) {
        refusals.set(node, { ...refusal, isReported: true });
        this.init.emit(eventEffect("node.unreadable", { node, reason: refusal.reason }));
      }
    }
  }

  /** By peer that may run groups for all that this node knows: why its frames are refused. A peer that has certainly sent them is not fenced either. */
  awaited(): ReadonlyMap<string, string> {
    const counts = ({ isCertain, isOverruled }: Refusal): boolean =>
      !isOverruled && (isCertain || !this.init.fencing);
    return new Map([...this.refusals].flatMap(([node, one]) => (counts(one) ? [[node, one.reason]] : [])));
  }

  isEmpty(): boolean {
    return this.refusals.size === 0;
  }

  deadline(): number {
    return Math.min(Infinity, ...[...this.refusals.values()].map(({ untilMs }) => untilMs));
  }
}

function overrules(input: PolicyInput, node: string): boolean {
  if (input.kind !== "operator.requested") return false;
  const { request } = input;
  return request.kind === "takeover" || (request.kind === "fence-confirm" && request.node === node);
}
