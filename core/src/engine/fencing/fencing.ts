// Decides which nodes must be fenced before their groups may start elsewhere. A case stays open until a fence is confirmed by a device of this node,
// by another node or by an operator, or until the node is heard again. Without fence devices a dead node is assumed to be off, with a warning.
import {
  type FenceCaseView,
  type FenceResult,
  type FencingRules,
  type Message,
  type NodeView,
  type PolicyOutput,
  textField,
  textMessage,
} from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import { hasLeft, isLive } from "../ownership/world.js";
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

  /** A node fell silent and may still run groups. */
  died(race: Race, nowMs: number): void {
    const node = race.victim;
    if (this.fenced.has(node) || this.leaving) return;
    if (!this.init.configured)
      return this.event("fence.not-configured", "warn", {
        node,
        risk: "both nodes may run its resources",
      });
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
      return this.answer(id, false, "no fence device is configured; see docs/fencing.md");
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
    if (!this.init.configured || this.leaving) return;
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
      if (node === this.init.self || isHeard(node, nodes)) return;
      const how = known === "left" ? `${from} reports that it has left` : `${from} reports that it is fenced`;
      return this.settle(node, { by: from, how }, nodes, nowMs, known === "left");
    }
    if (ok && node !== this.init.self)
      return this.settle(node, { by: from, how: `${from} has fenced it` }, nodes, nowMs);
    this.cases.get(node)?.failedBy.add(from);
  }

  /** The node is heard again, and reports itself what it runs. */
  returned(node: string): void {
    const open = this.cases.get(node);
    if (open !== undefined) this.callOff(open, `${node} is heard again`);
  }

  /** Another node hears the node again, so the earlier fence no longer counts. */
  returnedElsewhere(node: string): void {
    this.fenced.forget(node);
  }

  /** This node was suspended, and fenced nodes may have come back meanwhile. Returns the nodes that no longer count as fenced. */
  forgetFenced(): readonly string[] {
    return this.fenced.forgetAll();
  }

  /** Drops the cases of nodes that an operator has deleted. */
  keepOnly(nodes: readonly NodeView[]): void {
    for (const open of this.cases.values()) {
      if (!nodes.some(({ name }) => name === open.node))
        this.abandon(open, `${open.node} is no longer a node of this cluster`);
    }
  }

  /** Called for every message of a node. */
  heard(node: string, nodes: readonly NodeView[], nowMs: number): void {
    const verdict = this.fenced.heard(node, nodes, nowMs);
    if (verdict === "back")
      this.event("fence.node-back", "info", { node, why: "it was fenced, and has restarted" });
    if (verdict !== "lied") return;
    const risk = "it was reported as fenced and is still running: the fence device did not switch it off";
    this.event("fence.lied", "error", { node, risk });
  }

  /** This node is leaving and takes over no groups, so it does not have to fence. */
  leave(): void {
    this.leaving = true;
    for (const open of this.cases.values()) {
      this.refuseWaiting(open, LEAVING);
    }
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
      const others = living.filter((name) => name !== open.node);
      open.elsewhere =
        open.waiting.length === 0 && !isTurnOf(this.init.self, others, open.failedBy, turnsGone(open, nowMs));
      if (this.isWaiting(open) || open.elsewhere || nowMs < open.notBeforeMs) continue;
      open.requestId = this.init.nextId();
      this.init.emit({ kind: "fence.request", id: open.requestId, node: open.node, why: open.why });
    }
  }

  /** `how`: what the devices did, as a sentence. */
  reported(id: number, result: FenceResult, how: string, nodes: readonly NodeView[], nowMs: number): void {
    const open = [...this.cases.values()].find((candidate) => candidate.requestId === id);
    if (open === undefined) return;
    open.requestId = undefined;
    if (result.ok) {
      this.outcomes.push({ node: open.node, ok: true, reason: how });
      return this.settle(open.node, { by: this.init.self, how }, nodes, nowMs);
    }
    if (open.abandoned) return void this.cases.delete(open.node);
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
    return openCases(this.cases).map((one) => caseView(one, this.rules, nowMs));
  }

  deadline(nowMs: number): number {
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
    this.event("fence.needed", "warn", { node, why, delayMs });
    return known === undefined;
  }

  private settle(
    node: string,
    { by, how }: { readonly by: string; readonly how: string },
    nodes: readonly NodeView[],
    nowMs: number,
    left = false,
  ): void {
    const open = this.cases.get(node);
    this.cases.delete(node);
    this.fenced.note(node, nodes, nowMs, left);
    if (open === undefined) return;
    const tookMs = Math.round(nowMs - open.openedAtMs);
    this.event("fence.done", "warn", { node, by, how, why: open.why, tookMs });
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
    this.event("fence.failed", "error", fields);
    if (isGivenUp(open, this.rules) && open.cause !== "operator")
      this.event("fence.given-up", "error", { node, attempts: open.failures });
  }

  /** A device that is at work cannot be stopped, so its case stays until it has answered. */
  private callOff(open: FenceCase, why: string): void {
    if (open.abandoned) return;
    if (open.requestId === undefined) return this.abandon(open, why);
    this.event("fence.abandoned", "info", { node: open.node, why });
    this.refuseWaiting(open, `${open.node} has come back by itself`);
    open.abandoned = true;
  }

  private abandon(open: FenceCase, why: string): void {
    this.cases.delete(open.node);
    this.event("fence.abandoned", "info", { node: open.node, why });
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

  private event(
    name: string,
    level: "info" | "warn" | "error",
    fields: Readonly<Record<string, unknown>>,
  ): void {
    this.init.emit({ kind: "event", event: { name, level, fields } });
  }
}

const LEAVING = "this node is leaving";

function isHeard(name: string, nodes: readonly NodeView[]): boolean {
  return nodes.some((node) => node.name === name && isLive(node));
}

export interface FencingInit {
  readonly self: string;
  /** Whether fence devices are configured. */
  readonly configured: boolean;
  readonly rules?: FencingRules | undefined;
  readonly nextId: () => number;
  readonly emit: (output: PolicyOutput) => void;
}

/** The result of a fence by this node or of an operator's confirmation, which is sent to the peers. */
export interface FenceOutcome extends FenceReport {
  readonly reason: string;
}

// One node that must be fenced, from the moment when this is known until the fence is confirmed.

/**
 * `silent`: the node died without a goodbye, and may still run groups. `idle`: it died and ran none. `asked`: it asks to be fenced, because it has
 * lost control of a resource. `operator`: an operator requested it.
 */
type FenceCause = "silent" | "idle" | "asked" | "operator";

interface FenceCase {
  readonly node: string;
  readonly cause: FenceCause;
  readonly why: string;
  readonly openedAtMs: number;
  /** The id of the request that the devices are working on. */
  requestId: number | undefined;
  notBeforeMs: number;
  failures: number;
  lastFailure: string | undefined;
  /** Living nodes that have tried and failed, this node included. */
  readonly failedBy: Set<string>;
  /** Ids of operators' requests that wait for the result. */
  readonly waiting: number[];
  /** The node was heard again while the devices were working: only their success still matters. */
  abandoned: boolean;
  /** It is another node's turn to fence. */
  elsewhere: boolean;
}

function openCase(
  { node, cause, why }: Pick<FenceCase, "node" | "cause" | "why">,
  nowMs: number,
  delayMs: number,
): FenceCase {
  return {
    node,
    cause,
    why,
    openedAtMs: nowMs,
    requestId: undefined,
    notBeforeMs: nowMs + delayMs,
    failures: 0,
    lastFailure: undefined,
    failedBy: new Set(),
    waiting: [],
    abandoned: false,
    elsewhere: false,
  };
}

function openCases(cases: ReadonlyMap<string, FenceCase>): readonly FenceCase[] {
  return [...cases.values()].filter(({ abandoned }) => !abandoned);
}

function namesOf(cases: readonly FenceCase[]): ReadonlySet<string> {
  return new Set(cases.map(({ node }) => node));
}

/** Default rules: no delay, and an unlimited number of attempts. */
export const DEFAULT_RULES: FencingRules = {
  delayMs: {},
  priorityDelayMs: 0,
  retryMs: LIMITS.fenceRetryMs,
  longestRetryMs: LIMITS.longestFenceRetryMs,
  attempts: 0,
};

/** Whether a new cause replaces the known one. A case from an operator's request ends with one attempt, and an idle node blocks nothing. */
function isMoreUrgent(cause: FenceCause, known: FenceCause): boolean {
  return (known === "operator" && cause !== "operator") || (known === "idle" && cause === "silent");
}

/** Pause after this number of failures. */
function pauseMs(failures: number, { retryMs, longestRetryMs }: FencingRules): number {
  const doublings = Math.min(Math.max(0, failures - 1), 30);
  return Math.min(longestRetryMs, retryMs * 2 ** doublings);
}

/** The maximum number of attempts is reached, and an operator must intervene. */
function isGivenUp({ failures }: FenceCase, { attempts }: FencingRules): boolean {
  return attempts > 0 && failures >= attempts;
}

/** Number of turns that have passed. Compares points in time in the same way as `dueAtMs`, because rounded differences could disagree with it. */
function turnsGone({ openedAtMs }: FenceCase, nowMs: number): number {
  const turns = Math.floor((nowMs - openedAtMs) / LIMITS.fenceTurnMs);
  return openedAtMs + (turns + 1) * LIMITS.fenceTurnMs <= nowMs ? turns + 1 : turns;
}

/** When the next action is due. `rests`: never. */
function dueAtMs(open: FenceCase, rests: boolean, nowMs: number): number {
  if (rests || open.requestId !== undefined || open.abandoned) return Number.POSITIVE_INFINITY;
  if (!open.elsewhere) return open.notBeforeMs;
  return open.openedAtMs + (turnsGone(open, nowMs) + 1) * LIMITS.fenceTurnMs;
}

function caseView(open: FenceCase, rules: FencingRules, nowMs: number): FenceCaseView {
  const phase = phaseOf(open, rules);
  const waits = phase === "delayed" || phase === "retrying";
  const nextInMs = waits ? Math.max(0, Math.round(open.notBeforeMs - nowMs)) : undefined;
  return {
    node: open.node,
    why: open.why,
    phase,
    waitsFor: waitsFor(open, phase, nextInMs ?? 0),
    failures: open.failures,
    ...(open.lastFailure !== undefined && { lastFailure: open.lastFailure }),
    ...(nextInMs !== undefined && { nextInMs }),
  };
}

function phaseOf(open: FenceCase, rules: FencingRules): FenceCaseView["phase"] {
  if (open.requestId !== undefined) return "under-way";
  if (isGivenUp(open, rules)) return "given-up";
  if (open.elsewhere) return "elsewhere";
  return open.failures === 0 ? "delayed" : "retrying";
}

function waitsFor(open: FenceCase, phase: FenceCaseView["phase"], nextInMs: number): string {
  const { node, failures, lastFailure } = open;
  const last = lastFailure === undefined ? "" : `; the last attempt failed: ${lastFailure}`;
  const when = nextInMs === 0 ? "now" : `in ${Math.ceil(nextInMs / 1000)} s`;
  switch (phase) {
    case "under-way":
      return `a fence device is at work on ${node}${last}`;
    case "delayed":
      return `the first attempt begins ${when}`;
    case "retrying":
      return `attempt ${failures + 1} begins ${when}${last}`;
    case "elsewhere":
      return `another node fences ${node}${last}`;
    case "given-up":
      return `an operator: switch ${node} off and run \`systole fence confirm ${node} --yes\`, or \`systole fence ${node} --yes\` to try again${last}`;
  }
}

/** heartbeat's message `stonith`, with which nodes report the result of a fence, so that a node is fenced only once. */
interface FenceReport {
  readonly node: string;
  readonly ok: boolean;
  /** Set in a report to a peer that has just started: why the node is off. */
  readonly known?: "fenced" | "left";
}

export function fenceMessage({ node, ok, known }: FenceReport): Message {
  return textMessage({ t: "stonith", node, result: ok ? "OK" : "bad", ...(known && { known }) });
}

/** Undefined for other messages, and for results that decide nothing: `n_stnth`, `unneeded`. */
export function readFenceMessage(message: Message): FenceReport | undefined {
  if (textField(message, "t") !== "stonith") return undefined;
  const node = textField(message, "node");
  const result = textField(message, "result");
  if (node === undefined || result === undefined) return undefined;
  const known = textField(message, "known");
  if (result === "OK") return { node, ok: true, ...((known === "left" || known === "fenced") && { known }) };
  return result === "bad" || result === "badhost" ? { node, ok: false } : undefined;
}
