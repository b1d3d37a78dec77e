// The lease under which a node may run groups and feed its watchdog. It lasts for `leaseMs` from the latest of these:
//
//   all peers have heard this node                             no peer begins to wait before that
//   a side with the quorum has heard it (`byQuorum`)           another side shares a node with this one, or gets the quorum later
//   it has begun to read its empty mailbox (`byMailbox`)       a message is written later
//
// With both `byQuorum` and `byMailbox` it needs the last two together. Invariant: no node counts this one as fenced before the lease has ended and
// twice its watchdog's timeout has passed.
//
// A disk may stall for a while, as when multipath changes the path. So a node whose lease has ended only for want of its mailbox keeps its groups until
// the mailbox has been unread for the watchdog's timeout. It neither feeds nor starts anything meanwhile, so the invariant holds.
import type { NodeView, WatchdogRules } from "../../ports/index.js";
import { hasLeft, peersIn } from "../nodes.js";
import type { Receipts } from "./receipts.js";

/** A grant of the quorum that is valid now. */
export interface Grant {
  /** The peers on whose behalf it was asked, besides this node. */
  readonly side: readonly string[];
  readonly untilMs: number;
  /** It is a lease of a witness, so the next side that is granted need not share a node with this one. */
  readonly isLease: boolean;
}

export interface LeaseInit {
  readonly rules: WatchdogRules;
  readonly leaseMs: number;
  readonly deadMs: number;
  readonly receipts: Receipts;
}

const NEVER = Number.NEGATIVE_INFINITY;

export class Lease {
  untilMs = NEVER;
  /** For how long there was no lease before the present one. Undefined: that was dealt with, see `takeGap`. */
  private gapMs: number | undefined;
  private activeSinceMs = Infinity;
  /** Until when running groups stay although the mailbox is not read. */
  private patientUntilMs = NEVER;
  private quorumUntilMs = NEVER;
  private mailboxUntilMs = NEVER;
  /** Undefined: there is none now. */
  grant: Grant | undefined;
  /** Since when each grant was renewed before it ended. */
  private grantedSinceMs = NEVER;
  private grantedUntilMs = NEVER;
  /** When each peer was last on the side of a grant. */
  private readonly onSideAtMs = new Map<string, number>();
  /** The last peers that have confirmed this node, and with which every side that can be granted shares a node. */
  private majority: readonly string[] = [];

  constructor(private readonly init: LeaseInit) {}

  get needsQuorum(): boolean {
    return this.init.rules.byQuorum;
  }

  isHeld(nowMs: number): boolean {
    return nowMs < this.untilMs;
  }

  /** A node that has just become active has some time to get its first lease. It starts nothing meanwhile. */
  hasLapsed(nowMs: number): boolean {
    return nowMs >= (this.untilMs === NEVER ? this.activeSinceMs + this.init.leaseMs : this.lapsesAtMs());
  }

  /** When running groups must stop. */
  lapsesAtMs(): number {
    return Math.max(this.untilMs, this.patientUntilMs);
  }

  /** The nodes as isolation must see them: one that was added and has not been reachable yet confirms nothing, so the quorum is needed. */
  counted(nodes: readonly NodeView[]): readonly NodeView[] {
    const isNew = ({ kind, state }: NodeView): boolean => kind === "normal" && state === "init";
    if (!this.needsQuorum || nodes[0]?.state !== "active" || !nodes.some(isNew)) return nodes;
    return nodes.map((node) => (isNew(node) ? { ...node, state: "dead" } : node));
  }

  /** `gaveWay`: peers that have promised to start nothing before this node has heard them again. */
  renew(
    nodes: readonly NodeView[],
    gaveWay: ReadonlyMap<string, unknown>,
    grant: Grant | undefined,
    nowMs: number,
  ): void {
    const { rules, leaseMs, receipts } = this.init;
    if (nodes[0]?.state === "active") this.activeSinceMs = Math.min(this.activeSinceMs, nowMs);
    const peers = peersIn(nodes).flatMap((one) => (hasLeft(one) && gaveWay.has(one.name) ? [] : one.name));
    const byAllMs = receipts.confirmedBy(peers, nowMs) + leaseMs;
    this.granted(grant, nowMs);
    const byQuorumMs = rules.byQuorum ? this.quorumUntilMs : Infinity;
    const byFencesMs = Math.min(byQuorumMs, rules.byMailbox ? this.mailboxUntilMs : Infinity);
    if (grant?.isLease === false && this.quorumUntilMs > nowMs) this.majority = grant.side;
    else if (byAllMs > Math.max(nowMs, this.untilMs)) this.majority = peers;
    const untilMs = Math.max(this.untilMs, byAllMs, byFencesMs);
    if (nowMs >= this.lapsesAtMs() && untilMs > nowMs)
      this.gapMs = Math.max(this.gapMs ?? 0, nowMs - this.untilMs);
    this.untilMs = untilMs;
    if (rules.byMailbox && nowMs < this.lapsesAtMs())
      this.patientUntilMs = Math.min(byQuorumMs, this.mailboxUntilMs - leaseMs + rules.timeoutMs);
  }

  private granted(grant: Grant | undefined, nowMs: number): void {
    const { leaseMs, deadMs, receipts } = this.init;
    this.grant = grant;
    if (grant === undefined) return;
    if (nowMs >= this.grantedUntilMs) this.grantedSinceMs = nowMs;
    // A witness gets its lease back when all nodes have been heard for deadtime.
    this.grantedUntilMs = Math.min(grant.untilMs, nowMs + deadMs);
    const untilMs = Math.min(this.grantedUntilMs, receipts.confirmedBy(grant.side, nowMs) + leaseMs);
    this.quorumUntilMs = Math.max(this.quorumUntilMs, untilMs);
    for (const peer of grant.side) this.onSideAtMs.set(peer, nowMs);
  }

  /** A read that began at `atMs` has found the mailbox empty. */
  mailboxRead(atMs: number): void {
    this.mailboxUntilMs = Math.max(this.mailboxUntilMs, atMs + this.init.leaseMs);
  }

  /** Since when the quorum was granted to no peer outside the present side. */
  exclusiveSinceMs(side: readonly string[]): number {
    const others = [...this.onSideAtMs].flatMap(([peer, atMs]) => (side.includes(peer) ? [] : atMs));
    return Math.max(this.grantedSinceMs, ...others);
  }

  /**
   * Until when the watchdog may still be fed for a stop, when peers have cost this node the quorum by leaving. Their next daemons do not know this
   * node's timeout, and wait `extraMs` longer.
   */
  graceUntilMs(nodes: readonly NodeView[], extraMs: number): number {
    const { rules, leaseMs, receipts } = this.init;
    if (rules.byMailbox || this.majority.length === 0) return NEVER;
    const left = nodes.filter(hasLeft).map(({ name }) => name);
    const ends = this.majority.map((peer) => {
      return receipts.confirmedBy([peer], Infinity) + leaseMs + (left.includes(peer) ? extraMs : 0);
    });
    return Math.min(...ends);
  }

  /** This node was suspended, and its clock may not show for how long. */
  revoke(awayMs: number): void {
    this.untilMs -= awayMs;
    this.patientUntilMs -= awayMs;
    this.quorumUntilMs -= awayMs;
    this.mailboxUntilMs -= awayMs;
    this.grantedUntilMs = NEVER;
  }

  /** The lease was got anew. Meanwhile other nodes may have served, so nothing that was known of the silent ones counts. */
  hasGap(): boolean {
    return this.gapMs !== undefined;
  }

  takeGap(): number | undefined {
    const { gapMs } = this;
    this.gapMs = undefined;
    return gapMs;
  }
}
