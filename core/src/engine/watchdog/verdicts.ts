// Decides when a silent peer runs nothing any more, because its lease has ended and its watchdog has had its time.
import type { FenceCaseView, NodeView, WatchdogRules } from "../../ports/index.js";
import { isLive, peersIn } from "../nodes.js";
import type { Lease } from "./lease.js";
import type { Receipts } from "./receipts.js";

export interface VerdictsInit {
  readonly rules: WatchdogRules;
  readonly leaseMs: number;
  readonly receipts: Receipts;
  readonly lease: Lease;
}

/** `leftMs`: the node counts as fenced after this time, if nothing changes. `obstacle`: why no time would be enough. */
export type Countdown = { readonly leftMs: number; readonly waitMs: number } | { readonly obstacle: string };

export class Verdicts {
  constructor(private readonly init: VerdictsInit) {}

  /** How long the node must have been silent. */
  waitMsOf(node: string): number {
    return this.init.receipts.waitMsOf(node);
  }

  /** Why the node would not count as fenced, however long it were silent. */
  whyNever(node: string): string | undefined {
    const heard = this.init.receipts.of(node);
    const counts = this.init.rules.byQuorum && (heard === undefined || heard.note?.byQuorum === true);
    return counts ? undefined : `${node} does not fence by watchdog`;
  }

  /** There must be one period, as long as the wait, in which this side had the quorum and none of its nodes has heard the node. */
  byQuorum(node: string, nowMs: number): Countdown {
    const { receipts, lease } = this.init;
    const obstacle = this.whyNever(node);
    if (obstacle !== undefined) return { obstacle };
    const { grant } = lease;
    if (grant?.side.includes(node) === true || (grant === undefined && this.isRecent(node, nowMs)))
      return { obstacle: `${node} is still reachable` };
    if (grant === undefined || !lease.isHeld(nowMs)) return { obstacle: "this side has no quorum" };
    let sinceMs = Math.max(lease.exclusiveSinceMs(grant.side), receipts.silentSinceMs(node, nowMs));
    let waitMs = this.waitMsOf(node);
    for (const peer of grant.side) {
      const { note, atMs = nowMs } = receipts.of(peer) ?? {};
      const receipt = note?.peers.get(node);
      if (receipt === undefined) return { obstacle: `${peer} does not report when it has heard ${node}` };
      sinceMs = Math.max(sinceMs, atMs - receipt.silentMs);
      waitMs = Math.max(waitMs, receipt.waitMs);
    }
    const untilMs = Math.max(sinceMs, receipts.confirmedBy(grant.side, nowMs));
    return { leftMs: sinceMs + waitMs - untilMs, waitMs };
  }

  progress(node: string, nowMs: number): Pick<FenceCaseView, "phase" | "waitsFor" | "nextInMs"> {
    const countdown = this.byQuorum(node, nowMs);
    const nextInMs = "obstacle" in countdown ? 0 : Math.max(0, Math.round(countdown.leftMs));
    const when =
      "obstacle" in countdown ? `, but ${countdown.obstacle}` : ` for ${Math.ceil(nextInMs / 1000)} s more`;
    return { phase: "under-way", waitsFor: `this node waits for its watchdog${when}`, nextInMs };
  }

  /** Why a message that has been in the node's mailbox for the wait does not prove that it is off. Undefined: it does. */
  doubtOfMessage(node: string, nowMs: number): string | undefined {
    const { receipts } = this.init;
    const heard = receipts.of(node);
    if (heard !== undefined && heard.note?.byMailbox !== true) return `${node} does not read its mailbox`;
    const silentMs = nowMs - receipts.silentSinceMs(node, nowMs);
    return silentMs < this.waitMsOf(node) ? `${node} was heard after the message was written` : undefined;
  }

  /** The nodes that this daemon has never heard, and that all its living peers have just reported as off. */
  offElsewhere(nodes: readonly NodeView[], nowMs: number): readonly string[] {
    const { receipts, leaseMs } = this.init;
    const peers = peersIn(nodes);
    const living = peers.filter(isLive).map(({ name }) => name);
    if (living.length === 0 || receipts.confirmedBy(living, nowMs) + leaseMs <= nowMs) return [];
    const isOff = (node: string): boolean =>
      living.every((peer) => receipts.of(peer)?.note?.peers.get(node)?.verdict === "off");
    return peers.flatMap(({ name }) => (receipts.of(name) === undefined && isOff(name) ? name : []));
  }

  private isRecent(node: string, nowMs: number): boolean {
    const { receipts, leaseMs } = this.init;
    return nowMs < (receipts.of(node)?.atMs ?? Number.NEGATIVE_INFINITY) + leaseMs / 2;
  }
}
