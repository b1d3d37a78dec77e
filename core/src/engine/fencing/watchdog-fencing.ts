// Fencing by watchdog, for the policy. A node runs groups only under a lease (lease.ts), and its watchdog resets it if it has not stopped them soon
// after the lease has ended (own-watchdog.ts). So its peers can count it as fenced by waiting (verdicts.ts). What both need to know travels in the
// heartbeats (note.ts, receipts.ts).
// `sbd watch` is not used: only one program can hold the watchdog, and without Pacemaker it resets every node when the disk is lost.
import {
  advised,
  type MailboxContent,
  type Message,
  type NodeView,
  type PolicyInit,
  type PolicyInput,
  type PolicyOutput,
  type WatchdogRules,
  type WatchdogState,
  type WatchdogView,
} from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import { hasLeft, isLive, peersIn } from "../nodes.js";
import { Lease } from "../watchdog/lease.js";
import { encodeNote, type Note, NOTE_FIELD, type Receipt } from "../watchdog/note.js";
import { OwnWatchdog } from "../watchdog/own-watchdog.js";
import type { Protection } from "../watchdog/protection.js";
import { Receipts } from "../watchdog/receipts.js";
import { Verdicts } from "../watchdog/verdicts.js";
import type { FencingCases } from "./fencing.js";

export interface WatchdogFencingInit {
  readonly self: string;
  readonly rules: WatchdogRules;
  readonly keepaliveMs: number;
  readonly deadMs: number;
  readonly cases: () => FencingCases;
  /** What `persisted` has returned in an earlier daemon. */
  readonly restored: unknown;
}

/** What runs on this node. `lost`: a resource is out of control. */
export type Load = "nothing" | "groups" | "lost";

/** What the next daemon needs. */
export interface LeftWatchdog {
  readonly leaseLeftMs: number;
  readonly state: WatchdogState | undefined;
  readonly emptyAtSequence: number;
}

/** What is saved to the disk: the wait that each peer has reported last. */
export interface PersistedWatchdog {
  readonly watchdogWaitMs: Readonly<Record<string, number>>;
}

export class WatchdogFencing {
  readonly lease: Lease;
  readonly verdicts: Verdicts;
  private readonly receipts: Receipts;
  private readonly own: OwnWatchdog;
  private readonly leaseMs: number;
  private readonly longestTimeoutMs: number;
  /** Until the resources were checked, anything may run. */
  private load: Load = "groups";
  /** The number of the last status at which, or after which, nothing ran here. */
  private emptyAtSequence = 0;
  /** Undefined: it was not read yet. */
  private mailbox: MailboxContent | undefined;
  private wasMailboxEmpty = false;
  /** The other nodes at the last full step, and those of them that were off. */
  private peers: readonly string[] = [];
  private off: readonly string[] = [];
  private savedWaits: PersistedWatchdog["watchdogWaitMs"] | undefined;
  private readonly outputs: PolicyOutput[] = [];

  /** Undefined: no fence ends in the watchdog. */
  static of(
    { self, watchdog: rules, keepaliveMs, deadMs, restored }: PolicyInit,
    cases: () => FencingCases,
  ): WatchdogFencing | undefined {
    return rules && deadMs
      ? new WatchdogFencing({ self, rules, keepaliveMs, deadMs, cases, restored })
      : undefined;
  }

  private constructor(private readonly init: WatchdogFencingInit) {
    const { rules, keepaliveMs, deadMs } = init;
    const emit = (output: PolicyOutput): void => void this.outputs.push(output);
    // A confirmation is up to two keepalives old when it arrives. With this length no lease ends before its node is dead for its peers.
    const leaseMs = (this.leaseMs = deadMs + 2 * keepaliveMs);
    const longestTimeoutMs = (this.longestTimeoutMs = Math.max(LIMITS.longestWatchdogMs, rules.timeoutMs));
    const { watchdogWaitMs } = (init.restored ?? {}) as Partial<PersistedWatchdog>;
    const receipts = (this.receipts = new Receipts(2 * leaseMs, this.waitMsFor(longestTimeoutMs), {
      ...watchdogWaitMs,
    }));
    const lease = (this.lease = new Lease({ rules, leaseMs, deadMs, receipts }));
    this.verdicts = new Verdicts({ rules, leaseMs, receipts, lease });
    const feedEveryMs = Math.min(keepaliveMs, LIMITS.feedEveryMs);
    this.own = new OwnWatchdog({ feedEveryMs, longestTimeoutMs, emit });
  }

  /** Called first in each step. */
  absorb(input: PolicyInput, nowMs: number): readonly PolicyOutput[] {
    if (input.kind === "self.judged" && input.self.awayMs >= this.init.deadMs) {
      this.lease.revoke(input.self.awayMs);
      this.receipts.forgetConfirmations();
      this.own.wasAway(input.self.awayMs, nowMs);
    }
    if (this.load !== "nothing" && this.own.isOverdue(nowMs))
      this.own.reset("reset", "the watchdog is overdue, and other nodes may run the groups of this one");
    if (input.kind === "watchdog.reported") this.own.reported(input.state);
    if (input.kind === "mailbox.read") this.mailboxRead(input.content, nowMs - input.tookMs, nowMs);
    if (input.kind === "status.heard")
      this.obey(input.from, this.receipts.hear(input.from, this.init.self, input.message, nowMs));
    return this.outputs.splice(0);
  }

  private obey(peer: string, receipt: Receipt | undefined): void {
    if (receipt === undefined) return;
    if (receipt.verdict === "reset") return this.own.reset("reset", `an operator on ${peer} asked for it`);
    // A node whose lease has really ended goes on sending while it runs nothing. This one stood still, and so did its clock and its watchdog.
    if (receipt.fencedAfter > 0 && this.load !== "nothing" && this.emptyAtSequence <= receipt.fencedAfter)
      this.own.reset("reset", `${peer} has counted this node as fenced while it stood still`);
  }

  /**
   * A message that is there from the start was meant for an earlier daemon. It stays until its sender or most nodes hear this node, which would
   * otherwise fence them in return.
   */
  private mailboxRead(content: MailboxContent, beganAtMs: number, nowMs: number): void {
    this.mailbox = content;
    this.wasMailboxEmpty ||= content.kind === "empty";
    if (content.kind === "empty") this.lease.mailboxRead(beganAtMs);
    if (content.kind !== "fence") return;
    const { action, from } = content;
    if (this.wasMailboxEmpty)
      this.own.reset(action, `${from} has written \`${action}\` into the mailbox of this node`);
    const hearing = this.peers.filter(
      (peer) => this.receipts.confirmedBy([peer], nowMs) + this.leaseMs > nowMs,
    );
    const isBack = hearing.includes(from) || 2 * (hearing.length + 1) > this.peers.length + 1;
    const isSettled = isBack || !this.peers.includes(from) || this.init.cases().isFenced(from);
    const isHarmless = this.load === "nothing" || this.lease.isHeld(nowMs);
    if (isSettled && isHarmless && !this.own.isReset) this.outputs.push({ kind: "mailbox.clear" });
  }

  /** Called in a full step after the lease was renewed. `suspect` has a node fenced, even if it was before. */
  judgePeers(nodes: readonly NodeView[], suspect: (node: NodeView) => void, nowMs: number): void {
    const cases = this.init.cases();
    const gapMs = this.lease.takeGap();
    if (gapMs !== undefined) {
      // In that time a peer with another timeout could have waited for this node.
      if (gapMs >= this.longestTimeoutMs && gapMs < Infinity) this.receipts.forgetWaits();
      // A node that an operator has just confirmed as off has had no time to wait for this one.
      cases.forgetFenced(nowMs - Math.min(gapMs, this.leaseMs));
      for (const node of peersIn(nodes)) if (node.state === "dead") suspect(node);
    }
    if (!this.lease.isHeld(nowMs)) return;
    for (const node of this.verdicts.offElsewhere(nodes, nowMs))
      if (!cases.isFenced(node))
        cases.presumeOff(node, "the other nodes report that it is off", nodes, nowMs);
    for (const node of cases.rivals()) {
      const countdown = this.verdicts.byQuorum(node, nowMs);
      if ("obstacle" in countdown || countdown.leftMs > 0) continue;
      this.receipts.noteFenced(node);
      const how = `it was silent for ${Math.round(countdown.waitMs / 1000)} s, so it has stopped its groups or its watchdog has reset it`;
      cases.presumeOff(node, how, nodes, nowMs);
    }
  }

  /** Called at the end of a full step. `isSuspect`: the node may have to be fenced. */
  decided(load: Load, nodes: readonly NodeView[], isSuspect: (node: string) => boolean): void {
    const cases = this.init.cases();
    const isOff = (node: NodeView): boolean =>
      cases.isFenced(node.name) || (hasLeft(node) && !isSuspect(node.name) && !cases.rivals().has(node.name));
    this.load = load;
    this.peers = peersIn(nodes).map(({ name }) => name);
    this.off = peersIn(nodes).flatMap((node) => (!isLive(node) && isOff(node) ? node.name : []));
  }

  /** Called last in each step. `isExempt`: a peer runs heartbeat, beside which a node never stops its groups. */
  feed(nodes: readonly NodeView[], isExempt: boolean, nowMs: number): readonly PolicyOutput[] {
    if (this.load === "nothing") this.emptyAtSequence = this.receipts.sequence;
    const mayRun = isExempt || this.lease.isHeld(nowMs) || nowMs < this.graceUntilMs(nodes);
    const lapsed =
      this.load === "nothing" || mayRun
        ? undefined
        : nowMs < this.lease.lapsesAtMs()
          ? "this node waits for the disk with its mailbox"
          : "this node may not serve, and has not stopped its groups yet";
    this.own.step(this.load === "lost" ? "this node has lost control of a resource" : lapsed, nowMs);
    return this.outputs.splice(0);
  }

  /** The fields that a status message gets when it is sent. */
  noteFor(status: Message, nodes: readonly NodeView[], nowMs: number): Readonly<Record<string, string>> {
    const { lease, receipts } = this;
    receipts.sent(status, nowMs);
    const off = lease.isHeld(nowMs) && !lease.hasGap() ? this.off : [];
    const peers = peersIn(nodes).map(({ name }) => {
      const verdict = this.init.cases().wantsReset(name) ? "reset" : off.includes(name) ? "off" : "";
      return [name, receipts.receiptFor(name, verdict, nowMs)] as const;
    });
    const usesGrace = this.graceUntilMs(nodes) > Math.max(nowMs, lease.untilMs + this.leaseMs);
    const note = { ...this.ownNote(), ...(usesGrace && { waitMs: 0 }), peers: new Map(peers) };
    return { [NOTE_FIELD]: encodeNote(note) };
  }

  /** Called at the end of a full step, which saves the result. */
  persisted(): PersistedWatchdog {
    return { watchdogWaitMs: (this.savedWaits = this.receipts.lastWaits) };
  }

  needsFullStep(): boolean {
    return this.lease.hasGap() || this.savedWaits !== this.receipts.lastWaits;
  }

  protection(nowMs: number): Protection {
    return { hasLease: this.lease.isHeld(nowMs), watchdog: this.own.state };
  }

  views(nodes: readonly NodeView[]): readonly WatchdogView[] {
    const peers = peersIn(nodes).map(({ name }): WatchdogView => {
      const [heard, waitMs] = [this.receipts.of(name), this.verdicts.waitMsOf(name)];
      if (heard?.note !== undefined) return viewOf(name, heard.note, waitMs);
      return { node: name, state: heard === undefined ? "unknown" : "unused", waitMs };
    });
    const note = this.ownNote();
    const own = viewOf(this.init.self, note, note.waitMs || this.waitMsFor(this.longestTimeoutMs));
    const { driver, provenAt } = this.own.state?.armed === true ? this.own.state : {};
    return [{ ...own, ...(driver && { driver }), ...(provenAt && { provenAt }) }, ...peers];
  }

  deadline(nowMs: number): number {
    const ends = [this.lease.untilMs, this.lease.lapsesAtMs()].filter((atMs) => atMs > nowMs);
    return Math.min(this.own.deadline(nowMs), ...ends);
  }

  left(nowMs: number): LeftWatchdog | undefined {
    const { lease, own } = this;
    if (!lease.isHeld(nowMs) || lease.hasGap() || this.load === "lost") return undefined;
    return { leaseLeftMs: lease.untilMs - nowMs, state: own.state, emptyAtSequence: this.emptyAtSequence };
  }

  /** `left`: undefined if the last daemon did not fence by watchdog, so that no peer counts on this node's yet. */
  adopt(left: LeftWatchdog | undefined, atMs: number): void {
    this.lease.untilMs = atMs + (left?.leaseLeftMs ?? this.leaseMs);
    this.emptyAtSequence = left?.emptyAtSequence ?? 0;
    if (left?.state?.armed === true) this.own.reported(left.state);
  }

  private ownNote(): Omit<Note, "peers"> {
    const { rules } = this.init;
    const { state } = this.own;
    const timeoutMs = state?.armed === true ? state.timeoutMs : 0;
    return {
      byQuorum: rules.byQuorum,
      byMailbox: rules.byMailbox,
      waitMs: state === undefined ? 0 : this.waitMsFor(timeoutMs || rules.timeoutMs),
      timeoutMs,
      reason: state?.armed === false ? state.reason : troubleOf(this.mailbox),
    };
  }

  private graceUntilMs(nodes: readonly NodeView[]): number {
    const { state } = this.own;
    const timeoutMs = state?.armed === true ? state.timeoutMs : this.longestTimeoutMs;
    return this.lease.graceUntilMs(nodes, 2 * (this.longestTimeoutMs - timeoutMs));
  }

  /** A tenth is added for clocks that differ in speed, and for a device that is late. */
  private waitMsFor(timeoutMs: number): number {
    return Math.ceil((this.leaseMs + 2 * timeoutMs) * 1.1);
  }
}

function viewOf(node: string, { timeoutMs, reason }: Omit<Note, "peers">, waitMs: number): WatchdogView {
  const state = timeoutMs > 0 ? "armed" : reason === undefined ? "unknown" : "not-armed";
  return {
    node,
    state,
    ...(timeoutMs > 0 && { timeoutMs }),
    waitMs,
    ...(reason !== undefined && { reason }),
  };
}

function troubleOf(mailbox: MailboxContent | undefined): string | undefined {
  if (mailbox?.kind === "unreadable") return `its mailbox cannot be read (${mailbox.reason})`;
  if (mailbox?.kind !== "fence") return undefined;
  return `${mailbox.from} has fenced it, and has not reached it since; if ${mailbox.from} is off, run ${advised`systole fence confirm ${mailbox.from}`} there`;
}
