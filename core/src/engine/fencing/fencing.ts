// Decides which nodes must be fenced before their groups may start elsewhere. A case stays open until a fence is confirmed by a device of this node,
// by another node, by an operator or by the watchdog, or until the node is reachable again. Without fence devices a dead node is assumed to be off, with a warning.
import { eventEffect } from "../../events/index.js";
import type {
  FenceCaseView,
  FenceResult,
  FencingRules,
  NodeView,
  PolicyInput,
  PolicyOutput,
} from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import { hasLeft, isLive, peersIn } from "../nodes.js";
import type { Verdicts } from "../watchdog/verdicts.js";
import type { BlindFences } from "./blind-fences.js";
import {
  caseView,
  DEFAULT_RULES,
  dueAtMs,
  type FenceCase,
  type FenceCause,
  isGivenUp,
  isMoreUrgent,
  namesOf,
  openCase,
  openCases,
  pauseMs,
  turnsGone,
} from "./fence-case.js";
import { fenceMessage, type FenceReport, readFenceMessage } from "./fence-message.js";
import { FencedNodes } from "./fenced-nodes.js";
import { headStartMs, isTurnOf, type Race, whySilent } from "./race.js";

export class FencingCases {
  private readonly cases = new Map<string, FenceCase>();
  private readonly fenced = new FencedNodes();
  private readonly rules: FencingRules;
  private outcomes: FenceOutcome[] = [];
  private leaving = false;
  private mayFence = true;

  constructor(private readonly init: FencingInit) {
    this.rules = init.rules ?? DEFAULT_RULES;
  }

  /** Inputs that are handled alike in both protocols. */
  handle(input: PolicyInput, nodes: readonly NodeView[], nowMs: number): void {
    if (input.kind === "fence.reported")
      this.reported(input.id, input.result, input.how ?? "its fence device reports success", nodes, nowMs);
    if (input.kind === "status.heard") this.heard(input.from, nodes, nowMs);
    if (isArrival(input) && (input.from === "dead" || input.from === "active"))
      this.returned(input.node, input.reason === "restarted");
    if (input.kind !== "operator.requested") return;
    const { id, request } = input;
    if (request.kind !== "fence" && request.kind !== "fence-confirm") return;
    const peers = peersIn(nodes).map(({ name }) => name);
    const known = `its peers are: ${peers.join(", ") || "none"}`;
    if (!peers.includes(request.node))
      this.answer(id, false, `${request.node} is not a peer of this node; ${known}`);
    else if (request.kind === "fence") this.wanted(id, request.node, nowMs);
    else this.confirmed(id, request.node, nodes, nowMs);
  }

  /** Exchanges with the peers which nodes are off. heartbeat's protocol has its own messages for this. */
  exchange(input: PolicyInput, nodes: readonly NodeView[], nowMs: number): void {
    // Sent when the peer appears and again when it is active, because a starting node can miss the first messages.
    if (isArrival(input)) this.inform(input.node, nodes);
    if (input.kind !== "message.delivered") return;
    const report = readFenceMessage(input.message);
    if (report !== undefined) this.peerReported(input.from, report, nodes, nowMs);
  }

  /** A node fell silent and may still run groups. */
  died(race: Race, nowMs: number): void {
    const node = race.victim;
    if (this.fenced.has(node) || this.leaving) return;
    if (!this.init.configured)
      return this.init.emit(
        eventEffect("fence.not-configured", {
          node,
          risk: "both nodes may run its resources",
        }),
      );
    const delayMs = headStartMs(race, this.rules);
    const isNew = this.open(node, race.idle ? "idle" : "silent", whySilent(race), delayMs, nowMs);
    if (isNew) this.reconsider(race);
  }

  /** Several deaths in a row show how the cluster is divided, so the delays of all fences that have not begun are computed again. */
  private reconsider(race: Race): void {
    for (const open of this.cases.values()) {
      const isFirst = open.requestId === undefined && open.failures === 0 && open.waiting.length === 0;
      if (!isFirst || (open.cause !== "silent" && open.cause !== "idle")) continue;
      open.notBeforeMs = open.openedAtMs + headStartMs({ ...race, victim: open.node }, this.rules);
    }
  }

  /** A living node has lost control of a resource and asks to be fenced. */
  asked(node: string, nowMs: number): void {
    if (!this.init.configured || this.fenced.has(node) || this.cases.has(node) || this.leaving) return;
    const lies = this.fenced.failedFencesOf(node);
    const delayMs = lies === 0 ? 0 : pauseMs(lies, this.rules);
    this.open(node, "asked", `${node} has lost control of a resource and asks to be fenced`, delayMs, nowMs);
  }

  /** The node reports that all its resources are under control: a stop has succeeded after all, or an operator has cleaned up. */
  recovered(node: string): void {
    const open = this.cases.get(node);
    if (open?.cause === "asked" && open.waiting.length === 0)
      this.callOff(open, `${node} has its resources under control again`);
  }

  /** An operator requests a fence. Answered when it has succeeded or failed. */
  wanted(id: number, node: string, nowMs: number): void {
    if (!this.init.configured)
      return this.answer(id, false, "no fence device is configured; see docs/guides/fencing.md");
    if (this.leaving) return this.answer(id, false, LEAVING);
    this.open(node, "operator", "an operator asked for it", 0, nowMs);
    const open = this.cases.get(node);
    if (open === undefined) return;
    if (open.waiting.length >= LIMITS.pendingRequests)
      return this.answer(id, false, `too many requests wait for the fencing of ${node} already`);
    open.waiting.push(id);
    open.notBeforeMs = nowMs;
    if (isGivenUp(open, this.rules)) open.failures = 0;
  }

  /** An operator confirms that the node is off. */
  confirmed(id: number, node: string, nodes: readonly NodeView[], nowMs: number): void {
    if (!this.cases.has(node) && isHeard(node, nodes))
      return this.answer(id, false, `${node} is alive, and nothing waits for its fencing`);
    const wasNeeded = this.cases.has(node);
    const reason = "an operator confirmed that it is off";
    this.outcomes.push({ node, ok: true, reason });
    this.settle(node, { by: "operator", how: reason }, nodes, nowMs);
    this.answer(id, true, wasNeeded ? `${node} counts as fenced` : `noted: ${node} is off`);
  }

  /**
   * Tells a peer that has just started which nodes are off: those that were fenced, and those that have left in order. It cannot know that, and would
   * fence them before it serves.
   */
  inform(peer: string, nodes: readonly NodeView[]): void {
    // With watchdogs such knowledge ends with the lease, and travels in the heartbeats.
    if (!this.init.configured || this.leaving || this.init.watchdog !== undefined) return;
    for (const node of nodes) {
      const { name, kind } = node;
      if (kind !== "normal" || name === peer || name === this.init.self || isLive(node)) continue;
      const known = hasLeft(node) ? "left" : this.fenced.has(name) ? "fenced" : undefined;
      if (known === undefined) continue;
      this.init.emit({
        kind: "message.send",
        message: fenceMessage({ node: name, ok: true, known }),
        to: peer,
      });
    }
  }

  /** Another node reports the result of its fence, possibly before this node has noticed the silence. */
  peerReported(
    from: string,
    { node, ok, known }: FenceReport,
    nodes: readonly NodeView[],
    nowMs: number,
  ): void {
    if (known !== undefined) {
      if (node === this.init.self || isHeard(node, nodes) || this.init.watchdog !== undefined) return;
      const how = known === "left" ? `${from} reports that it has left` : `${from} reports that it is fenced`;
      return this.settle(node, { by: from, how }, nodes, nowMs, known === "left");
    }
    if (ok && node !== this.init.self)
      return this.settle(
        node,
        { by: from, how: `${from} has fenced it` },
        nodes,
        nowMs,
        this.init.watchdog !== undefined,
      );
    this.cases.get(node)?.failedBy.add(from);
  }

  /** The node runs nothing, although its machine may be up. */
  presumeOff(node: string, how: string, nodes: readonly NodeView[], nowMs: number): void {
    this.settle(node, { by: "watchdog", how }, nodes, nowMs, true);
  }

  /** An operator waits for the node's fence, and only the node itself can carry it out. */
  wantsReset(node: string): boolean {
    return this.init.watchdog?.isOnlyWay === true && (this.cases.get(node)?.waiting.length ?? 0) > 0;
  }

  /** The node is reachable again, and reports itself what it runs. */
  returned(node: string, hasRestarted = false): void {
    const open = this.cases.get(node);
    // A machine can be back before the wait for its watchdog is over.
    if (hasRestarted && this.init.watchdog !== undefined)
      for (const id of open?.waiting.splice(0) ?? []) this.answer(id, true, `${node} was reset, and is back`);
    if (open !== undefined) this.callOff(open, `${node} is reachable again`);
  }

  /** Another node hears the node again, so the earlier fence no longer counts. */
  returnedElsewhere(node: string): void {
    this.fenced.forget(node);
  }

  /** This node was suspended, and fenced nodes may have come back meanwhile. Returns the nodes that no longer count as fenced. */
  forgetFenced(beforeMs = Infinity): readonly string[] {
    return this.fenced.forgetAll(beforeMs);
  }

  /** Called in each step. Drops the cases of nodes that an operator has deleted. `missing`: see `BlindFences.watch`. */
  watch(nodes: readonly NodeView[], missing: readonly string[], nowMs: number): void {
    this.init.blind?.watch(nodes, missing, nowMs);
    for (const open of this.cases.values()) {
      if (!nodes.some(({ name }) => name === open.node))
        this.abandon(open, `${open.node} is no longer a node of this cluster`);
    }
  }

  persisted(): object | undefined {
    return this.init.blind?.persisted();
  }

  /** When `persisted` changes by itself. */
  memoryDueMs(nowMs: number): number {
    return this.init.blind?.deadline(nowMs) ?? Infinity;
  }

  /** Called for every message of a node. */
  heard(node: string, nodes: readonly NodeView[], nowMs: number): void {
    const verdict = this.fenced.heard(node, nodes, nowMs);
    if (verdict === "back")
      this.init.emit(eventEffect("fence.node-back", { node, why: "it was fenced, and has restarted" }));
    if (verdict !== "lied") return;
    const risk = "it was reported as fenced, but the fence device did not switch it off";
    this.init.emit(eventEffect("fence.lied", { node, risk }));
  }

  /** This node is leaving and takes over no groups, so it does not have to fence. */
  leave(): void {
    this.leaving = true;
    for (const open of this.cases.values()) this.refuseWaiting(open, LEAVING);
    this.cases.clear();
  }

  /**
   * Starts all fences that are due. `living`: this node and the peers that it hears, in the order of the configuration. `mayFence`: this node may
   * fence silent nodes.
   */
  tick(living: readonly string[], mayFence: boolean, nowMs: number): void {
    this.mayFence = mayFence;
    for (const open of this.cases.values()) {
      if (open.requestId !== undefined || open.abandoned) continue;
      if (this.init.watchdog?.isOnlyWay === true) {
        this.limitWait(open, this.init.watchdog.verdicts, nowMs);
        continue;
      }
      const others = living.filter((name) => name !== open.node);
      open.elsewhere =
        open.waiting.length === 0 && !isTurnOf(this.init.self, others, open.failedBy, turnsGone(open, nowMs));
      if (!this.isWaiting(open) && !open.elsewhere && nowMs >= open.notBeforeMs)
        this.begin(open, living, nowMs);
    }
  }

  private begin(open: FenceCase, living: readonly string[], nowMs: number): void {
    const { node, why, cause } = open;
    const isOwnIdea = open.waiting.length === 0 && (cause === "silent" || cause === "idle");
    open.restraint = isOwnIdea ? this.init.blind?.restraint(node, living, nowMs) : undefined;
    const { againAtMs = nowMs, onlyIfOff } = open.restraint ?? {};
    open.notBeforeMs = againAtMs;
    if (open.restraint !== undefined && onlyIfOff === undefined) return;
    open.requestId = this.init.nextId();
    const waitMs = this.init.watchdog?.verdicts.waitMsOf(node);
    const terms = { ...(waitMs && { waitMs }), ...(onlyIfOff && { onlyIfOff }) };
    this.init.emit({ kind: "fence.request", id: open.requestId, node, why, ...terms });
  }

  /** An operator gets an answer even if the node does not fall silent. */
  private limitWait(open: FenceCase, verdicts: Verdicts, nowMs: number): void {
    if (open.waiting.length === 0 || nowMs < open.notBeforeMs + LIMITS.resetWithinMs) return;
    const countdown = verdicts.byQuorum(open.node, nowMs);
    if ("obstacle" in countdown) this.failed(open, countdown.obstacle, nowMs);
  }

  /** `how`: what the devices did, as a sentence. */
  reported(id: number, said: FenceResult, how: string, nodes: readonly NodeView[], nowMs: number): void {
    const open = [...this.cases.values()].find((candidate) => candidate.requestId === id);
    if (open === undefined) return;
    open.requestId = undefined;
    const byMessage = said.ok && said.byMessage === true;
    const doubt = byMessage ? this.init.watchdog?.verdicts.doubtOfMessage(open.node, nowMs) : undefined;
    const result = doubt === undefined ? said : ({ ok: false, reason: doubt } as const);
    if (result.ok) {
      this.outcomes.push({ node: open.node, ok: true, reason: how });
      return this.settle(open.node, { by: this.init.self, how }, nodes, nowMs, byMessage);
    }
    if (open.abandoned) return void this.cases.delete(open.node);
    // Its condition was not met, which is no failure.
    if (open.restraint !== undefined) return;
    this.outcomes.push({ node: open.node, ok: false, reason: result.reason });
    this.failed(open, result.reason, nowMs);
  }

  /** Results of this node's own attempts since the last call. */
  takeOutcomes(): readonly FenceOutcome[] {
    const { outcomes } = this;
    this.outcomes = [];
    return outcomes;
  }

  /** The node was fenced and has not been heard since. */
  isFenced(node: string): boolean {
    return this.fenced.has(node);
  }

  /** Nodes that must be fenced before groups may start. */
  mustBeFenced(): ReadonlySet<string> {
    return namesOf(openCases(this.cases).filter(({ cause }) => cause !== "idle"));
  }

  /** Silent nodes that are not fenced. Each of them could take over the same groups as this node, even if it owned none. */
  rivals(): ReadonlySet<string> {
    return namesOf(openCases(this.cases));
  }

  views(nowMs: number): readonly FenceCaseView[] {
    const { watchdog } = this.init;
    return openCases(this.cases).map((one) => {
      const view = caseView(one, this.rules, nowMs);
      if (watchdog?.isOnlyWay === true) return { ...view, ...watchdog.verdicts.progress(one.node, nowMs) };
      const isHeldBack = view.nextInMs !== undefined && this.isWaiting(one);
      return isHeldBack
        ? { ...view, waitsFor: "this node fences no peer until it may take over groups" }
        : view;
    });
  }

  deadline(nowMs: number): number {
    // The watchdog is due often enough.
    if (this.init.watchdog?.isOnlyWay === true) return Infinity;
    return Math.min(
      Infinity,
      ...[...this.cases.values()].map((open) => dueAtMs(open, this.isWaiting(open), nowMs)),
    );
  }

  /**
   * Nothing happens until an operator intervenes, or until this node may judge silence again. A fence that an operator requested does not wait for
   * the latter.
   */
  private isWaiting(open: FenceCase): boolean {
    if (open.waiting.length > 0) return false;
    const heldBack = !this.mayFence && (open.cause === "silent" || open.cause === "idle");
    return heldBack || isGivenUp(open, this.rules);
  }

  /** Returns whether the case is new. */
  private open(node: string, cause: FenceCause, why: string, delayMs: number, nowMs: number): boolean {
    const known = this.cases.get(node);
    const isGraver = known !== undefined && isMoreUrgent(cause, known.cause);
    if (known !== undefined && !known.abandoned && !isGraver) return false;
    const open = openCase({ node, cause, why }, nowMs, delayMs);
    open.requestId = known?.requestId;
    open.waiting.push(...(known?.waiting ?? []));
    // A delay that has begun already does not start again.
    if (known?.cause === "idle") open.notBeforeMs = known.notBeforeMs;
    this.cases.set(node, open);
    this.init.emit(eventEffect("fence.needed", { node, why, delayMs }));
    return known === undefined;
  }

  private settle(
    node: string,
    { by, how }: { readonly by: string; readonly how: string },
    nodes: readonly NodeView[],
    nowMs: number,
    mayBeUp = false,
  ): void {
    const open = this.cases.get(node);
    this.cases.delete(node);
    this.fenced.note(node, nodes, nowMs, mayBeUp);
    this.init.blind?.fenced(node, by === this.init.self, nowMs);
    if (open === undefined) return;
    const tookMs = Math.round(nowMs - open.openedAtMs);
    this.init.emit(eventEffect("fence.done", { node, by, how, why: open.why, tookMs }));
    for (const id of open.waiting) this.answer(id, true, `${node} is fenced: ${how}`);
  }

  private failed(open: FenceCase, reason: string, nowMs: number): void {
    const { node } = open;
    open.failures += 1;
    open.lastFailure = reason;
    open.failedBy.add(this.init.self);
    const retryInMs = pauseMs(open.failures, this.rules);
    open.notBeforeMs = nowMs + retryInMs;
    // A fence that only an operator requested is not repeated automatically.
    if (open.cause === "operator") this.cases.delete(node);
    const isLast = isGivenUp(open, this.rules) || open.cause === "operator";
    const next = isLast ? "" : ", and this is tried again";
    this.refuseWaiting(open, `${node} could not be fenced${next}: ${reason}`, !isLast);
    const fields = { node, reason, attempt: open.failures, ...(!isLast && { retryInMs }) };
    this.init.emit(eventEffect("fence.failed", fields));
    if (isGivenUp(open, this.rules) && open.cause !== "operator")
      this.init.emit(eventEffect("fence.given-up", { node, attempts: open.failures }));
  }

  /** A device that is at work cannot be stopped, so its case stays until it has answered. */
  private callOff(open: FenceCase, why: string): void {
    if (open.abandoned) return;
    if (open.requestId === undefined) return this.abandon(open, why);
    this.init.emit(eventEffect("fence.abandoned", { node: open.node, why }));
    this.refuseWaiting(open, `${open.node} has come back by itself`);
    open.abandoned = true;
  }

  private abandon(open: FenceCase, why: string): void {
    this.cases.delete(open.node);
    this.init.emit(eventEffect("fence.abandoned", { node: open.node, why }));
    this.refuseWaiting(open, why);
  }

  /** Answers all pending requests for this fence as not successful. */
  private refuseWaiting(open: FenceCase, reason: string, mayStillHappen = false): void {
    for (const id of open.waiting.splice(0)) this.answer(id, false, reason, mayStillHappen);
  }

  private answer(id: number, ok: boolean, reason: string, mayStillHappen = false): void {
    const later = mayStillHappen && { mayStillHappen };
    this.init.emit({ kind: "operator.answered", id, ok, reason, ...later });
  }
}

const LEAVING = "this node is leaving";

function isArrival(input: PolicyInput): input is PolicyInput & { kind: "node.changed"; to: "up" | "active" } {
  return input.kind === "node.changed" && isLive({ state: input.to });
}

function isHeard(name: string, nodes: readonly NodeView[]): boolean {
  return nodes.some((node) => node.name === name && isLive(node));
}

export interface FencingInit {
  readonly self: string;
  /** Whether fence devices, or fencing by watchdog, are configured. */
  readonly configured: boolean;
  /** Absent: no fence ends in the watchdog. `isOnlyWay`: there is no fence device. */
  readonly watchdog?: { readonly verdicts: Verdicts; readonly isOnlyWay: boolean } | undefined;
  readonly rules?: FencingRules | undefined;
  /** Absent: there is no fence device. */
  readonly blind?: BlindFences | undefined;
  readonly nextId: () => number;
  readonly emit: (output: PolicyOutput) => void;
}

/** The result of a fence by this node or of an operator's confirmation, which is sent to the peers. */
export interface FenceOutcome extends FenceReport {
  readonly reason: string;
}
