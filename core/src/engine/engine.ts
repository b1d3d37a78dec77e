// The state machine of one node: data in, effects out. It connects membership (which nodes are there) with the policy (which groups run here) and
// passes the outputs of each to the other. It does no I/O and has no timers, clock or random source: the time is an argument.
import { newEvent } from "../events/index.js";
import {
  type ClusterHappening,
  type EngineEvent,
  type MembershipInput,
  type MembershipMachine,
  type MembershipOutput,
  type Message,
  type NodeRequest,
  type NodeView,
  type ObstaclesChanged,
  type PeerUnreadable,
  type ProcessEnded,
  type PlacementRules,
  type PlannedAction,
  type OperatorRequest,
  type RequestPlan,
  type PolicyInput,
  type PolicyMachine,
  type PolicyOutput,
  type PolicyView,
  type Reconfigured,
  type SelfJudgement,
  type SelfObserved,
  type SelfView,
  textField,
  textMessage,
} from "../ports/index.js";
import type { HostFacts, Picture } from "./forecast/forecast.js";
import { type ConditionTimings, SelfCondition } from "./self-condition.js";
import { Download } from "./transfer/download.js";
import { marked } from "./transfer/older-nodes.js";
import { Transfers } from "./transfer/transfers.js";
import { readState, stateIn, StateMismatch, writeState } from "./whole-state.js";

/** Only the policies of the engine make forecasts. */
interface ForecastingPolicy extends PolicyMachine {
  picture?(host: HostFacts, nodes: readonly NodeView[]): Picture | undefined;
}

export type EngineInput =
  | { readonly kind: "tick" }
  /** An authenticated message, and the link that carried it. */
  | { readonly kind: "frame.received"; readonly link: string; readonly message: Message }
  /** A medium reports that a node seems to have disconnected. This is neither proven nor authenticated. */
  | { readonly kind: "link.hinted"; readonly link: string; readonly node: string }
  /** Results of what the policy requested, and requests of operators; passed to the policy unchanged. */
  | Extract<PolicyInput, { readonly id: number }>
  | Extract<PolicyInput, { readonly kind: "watchdog.reported" | "mailbox.read" | "state.saved" }>
  | ObstaclesChanged
  | ProcessEnded
  | PeerUnreadable
  | Reconfigured
  /** What the host has measured about this node: every keepalive, and at once when a network interface loses or regains its link. */
  | { readonly kind: "self.observed"; readonly observed: SelfObserved }
  /** A program on this node sends a message to the cluster. Dropped while this node is not active. */
  | { readonly kind: "client.said"; readonly message: Message; readonly to?: string }
  /** Answered by `operator.answered` with the same id. */
  | { readonly kind: "nodes.edit"; readonly id: number; readonly request: NodeRequest };

/** Outputs of a policy that become effects unchanged; the others become messages. */
type PolicyEffectKind =
  | "agent.run"
  | "agent.cancel"
  | "fence.request"
  | "watchdog.feed"
  | "watchdog.reset"
  | "mailbox.clear"
  | "quorum.ask"
  | "quorum.check"
  | "witness.call"
  | "state.persist"
  | "operator.answered"
  | "event";

export type EngineEffect =
  /** A message to sign and send: over `links`, or else over every link except those to ping nodes. With `to`, only that node needs it. */
  | {
      readonly kind: "frame.send";
      readonly message: Message;
      readonly links?: readonly string[];
      readonly to?: string;
      /** An older node may be listening, so the frame must not be cut into fragments. Absent: false. */
      readonly whole?: true;
    }
  /** Requests of the policy, unchanged. The runtime must answer every `agent.run`, `quorum.ask` and `quorum.check`, even if it fails. */
  | Extract<PolicyOutput, { kind: PolicyEffectKind }>
  | { readonly kind: "nodes.persist"; readonly state: unknown }
  /** For programs on this node that watch the cluster. */
  | { readonly kind: "happened"; readonly happening: ClusterHappening }
  /** This node has left the cluster and sends nothing more. `clean`: all its groups have stopped. */
  | { readonly kind: "left"; readonly clean: boolean }
  /** An invariant is violated: the runtime must release all resources and exit, because a dead node is safe and an inconsistent one is not. */
  | { readonly kind: "halt"; readonly violations: readonly string[] };

export interface ClusterView extends PolicyView {
  readonly node: string;
  readonly nodes: readonly NodeView[];
  /** Problems among the nodes that a person must solve, as sentences. */
  readonly problems: readonly string[];
  /** This node's own health. Absent: it is not observed. */
  readonly self?: SelfView;
}

export interface EngineInit {
  readonly self: string;
  readonly membership: MembershipMachine;
  readonly policy: PolicyMachine;
  /** Thresholds for judging whether this node itself runs late. Absent: it is not judged. */
  readonly timings?: ConditionTimings;
  /** The member that only votes. Absent: none. */
  readonly arbiter?: string | undefined;
  /** When the daemon that this one follows sent its last status message. Absent: this daemon begins anew. */
  readonly formerStatusAtMs?: number | undefined;
}

export interface Engine {
  /**
   * Processes one input at monotonic time `nowMs`; `wallMs` only fills the time fields of messages. Returns the effects in the order in which they
   * must be carried out.
   */
  step(input: EngineInput, nowMs: number, wallMs: number): readonly EngineEffect[];
  /** Monotonic ms at which a `tick` is next useful. */
  deadline(): number;
  view(): ClusterView;
  /** Whether messages are sent with `whole` now. */
  sendsWhole(): boolean;
  /** As `PolicyMachine.preview`. Undefined: this policy has no rules of placement. */
  preview(placement: PlacementRules): readonly PlannedAction[] | undefined;
  /** As `PolicyMachine.plan`. */
  plan(request: OperatorRequest): RequestPlan | undefined;
  /** Takes a picture of the cluster, from which losses can be forecast. Absent or undefined: the policy cannot tell. */
  picture?(host: HostFacts): Picture | undefined;
  /** The complete state as versioned JSON. */
  snapshot(): unknown;
  /**
   * Continues from a `snapshot` of an engine that was created with the same init. Only allowed before the first step. Throws `StateMismatch` when the
   * snapshot is of another version or configuration; this engine must not be used after that.
   */
  resume(snapshot: unknown): void;
  /**
   * What the next daemon of this node needs to go on without stopping the groups, as plain JSON. Undefined: it must begin anew. Unlike a `snapshot` it
   * is small, can be read by later versions, and may be used at any time within deadtime after the last status message.
   */
  continuation(peersKeepaliveMs?: number): Continuation | undefined;
}

/** Passed on as `continues` to the membership and the policy of the next daemon. */
export interface Continuation {
  readonly membership: unknown;
  readonly policy: unknown;
}

export function createEngine(init: EngineInit): Engine {
  return new ComposedEngine(init);
}

class ComposedEngine implements Engine {
  private effects: EngineEffect[] = [];
  private halted = false;
  private left: { readonly clean: boolean } | undefined;
  private readonly toMembership: Turns<MembershipInput> = { taken: false, waiting: [] };
  private readonly toPolicy: Turns<PolicyInput> = { taken: false, waiting: [] };
  private readonly condition: SelfCondition | undefined;
  private readonly transfers: Transfers;
  /** The member that only votes. It stays after its deletion, which membership reports as a death. */
  private arbiter: string | undefined;
  /** The nodes, or what is known of their versions, have changed in this step. */
  private nodesChanged = false;
  /** The policy's deadline. Undefined: it has had an input since that was computed. */
  private policyDueMs: number | undefined;
  private nowMs = 0;
  /** Computed at the end of each step. */
  private dueMs = 0;
  /** Cached until the next step, because computing the view takes long with many groups. */
  #seen: ClusterView | undefined;

  constructor(private readonly init: EngineInit) {
    this.arbiter = init.arbiter;
    this.condition = init.timings && new SelfCondition(init.timings, init.formerStatusAtMs);
    this.transfers = new Transfers({
      nodes: () => init.membership.view(),
      carriesReports: init.membership.repeatsPublished === true,
      toMembership: (input, now) => this.membership(input, now),
      toPolicy: (input, now) => {
        if (input.kind === "message.delivered") this.notifyClients({ ...input, kind: "message.heard" });
        this.policy(input, now);
      },
      event: (event) => this.effects.push({ kind: "event", event }),
    });
  }

  step(input: EngineInput, nowMs: number, wallMs: number): readonly EngineEffect[] {
    if (this.halted || this.left !== undefined) return [];
    const now = { nowMs, wallMs };
    this.nowMs = nowMs;
    this.#seen = undefined;
    // Whether this node was late must be known before it judges the silence of others.
    this.judge(this.condition?.begin(nowMs), now);
    this.take(input, now);
    if (this.nodesChanged) this.transfers.adapt(now);
    this.nodesChanged = false;
    this.transfers.tick(now);
    // The policy may leave its decisions until the last of several results. A node that has left takes no further input.
    const moreFollow = input.kind === "agent.reported" && input.moreFollow === true;
    if (!moreFollow || this.left !== undefined) this.conclude();
    this.condition?.end(this.dueMs, nowMs);
    const { effects } = this;
    this.effects = [];
    return effects;
  }

  private conclude(): void {
    const { membership, policy } = this.init;
    if (this.policyDueMs === undefined) this.check();
    this.policyDueMs ??= policy.deadline();
    this.dueMs =
      this.halted || this.left !== undefined
        ? Number.POSITIVE_INFINITY
        : Math.min(membership.deadline(), this.policyDueMs, this.transfers.deadline());
  }

  private take(input: EngineInput, now: Moment): void {
    switch (input.kind) {
      case "tick":
        // The policy goes first, so that the first status message has the fields that it publishes.
        this.policy({ kind: "tick" }, now);
        this.membership({ kind: "tick" }, now);
        break;
      case "frame.received":
        if (this.transfers.older.hear(input.message, () => this.init.membership.view()))
          this.nodesChanged = true;
        this.membership({ kind: "message.received", link: input.link, message: input.message }, now);
        break;
      case "self.observed": {
        const verdict = this.condition?.observe(input.observed, now.nowMs);
        for (const event of verdict?.events ?? []) this.effects.push({ kind: "event", event });
        this.judge(verdict?.judgement, now);
        break;
      }
      case "client.said":
        if (this.init.membership.view()[0]?.state === "active")
          this.transfers.send(input.message, input.to, now);
        break;
      case "link.hinted":
      case "nodes.edit":
        this.membership(input, now);
        break;
      case "reconfigured":
        if (input.arbiter !== undefined || input.nodes?.includes(this.arbiter ?? "") === true)
          this.arbiter = input.arbiter;
        this.policy(input, now);
        break;
      default:
        this.policy(input, now);
    }
  }

  private judge(self: SelfJudgement | undefined, now: Moment): void {
    if (self !== undefined) this.policy({ kind: "self.judged", self }, now);
  }

  deadline(): number {
    return this.dueMs;
  }

  view(): ClusterView {
    return (this.#seen ??= this.computeView());
  }

  sendsWhole(): boolean {
    return this.transfers.older.names.length > 0;
  }

  private nodes(): readonly NodeView[] {
    const { older } = this.transfers;
    const nodes = this.init.membership.view();
    if (this.arbiter === undefined && older.names.length === 0) return nodes;
    return nodes.map((node) => {
      // No medium of the nodes reaches an arbiter.
      if (node.name === this.arbiter) return { ...node, kind: "arbiter", links: [] };
      return older.names.includes(node.name) ? { ...node, older: true, onlyLatin1: true } : node;
    });
  }

  private computeView(): ClusterView {
    const nodes = this.nodes();
    const problems = [...(this.init.membership.problems?.() ?? []), ...this.transfers.problems()];
    const self = this.condition?.view(this.nowMs);
    const seen = { node: this.init.self, nodes, problems, ...(self !== undefined && { self }) };
    return { ...seen, ...this.init.policy.view(nodes) };
  }

  preview(placement: PlacementRules): readonly PlannedAction[] | undefined {
    return this.init.policy.preview?.(placement);
  }

  plan(request: OperatorRequest): RequestPlan | undefined {
    return this.init.policy.plan?.(request, this.nodes());
  }

  picture(host: HostFacts): Picture | undefined {
    const policy: ForecastingPolicy = this.init.policy;
    return policy.picture?.(host, this.nodes());
  }

  snapshot(): unknown {
    const { membership, policy } = this.init;
    return {
      version: 2,
      membership: membership.snapshot(),
      policy: policy.snapshot(),
      state: writeState(this, [Download]),
    };
  }

  continuation(peersKeepaliveMs?: number): Continuation | undefined {
    if (this.halted || this.left !== undefined) return undefined;
    const membership = this.init.membership.continuation?.(this.nowMs, peersKeepaliveMs);
    const policy = membership === undefined ? undefined : this.init.policy.continuation?.(this.nowMs);
    return policy === undefined ? undefined : { membership, policy };
  }

  resume(snapshot: unknown): void {
    const { membership, policy } = this.init;
    if (membership.resume === undefined || policy.resume === undefined)
      throw new StateMismatch("this membership or this policy cannot resume from a snapshot");
    readState(this, stateIn(snapshot, 2), [Download]);
    this.#seen = undefined;
    const parts = snapshot as { readonly membership: unknown; readonly policy: unknown };
    membership.resume(parts.membership);
    policy.resume(parts.policy);
  }

  private membership(input: MembershipInput, now: Moment): void {
    inTurn(this.toMembership, input, (next) => {
      for (const output of this.init.membership.step(next, now.nowMs, now.wallMs))
        this.fromMembership(output, now);
    });
  }

  private policy(input: PolicyInput, now: Moment): void {
    inTurn(this.toPolicy, input, (next) => {
      this.policyDueMs = undefined;
      for (const output of this.init.policy.step(next, this.nodes(), now.nowMs)) this.fromPolicy(output, now);
    });
  }

  private fromMembership(output: MembershipOutput, now: Moment): void {
    switch (output.kind) {
      case "message.send":
        return this.transmit(output, now);
      case "message.delivered":
        return this.transfers.delivered(output, now);
      case "status.heard":
        return this.transfers.statusHeard(output, now);
      case "node.changed":
        this.effects.push({
          kind: "event",
          event: nodeEvent(output, this.init.membership.view(), now.nowMs),
        });
        this.notifyClients(output);
        this.nodesChanged = true;
        this.transfers.nodeChanged(output, now.nowMs);
        // An arbiter runs nothing, so its silence is no reason for a fence.
        return this.policy(
          output.node === this.arbiter && output.reason === "silent"
            ? { ...output, reason: "stopped" }
            : output,
          now,
        );
      case "link.changed":
        this.effects.push({ kind: "event", event: linkEvent(output) });
        this.notifyClients(output);
        return;
      case "nodes.edited":
        this.effects.push({ ...output, kind: "operator.answered" });
        return;
      case "expelled":
        return this.policy({ kind: "operator.requested", id: NO_ANSWER, request: { kind: "stop" } }, now);
      case "nodes.persist":
      case "event":
        this.nodesChanged ||= output.kind === "nodes.persist";
        this.effects.push(output);
        return;
    }
  }

  private transmit(output: Extract<MembershipOutput, { kind: "message.send" }>, now: Moment): void {
    const isStatus = textField(output.message, "t") === "status";
    const message = isStatus ? this.stamped(marked(output.message), now) : output.message;
    this.effects.push({ ...output, kind: "frame.send", message, ...(this.sendsWhole() && { whole: true }) });
    if (!isStatus) return;
    this.condition?.statusSent(now.nowMs);
    this.transfers.statusSent(now);
  }

  private stamped(status: Message, { nowMs }: Moment): Message {
    const values = this.init.policy.stamp?.(status, this.init.membership.view(), nowMs);
    return values === undefined ? status : { fields: [...status.fields, ...textMessage(values).fields] };
  }

  private fromPolicy(output: PolicyOutput, now: Moment): void {
    switch (output.kind) {
      case "message.send":
        return this.transfers.send(output.message, output.to, now);
      case "publish":
        return this.transfers.publish(output, now);
      case "released":
        this.left = { clean: output.clean };
        return this.membership({ kind: "leave" }, now);
      default:
        this.effects.push(output);
    }
  }

  private notifyClients(happening: ClusterHappening): void {
    this.effects.push({ kind: "happened", happening });
  }

  private check(): void {
    // `left` must follow the message with which this node says goodbye.
    if (this.left !== undefined) this.effects.push({ kind: "left", clean: this.left.clean });
    const violations = this.init.policy.violations();
    if (violations.length === 0) return;
    this.halted = true;
    this.effects.push({ kind: "halt", violations });
  }
}

/** The id of requests that the engine makes itself: no answer is expected. */
const NO_ANSWER = -1;

interface Moment {
  readonly nowMs: number;
  readonly wallMs: number;
}

type NodeChanged = Extract<MembershipOutput, { kind: "node.changed" }>;
type LinkChanged = Extract<MembershipOutput, { kind: "link.changed" }>;

/** `nodes` is the view at the time of the change: it shows when an unreachable node was heard last. */
function nodeEvent(
  { node, from, to, reason }: NodeChanged,
  nodes: readonly NodeView[],
  nowMs: number,
): EngineEvent {
  const level = to === "dead" && reason !== "stopped" ? "warn" : "info";
  const heardAtMs = reason === "silent" ? nodes.find(({ name }) => name === node)?.heardAtMs : undefined;
  const silence = heardAtMs === undefined ? {} : { silentMs: Math.round(nowMs - heardAtMs) };
  return newEvent("node.changed", { node, from, to, reason, ...silence }, level);
}

function linkEvent({ node, link, to }: LinkChanged): EngineEvent {
  const level = to === "dead" ? "warn" : "info";
  return newEvent("link.changed", { node, link, to }, level);
}

// Membership and policy feed each other. Neither may receive an input while its earlier outputs are still being processed.

/** A queue of inputs for one of the two state machines. `taken`: an input is being processed. */
export interface Turns<Input> {
  taken: boolean;
  readonly waiting: Input[];
}

/**
 * Runs `step` for one input at a time; inputs that arrive meanwhile wait. Without this, an output could cause a new input before the remaining
 * outputs are processed, and an older epoch would overwrite a newer one.
 */
export function inTurn<Input>(turns: Turns<Input>, input: Input, step: (input: Input) => void): void {
  turns.waiting.push(input);
  if (turns.taken) return;
  turns.taken = true;
  for (let next = turns.waiting.shift(); next !== undefined; next = turns.waiting.shift()) step(next);
  turns.taken = false;
}
