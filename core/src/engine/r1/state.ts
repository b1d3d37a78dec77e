// The state of the R1 protocol as plain data, and its inputs, outputs and time limits.
import type {
  Failback,
  GroupSet,
  GroupSpec,
  Message,
  OperatorRequest,
  PolicyInput,
  PolicyOutput,
  RunState,
} from "../../ports/index.js";
import { type Held, type HeldText, isLocal, NONE, type Position } from "./messages.js";

/** This node's part in a standby. `asked`, `giving` and `given` on the side that hands over, `offered` and `taking` on the other. */
export type Standby =
  | { readonly kind: "none" }
  | { readonly kind: "asked" | "given" | "offered"; readonly set: GroupSet; readonly untilMs: number }
  /** `before`: the sets that this node held. It takes them back if the peer disappears meanwhile. */
  | { readonly kind: "giving"; readonly set: GroupSet; readonly before: Held }
  | { readonly kind: "taking"; readonly set: GroupSet };

/** What follows when all groups of a job have started or stopped. */
export type After =
  | { readonly kind: "nothing" }
  | { readonly kind: "own-acquired" }
  /** The groups of a node that is gone run here. */
  | { readonly kind: "taken-over" }
  | { readonly kind: "given"; readonly set: GroupSet; readonly serial: number }
  | { readonly kind: "taken"; readonly set: GroupSet; readonly serial: number }
  | { readonly kind: "announce" }
  /** Groups that the peer also runs have been stopped here. */
  | { readonly kind: "yielded" }
  | { readonly kind: "released" }
  | { readonly kind: "ip-answer"; readonly key: string; readonly to: string };

/** Groups that are started or stopped one after another. */
export interface Job {
  readonly action: "acquire" | "release";
  keys: string[];
  after: After;
  /** The group that is being started or stopped. */
  busy: string | undefined;
  /** `busy` failed to start and is being stopped. */
  undoing: boolean;
  retryAtMs: number | undefined;
}

export interface PendingRequest {
  readonly id: number;
  readonly kind: "standby" | "takeover";
  /** Time limit for the peer's reaction. Undefined after it has reacted. */
  untilMs: number | undefined;
  /** A takeover request is repeated once, because the script of a busy heartbeat may lose it. */
  again: { readonly set: GroupSet; readonly atMs: number } | undefined;
}

export interface IpfailState {
  giveUp: { readonly set: GroupSet; readonly atMs: number } | undefined;
  /** The handover was not possible while the cluster was in transition. The ping nodes are counted again when the peer is stable. */
  postponed: boolean;
  countAgainAtMs: number | undefined;
}

export interface R1State {
  phase: R1Phase;
  holds: Held;
  readonly groups: Map<string, RunState>;
  readonly jobs: Job[];

  otherHolds: Held;
  otherStable: boolean;
  /** The peer has reported what it holds since it last started. */
  otherKnown: boolean;
  /** The peer has announced that it stops groups, and has not reported that it did. */
  otherReleasing: boolean;
  /** The peer has said goodbye and has not started since. */
  peerLeft: boolean;
  /** The dead node that was handled already. */
  buried: string | undefined;
  lastReport: Position | undefined;
  /** The latest `ask_resources` of the peer. An older one belongs to an exchange that is over. */
  lastAsk: Position | undefined;
  /** This node stopped waiting for a set that the peer offered. The peer may have stopped those groups nevertheless. */
  missedOffer: boolean;

  localTakeoverAtMs: number | undefined;
  startingAgainAtMs: number | undefined;
  announceDue: boolean;
  standby: Standby;
  standbySerial: number;
  needsFailback: boolean;
  failbackNotBeforeMs: number;
  /** The node that must be fenced before its groups are taken. */
  fence: { readonly node: string } | undefined;
  /** When to offer a set to the peer because one of its groups failed to start here. */
  readonly failedStarts: Map<"local" | "foreign", number>;

  /** The sets that both nodes claim, when to settle that, and whether the peer was asked to give them up. */
  bothOwn: { readonly held: Held; readonly atMs: number; readonly asked: boolean } | undefined;
  unclaimedAtMs: number | undefined;
  /** When to ask a peer that has not reported what it holds. */
  unknownAtMs: number | undefined;
  /** This node was suspended, and only listens until this time. */
  listensUntilMs: number | undefined;
  /** Whether the last report said that this node is not stable, and when to repeat that it is stable again. */
  unstableSaid: boolean;
  sayAgainAtMs: number | undefined;
  probeAtMs: number | undefined;
  /** Only with auto_failback legacy: when to assume that a peer that came back does not restart itself. */
  legacyHealAtMs: number | undefined;
  /** Only with auto_failback legacy: groups that were requested from the peer, and when to repeat each request. */
  readonly ipRequests: Map<string, number>;

  request: PendingRequest | undefined;
  readonly stops: number[];
  stopPatienceAtMs: number | undefined;
  released: boolean;
  readonly ipfail: IpfailState;
}

export function initialState(init: R1Init): R1State {
  const holding = new Set(init.holding);
  const started = new Set(init.holding.filter((key) => init.unfinished?.includes(key) !== true));
  const held = init.groups.filter((group) => holding.has(group.key));
  const nothingAtHome = !init.groups.some((group) => isLocal(group, init.self));
  const holds = init.stable
    ? {
        // An empty set is held by its home node; otherwise heartbeat complains that it has no owner.
        local: nothingAtHome || held.some((group) => isLocal(group, init.self)),
        foreign: held.some((group) => !isLocal(group, init.self)),
      }
    : NONE;
  return {
    phase: init.stable ? "stable" : "init",
    holds,
    groups: new Map(init.groups.map((group) => [group.key, started.has(group.key) ? "started" : "stopped"])),
    jobs: [],
    otherHolds: NONE,
    otherStable: false,
    otherKnown: false,
    otherReleasing: false,
    peerLeft: false,
    buried: undefined,
    lastReport: undefined,
    lastAsk: undefined,
    missedOffer: false,
    localTakeoverAtMs: undefined,
    startingAgainAtMs: undefined,
    announceDue: init.stable,
    standby: { kind: "none" },
    standbySerial: 0,
    needsFailback: holds.foreign,
    failbackNotBeforeMs: 0,
    fence: undefined,
    failedStarts: new Map(),
    bothOwn: undefined,
    unclaimedAtMs: undefined,
    unknownAtMs: undefined,
    listensUntilMs: undefined,
    unstableSaid: false,
    sayAgainAtMs: undefined,
    probeAtMs: undefined,
    legacyHealAtMs: undefined,
    ipRequests: new Map(),
    request: undefined,
    stops: [],
    stopPatienceAtMs: undefined,
    released: false,
    ipfail: { giveUp: undefined, postponed: false, countAgainAtMs: undefined },
  };
}

/** The next time limit; 0 when something is due now, Infinity when there is none. */
export function nextTimer(state: R1State, nowMs: number): number {
  if (state.released) return Infinity;
  if (state.listensUntilMs !== undefined) return state.listensUntilMs;
  if (state.announceDue) return 0;
  const standbyMs = "untilMs" in state.standby ? state.standby.untilMs : undefined;
  const failbackMs = state.needsFailback ? state.failbackNotBeforeMs : undefined;
  const timers = [
    state.localTakeoverAtMs,
    state.startingAgainAtMs,
    standbyMs,
    failbackMs,
    state.bothOwn?.atMs,
    state.unclaimedAtMs,
    state.unknownAtMs,
    state.probeAtMs,
    state.sayAgainAtMs,
    state.legacyHealAtMs,
    state.request?.untilMs,
    state.request?.again?.atMs,
    state.stopPatienceAtMs,
    state.ipfail.giveUp?.atMs,
    state.ipfail.countAgainAtMs,
    state.jobs[0]?.retryAtMs,
    ...state.failedStarts.values(),
    ...state.ipRequests.values(),
  ];
  // A timer in the past is left out: its action waits for another input, not for the clock.
  return Math.min(Infinity, ...timers.filter((timer) => timer !== undefined && timer > nowMs).map(Number));
}

/** Inputs and outputs of the state machine. */
export interface R1Init {
  readonly self: string;
  /** All normal nodes in the order of the configuration, this node included. The protocol is made for two nodes. */
  readonly nodes: readonly string[];
  readonly groups: readonly GroupSpec[];
  readonly failback: Failback;
  readonly keepaliveMs: number;
  readonly ipfail: boolean;
  /** Whether fence devices are configured. */
  readonly fencing: boolean;
  /** Keys of the groups that run here already. */
  readonly holding: readonly string[];
  /** Those of `holding` that are still starting. */
  readonly unfinished?: readonly string[];
  /** This node was active before, under another protocol: it begins in the phase `stable`, and tells the peer. */
  readonly stable: boolean;
}

/** The requests of operators that the protocol supports. */
export type R1Request = Extract<OperatorRequest, { kind: "standby" | "takeover" | "stop" }>;

export type R1Input =
  | { readonly kind: "tick" }
  /** This node became active. */
  | { readonly kind: "self.active" }
  | Extract<PolicyInput, { kind: "node.changed" }>
  /** A message of a peer, never of this node. */
  | { readonly kind: "message.delivered"; readonly from: string; readonly message: Message }
  /** The runner has finished a `group.start` or `group.stop`. */
  | {
      readonly kind: "group.reported";
      readonly key: string;
      readonly state: "started" | "stopped" | "failed";
      readonly reason?: string;
    }
  /** A group fails so often here that it should run on the other node. */
  | { readonly kind: "group.failing"; readonly key: string; readonly reason: string }
  /** An operator has cleaned up the failures of the group. */
  | { readonly kind: "group.cleaned"; readonly key: string }
  /** This node was suspended for so long that the peer may have declared it dead. Messages that arrived meanwhile have not been read yet. */
  | { readonly kind: "self.away" }
  | { readonly kind: "fence.reported"; readonly node: string; readonly ok: boolean; readonly reason: string }
  | { readonly kind: "operator.requested"; readonly id: number; readonly request: R1Request };

export type R1Output =
  | { readonly kind: "message.send"; readonly message: Message; readonly to?: string }
  /** Answered by `group.reported`. Only one start or stop is pending at a time. */
  | { readonly kind: "group.start"; readonly key: string }
  /** `urgent`: the peer runs the group too, so the stop waits for nothing. */
  | { readonly kind: "group.stop"; readonly key: string; readonly urgent?: boolean }
  /** The group may have run on the peer too, so its addresses must be announced again. Not answered. */
  | { readonly kind: "group.announce"; readonly key: string }
  /** Answered by `fence.reported` for each attempt until one succeeds. */
  | { readonly kind: "fence.request"; readonly node: string }
  | Extract<PolicyOutput, { kind: "operator.answered" | "event" }>
  /** The stop is complete: all groups have stopped, and `shutdone` was sent. */
  | { readonly kind: "released" };

type R1Phase = "init" | "starting" | "both-starting" | "reports-received" | "stable" | "shutdown";

export interface R1GroupView {
  readonly key: string;
  readonly home: string;
  /** The state on this node. */
  readonly state: RunState;
  /** This node if it runs the group or is about to; else the node that reports its set. */
  readonly owner: string | undefined;
}

export interface R1View {
  readonly phase: R1Phase;
  /** True when nothing moves or is about to. */
  readonly stable: boolean;
  /** What the node waits for, or why it is stable, as a sentence. */
  readonly why: string;
  readonly holds: HeldText;
  readonly otherHolds: HeldText;
  readonly otherStable: boolean;
  readonly groups: readonly R1GroupView[];
}

/** Time limits and bounds of the R1 protocol. Those up to `healRestartMs` are heartbeat's own. */
export const R1_TIMINGS = {
  /** When both nodes are starting, how long each waits for a stable one before it takes its own groups. */
  localTakeoverMs: 10_000,
  /** How long `me` waits for `other`, and `other` for the report that the set is being stopped, which follows at once. */
  standbyReplyMs: 10_000,
  /** How long a node waits for `done` after the other one has reported that it stops the set, and for the answering `done`. */
  standbyDoneMs: 3_600_000,
  failbackRetryMs: 1000,
  /** After a failed start, the set of the group is offered to the peer after this time. */
  failedStartStandbyMs: 30_000,
  /** A heartbeat that notices a healed partition says goodbye after this time. */
  healRestartMs: 2000,
  ipfailAgainMs: 10_000,

  /** Interval at which a failed stop is repeated. */
  releaseRetryMs: 5000,
  /** Interval at which `starting` is repeated to an active peer that does not answer. */
  startingAgainMs: 10_000,
  ipRequestAgainMs: 10_000,
  /** Time between the reports `isstable=0` and `isstable=1`, which make the peer report what it holds. */
  probeMs: 1000,
  /** Interval at which an active peer that has not reported what it holds is asked for it. */
  unknownMs: 5000,
  /** The report that this node is stable again is repeated after this time, because heartbeat keeps the report that arrives last. */
  sayAgainMs: 2000,
  /** Extra time for a peer that came back, before this node stops the groups that both hold. */
  bothOwnMarginMs: 1000,
  /** After a takeover request heartbeat runs a script and then offers the groups. If it has not done so within this time, it will not. */
  bothOwnAnswerMs: 3000,
  /** A takeover request without a reaction is repeated once after this time. */
  takeoverAgainMs: 5000,
  /** How long both nodes must be quiet before this node takes its own groups that no node holds. For the peer's groups it is twice as long. */
  unclaimedMs: 5000,
  /** How long a stop waits for a standby to finish. */
  stopPatienceMs: 30_000,
  /** Requests of operators that may be waiting at once. */
  waitingStops: 16,
} as const;
