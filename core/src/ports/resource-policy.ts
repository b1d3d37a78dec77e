// The resource policy decides which node runs which group. It is a state machine without I/O, on top of membership and agents.
import type { AttributesView } from "./attributes.js";
import type { AgreementView, ClusterRecord, RecordChange } from "./cluster-record.js";
import type { EngineEvent } from "./events.js";
import type { FenceCaseView, FenceResult, FencingRules } from "./fencing.js";
import type { FormerDaemon, NodeState, NodeView, SelfJudgement } from "./membership.js";
import type { Message } from "./message.js";
import type { PlacementRules } from "./placement-rules.js";
import { token, type Token } from "./plugin.js";
import type { NamedQuorumAnswer, QuorumQuestion, VotingRule } from "./quorum.js";
import type {
  AgentAction,
  OperationOptions,
  OperationResult,
  RecoveryRules,
  ResourceAction,
} from "./resource-agent.js";
import type { MailboxContent, WatchdogRules, WatchdogState, WatchdogView } from "./watchdog.js";

/** A resource of a group: its name in the configuration, and the agent that manages it. */
export interface GroupMember {
  readonly name: string;
  readonly agent: string;
  /** Rules that are configured for this resource. The policy's defaults apply to the others. */
  readonly rules?: Partial<RecoveryRules>;
  /** The agent can prepare it for a quick start while it is stopped (`supports.warm`). */
  readonly canWarm?: boolean;
  /** It may run on two nodes while its group moves: as configured, or else as its agent says (`supports.handover`). */
  readonly canHandOver?: boolean;
  /** Clients reach the services through it (`supports.announce`). */
  readonly isAddress?: boolean;
  /** The agent can ask the network whether another host serves it (`supports.elsewhere`). */
  readonly tellsElsewhere?: boolean;
  /** The agent can probe its owner, and take it over early (`supports.probe`). */
  readonly canProbe?: boolean;
  /** The agent can promote it (`supports.promote`). */
  readonly canPromote?: boolean;
  /** The agent's status may never report that it runs (`supports.silentStatus`). */
  readonly silentStatus?: boolean;
}

/** Resources that run together on one node: started in order, stopped in the reverse order. */
export interface GroupSpec {
  /** The unique name. Groups in haresources have none, so it is their first resource as written there. */
  readonly key: string;
  /** The preferred node. */
  readonly home: string;
  readonly resources: readonly GroupMember[];
  /** Whether its services that may run on two nodes also run on the next node. Absent: only while its owner is missing. */
  readonly warm?: boolean;
  /** Set for a copy of this group, which runs only on `home`. Absent: the group runs once, on any node. */
  readonly copyOf?: string;
  /** Set by the policy: no harm is done if the group runs twice. Absent: it is exclusive. */
  readonly isStateless?: true;
  /** Set by the policy: a mandatory constraint ties the group to another one. Absent: none does. */
  readonly isBound?: true;
}

export type Failback = "on" | "off" | "legacy";
/**
 * What a node does when it reaches no peer and has no quorum. `hold`: it keeps its groups and takes over the others, like heartbeat. `release`: it
 * stops all groups. `fence`: it keeps its groups, and fences its peers before it takes over theirs. `freeze`: it keeps its groups and takes over
 * none; this also applies to the smaller side of a partition that still has several nodes.
 */
export type IsolationPolicy = "hold" | "release" | "fence" | "freeze";
/** Groups from the point of view of one node. `local`: those whose home it is. `foreign`: all others. */
export type GroupSet = "all" | "local" | "foreign";

export type OperatorRequest =
  | { readonly kind: "standby"; readonly set: GroupSet }
  | { readonly kind: "takeover"; readonly set: GroupSet }
  /**
   * Forgets the failures of a group or a resource on every node; without a name, all failures. Groups that stayed stopped because of them start
   * again.
   */
  | {
      readonly kind: "cleanup";
      readonly name?: string;
      /** The other nodes keep their failures. */
      readonly onlyHere?: boolean;
    }
  /**
   * Moves one group, named by its key or one of its resources, to a node; without a node, to the next one that can run it. With `forMs` the
   * group stays there for so long. Without, it is moved once; if the rules of the policy `placement` would move it straight back, the node stays
   * preferred until the move is cleared.
   */
  | { readonly kind: "move"; readonly group: string; readonly to?: string; readonly forMs?: number }
  /**
   * Changes the cluster state. Completed when the cluster has reached the state that follows from the change. Names of resources stand for their
   * groups. Only while the view has a `record`.
   */
  | {
      readonly kind: "record";
      readonly change: RecordChange;
      /** Completed as soon as all nodes have the change, as with `Attributes.write`. For agents, for whose operation the cluster may be waiting. */
      readonly recordOnly?: boolean;
    }
  /** Restarts a resource on its node, with all resources that were started after it; or a whole group. */
  | { readonly kind: "restart"; readonly name: string }
  /** Fences a node with the devices of this node, whether it is dead or alive. */
  | { readonly kind: "fence"; readonly node: string }
  /** An operator confirms that the node is off. */
  | { readonly kind: "fence-confirm"; readonly node: string }
  | { readonly kind: "stop" };

export interface PolicyInit {
  readonly self: string;
  readonly nodes: readonly string[];
  readonly groups: readonly GroupSpec[];
  readonly failback: Failback;
  /** Whether groups move to a peer that reaches more ping nodes. */
  readonly ipfail: boolean;
  readonly keepaliveMs: number;
  readonly operationTimeoutMs: Readonly<Record<ResourceAction, number>>;
  /** Time limit for requests of operators. An unfinished request is then answered with the reason. */
  readonly requestTimeoutMs: number;
  /** Whether fence devices are configured. */
  readonly fencing: boolean;
  /** When and how often fence devices are used. Absent: without delay, and until they succeed. */
  readonly fencingRules?: FencingRules;
  /** Needs `deadMs`. Absent: no fence ends in the watchdog. */
  readonly watchdog?: WatchdogRules;
  /** Absent: `hold`. */
  readonly isolation?: IsolationPolicy;
  /** Silence after which peers consider this node dead. Isolation is judged by it. Absent: isolation is not judged. */
  readonly deadMs?: number;
  /** Whether quorums are configured. Otherwise ping nodes serve as the quorum, if there are any. */
  readonly quorum?: boolean;
  /** The check of a quorum asks a host outside the cluster, such as a gateway or a witness. Absent: false. */
  readonly checksOutside?: boolean;
  /** Stateless groups may be taken over before `deadMs`. Every node must then be heard once in each keepalive. Absent: false. */
  readonly earlyTakeover?: boolean;
  /** Where groups may run, for a policy that places them. `groups` has the same groups, each once. */
  readonly placement?: PlacementRules;
  /** What this node saved before it restarted, if that could be read. */
  readonly restored?: unknown;
  /** `restored` may be older than what was saved last. Absent: false. */
  readonly mayBeOutdated?: boolean;
  /** The host answers with `state.saved`. Absent: a state is durable before the outputs that follow it take effect. */
  readonly confirmsSaves?: boolean;
  /** The voters on the cluster state. Needs `entropy`. Absent: there are no voters. */
  readonly voting?: VotingRule;
  /** Secret random bytes in hexadecimal, at least 32, and others at each start. */
  readonly entropy?: string;
  /** Set when this daemon goes on where another one has ended: the policy adopts the groups that run. */
  readonly continues?: FormerDaemon;
}

export type PolicyInput =
  | { readonly kind: "tick" }
  | {
      readonly kind: "node.changed";
      readonly node: string;
      readonly from: NodeState;
      readonly to: NodeState;
      readonly reason: string;
    }
  | { readonly kind: "message.delivered"; readonly from: string; readonly message: Message }
  | { readonly kind: "status.heard"; readonly from: string; readonly message: Message }
  | {
      readonly kind: "agent.reported";
      readonly id: number;
      readonly result: OperationResult;
      /** Another result follows at once. The policy may leave its decisions and outputs until then. */
      readonly moreFollow?: boolean;
    }
  | {
      readonly kind: "fence.reported";
      readonly id: number;
      readonly result: FenceResult;
      /** What the devices did, as a sentence. */
      readonly how?: string;
    }
  /** The answer of each quorum to a question. */
  | {
      readonly kind: "quorum.reported";
      readonly id: number;
      readonly answers: readonly NamedQuorumAnswer[];
    }
  /** This node was suspended, or has become isolated, or is no longer. Comes before the input that shows the consequences. */
  | { readonly kind: "self.judged"; readonly self: SelfJudgement }
  | { readonly kind: "operator.requested"; readonly id: number; readonly request: OperatorRequest }
  /** The state of the device after the first `watchdog.feed`, and whenever it changes. */
  | { readonly kind: "watchdog.reported"; readonly state: WatchdogState }
  /** This node's mailbox, about every second. The read began `tookMs` ago, or later. */
  | { readonly kind: "mailbox.read"; readonly content: MailboxContent; readonly tookMs: number }
  /** The state that came with this receipt would survive a power failure. Of several states, the host may save only the last. */
  | { readonly kind: "state.saved"; readonly receipt: unknown }
  | { readonly kind: "witness.answered"; readonly id: number; readonly answer: unknown }
  | ObstaclesChanged
  | ProcessEnded
  | PeerUnreadable
  | Reconfigured;

/** A frame has come from a peer, and its key or its kind of protection is not this node's. Repeated while such frames arrive. */
export interface PeerUnreadable {
  readonly kind: "peer.unreadable";
  readonly node: string;
  /** Why it was refused, as in the event `frame.refused`. */
  readonly reason: string;
  /** The medium has authenticated the sender. False: the frame only has the peer's address. */
  readonly isCertain: boolean;
}

/** The main process of a resource has ended, and not by a stop. Only a `status` tells whether the resource has failed. */
export interface ProcessEnded {
  readonly kind: "process.ended";
  readonly resource: string;
}

/** All resources that this node cannot serve now, each with the answer of `ResourceAgent.obstacle`. */
export interface ObstaclesChanged {
  readonly kind: "obstacles.changed";
  readonly obstacles: readonly (readonly [resource: string, reason: string])[];
  /** Resources whose obstacle has come and gone while this node had no link at all, and so was never reported. Absent: none. */
  readonly passed?: readonly string[];
}

/**
 * A changed configuration. Everything that is the same keeps running. No resource moves from one group to another, except with all resources of its
 * group, which then has another key.
 */
export interface Reconfigured {
  readonly kind: "reconfigured";
  readonly groups: readonly GroupSpec[];
  /** All configured nodes. Absent: unchanged. */
  readonly nodes?: readonly string[];
  /** The one of `nodes` that only votes. Absent: none of them. */
  readonly arbiter?: string;
  /** Absent: unchanged. */
  readonly failback?: Failback;
  readonly placement?: PlacementRules;
  /** The text in the cluster state that was applied. Absent: the change does not come from the record. */
  readonly agreed?: string;
  /** Resources whose definition changed under the same name, each with the name that the old one has until it has stopped. */
  readonly former: Readonly<Record<string, string>>;
  /** Resources whose agent can apply the changed definition while they run. Absent: none. */
  readonly reloads?: readonly string[];
}

/** An operation for an agent. */
export interface AgentOrder extends Pick<
  OperationOptions,
  "monitor" | "transition" | "notification" | "probeMs" | "needsProof" | "early" | "endsForwarding"
> {
  readonly resource: string;
  readonly action: AgentAction;
  readonly timeoutMs: number;
  /** No operator has set `timeoutMs`, so `ResourceAgent.timeLimitMs` may lengthen it. Absent: false. */
  readonly isDefaultTimeout?: boolean;
  /** For a stop: another node may run the resource already, so the stop must not wait for anything. Absent: false. */
  readonly urgent?: boolean;
  /** For an urgent stop: see `StopOptions.killAfterMs`. */
  readonly killAfterMs?: number | undefined;
  /** For a stop: a start follows, so a service is stopped even if other groups use it. Absent: false. */
  readonly restarts?: boolean;
  /** Of `warm`: see `OperationOptions.handover`. Absent: false. */
  readonly handover?: boolean;
  /** Of `warm`: see `OperationOptions.standby`. Absent: false. */
  readonly standby?: boolean;
}

export type PolicyOutput =
  | { readonly kind: "message.send"; readonly message: Message; readonly to?: string }
  | {
      readonly kind: "publish";
      readonly fields: Readonly<Record<string, string>>;
      /**
       * A few hundred bytes that every status carries, while `fields` travel beside it and only when they change. A peer whose `fields` are incomplete
       * gets a status with these instead. Absent: every status carries `fields`.
       */
      readonly brief?: Readonly<Record<string, string>>;
    }
  | ({
      readonly kind: "agent.run";
      /** Answered by `agent.reported` with the same id. */
      readonly id: number;
    } & AgentOrder)
  /** Cancels an operation that is no longer needed. It is answered by `agent.reported` nevertheless. */
  | { readonly kind: "agent.cancel"; readonly id: number }
  /** Answered by `fence.reported` with the same id. `why` is a sentence for people. `waitMs`: how long a message must stay in a mailbox. */
  | {
      readonly kind: "fence.request";
      readonly id: number;
      readonly node: string;
      readonly why?: string;
      readonly waitMs?: number;
      /** Fails without any effect unless a device says that the node is off already. */
      readonly onlyIfOff?: boolean;
    }
  /** The first one opens the device. */
  | { readonly kind: "watchdog.feed" }
  /** Resets this machine at once, or switches it off. */
  | { readonly kind: "watchdog.reset"; readonly action: "off" | "reset" }
  | { readonly kind: "mailbox.clear" }
  /** Answered by `quorum.reported` with the same id. */
  | { readonly kind: "quorum.ask"; readonly id: number; readonly question: QuorumQuestion }
  /** Only with `checksOutside`. Answered by `quorum.reported`, in which `granted` means only that the outside host has answered. */
  | { readonly kind: "quorum.check"; readonly id: number }
  /** With a `receipt`, it is answered by `state.saved`. */
  | { readonly kind: "state.persist"; readonly state: unknown; readonly receipt?: unknown }
  /** Only for the policies of the core. Answered by `witness.answered` with the same id. */
  | { readonly kind: "witness.call"; readonly id: number; readonly witness: string; readonly call: unknown }
  | {
      readonly kind: "operator.answered";
      readonly id: number;
      readonly ok: boolean;
      /** A sentence. */
      readonly reason: string;
      /** The request was not completed in time, but may still take effect. Absent: it has no effect unless it was completed. */
      readonly mayStillHappen?: boolean;
      /** False: everything was as requested already. Absent: the policy does not tell. */
      readonly changed?: boolean;
    }
  /** All groups have stopped after a `stop`, so membership may say goodbye. `clean` is false when a resource could not be stopped. */
  | { readonly kind: "released"; readonly clean: boolean }
  | { readonly kind: "event"; readonly event: EngineEvent };

export type RunState = "stopped" | "starting" | "started" | "stopping" | "failed" | "unknown";

export interface ResourceView {
  readonly name: string;
  readonly agent: string;
  /** The state on the owner, as that node reports it. */
  readonly state: RunState;
  readonly reason?: string;
  /** Only on the owner: its checks do not say whether it works, and `reason` says why. It is left as it is. */
  readonly inDoubt?: boolean;
  /** Number of failures on the owner. Absent: none. */
  readonly failures?: number;
}

/**
 * Why a group runs where it does, or does not run; for programs. `first-start`: no node has run it yet. `node-lost`, `node-late` (an
 * early takeover), `node-restarted`, `node-joining`, `node-leaving`, `node-mode` (standby or maintenance): the state of a node. `failed`: the group or one of its resources has failed.
 * `operator`, `cleanup`: an operator's request. `failback`: it returns to its home node. `pings`: another node reaches more ping nodes.
 * `partition-healed`, `unheard`: two nodes ran it. `start-order`, `stop-order`, `together`, `apart`: a constraint with another group. `placement`:
 * preferences. `isolation`: this node may not run groups. `fencing`: a node must be fenced first. `elsewhere`: another host uses its address.
 * `configuration`: it is not configured, or was changed. `protocol`: the cluster has changed to another protocol.
 */
export type GroupCause =
  | "first-start"
  | "node-lost"
  | "node-late"
  | "node-restarted"
  | "node-joining"
  | "node-leaving"
  | "node-mode"
  | "failed"
  | "operator"
  | "cleanup"
  | "failback"
  | "pings"
  | "partition-healed"
  | "unheard"
  | "start-order"
  | "stop-order"
  | "together"
  | "apart"
  | "placement"
  | "isolation"
  | "fencing"
  | "elsewhere"
  | "configuration"
  | "protocol";

export interface GroupView {
  readonly key: string;
  readonly home: string;
  /** The node that runs it, as far as this node knows. Undefined: none. */
  readonly owner: string | undefined;
  readonly state: RunState;
  readonly epoch: number;
  /** Why the group runs there, or does not run, as a sentence. */
  readonly why: string;
  /** The same for programs. Absent: the owner does not report it. */
  readonly cause?: GroupCause;
  /** Names of the nodes and groups that are involved. */
  readonly about?: readonly string[];
  readonly resources: readonly ResourceView[];
  /** Failures on each node. Absent: none, or unknown. */
  readonly failures?: readonly NodeFailures[];
  /** The nodes that cannot serve the group now, and why. Absent: none. */
  readonly obstacles?: readonly { readonly node: string; readonly reason: string }[];
  /** The node on which the services of a group with `warm` wait for a takeover. Absent: none. */
  readonly warmStandby?: {
    readonly node: string;
    readonly state: "started" | "failed";
    readonly reason?: string;
  };
  /** Set for a copy of this group, whose name is `GROUP@NODE`. Absent: the group runs once. */
  readonly copyOf?: string;
  /** The node that serves the group although it is not `started`: it hands the group over, or a change leaves the services running. Absent: none. */
  readonly servedBy?: string;
  /** It waits on its owner for a service that was stopped on purpose, as by a package manager. */
  readonly paused?: boolean;
  /** Absent: it is not promoted. */
  readonly role?: "promoted";
  /** At least one copy of its group should be promoted. Absent: none. */
  readonly promotable?: true;
  /** The group that an operator has disabled: this one, or one without which it cannot run. Absent: none. */
  readonly disabledBy?: string;
  /** Of a copy that runs and is not promoted: its agents do not permit a promotion. Absent: they do. */
  readonly unfitToPromote?: true;
  /** Of a copy: an operator has banned its promotion. Absent: not banned. */
  readonly promotionBanned?: true;
  /**
   * Of a copy whose agent has returned `promotionAttribute` or `needsNotifications`: what it has achieved last, whatever is claimed or under way.
   * Absent: it is stopped, or its node is known to run nothing.
   */
  readonly runsAs?: "started" | "promoted";
}

/** Failures of a group on one node. */
export interface NodeFailures {
  readonly node: string;
  /** Sum of the failures of all its resources. */
  readonly count: number;
  /** The group moves to this node only when no other node can run it. */
  readonly exhausted: boolean;
}

/** Whether this node may run groups although it does not reach all peers, and why. */
export interface IsolationView {
  readonly policy: IsolationPolicy;
  /** The rule that applies, with its name in docs/internals/engine-rules.md. */
  readonly rule: string;
  readonly serves: boolean;
  /** A sentence. */
  readonly why: string;
  /** The last answer of each quorum, if it was asked recently. */
  readonly quorum: readonly NamedQuorumAnswer[];
}

export interface PolicyView {
  /** True when no group is moving or about to move. */
  readonly stable: boolean;
  /** What the cluster is waiting for, or why it is stable, as a sentence. */
  readonly why: string;
  readonly groups: readonly GroupView[];
  /** The groups that one node has offered or released to another, which has not started them yet. Absent: none. */
  readonly handovers?: readonly string[];
  /** The groups that go on serving on this node while it tries a change of their resources. Absent: none. */
  readonly trials?: readonly string[];
  /** Nodes that must be fenced and have not been fenced yet. Absent: none. */
  readonly fencing?: readonly FenceCaseView[];
  /** Of every node, this one first. Absent: no fence ends in the watchdog. */
  readonly watchdogs?: readonly WatchdogView[];
  /** Peers that this node hears, and that report that they do not reach it. Absent: none. */
  readonly unheardBy?: readonly string[];
  /** Absent: this policy does not judge isolation. */
  readonly isolation?: IsolationView;
  /** The node that writes the cluster state and, unless `byHome`, places the groups of the whole cluster. Absent: none, or unknown. */
  readonly coordinator?: string;
  /** Groups run on their home nodes, and move without a coordinator. Absent: false. */
  readonly byHome?: true;
  /** The cluster state. Absent: this policy has none, or it is suspended. */
  readonly record?: ClusterRecord;
  /** Absent: this policy has no cluster state. */
  readonly agreement?: AgreementView;
  /** A record that is not in force, because a peer would not obey it. `why` is a sentence that names the peer. */
  readonly suspended?: { readonly record: ClusterRecord; readonly why: string };
  /** Absent: this policy has none. */
  readonly attributes?: AttributesView;
}

/** An action that would follow from other rules. */
export interface PlannedAction {
  /** Unique in its plan, and readable: `start web on alpha`. */
  readonly id: string;
  readonly kind: "fence" | "stop" | "start" | "promote" | "demote";
  readonly node: string;
  /** Absent for `fence`. */
  readonly group?: string;
  /** Ids of the actions that must be completed before this one. */
  readonly after: readonly string[];
  /** With `stop` and `start`: both are one switchover, in which connections are kept. */
  readonly handover?: true;
  /** A sentence. */
  readonly why: string;
}

/** What a request of an operator would cause now, or the reason why it would be refused. */
export type RequestPlan = { readonly actions: readonly PlannedAction[] } | { readonly refused: string };

export interface PolicyMachine {
  /** `nodes` is the present view of membership. */
  step(input: PolicyInput, nodes: readonly NodeView[], nowMs: number): readonly PolicyOutput[];
  /** When the next `tick` is needed; Infinity when only another input can change something. */
  deadline(): number;
  view(nodes: readonly NodeView[]): PolicyView;
  /** The actions to which other rules of placement would lead now. Changes nothing. Absent or undefined: this policy has no rules. */
  preview?(placement: PlacementRules): readonly PlannedAction[] | undefined;
  /** The plan for a request. Changes nothing. Absent or undefined: this policy cannot tell. */
  plan?(request: OperatorRequest, nodes: readonly NodeView[]): RequestPlan | undefined;
  /** Fields to add to a status message that is being sent. Unlike published ones they may differ each time. */
  stamp?(
    status: Message,
    nodes: readonly NodeView[],
    nowMs: number,
  ): Readonly<Record<string, string>> | undefined;
  /** Violated invariants, as sentences. If there are any, the node must release all resources and exit. */
  violations(): readonly string[];
  /** Versioned JSON. */
  snapshot(): unknown;
  /**
   * Continues from a `snapshot` of a machine that was created with the same init. Called before the first step. Throws when that is not possible.
   * Absent: the policy can only run on a host that keeps it in memory.
   */
  resume?(snapshot: unknown): void;
  /** As `MembershipMachine.continuation`. */
  continuation?(nowMs: number): unknown;
}

/** Creates policy machines. They do no I/O and have no timers, clock or random source. */
export interface ResourcePolicy {
  create(init: PolicyInit): PolicyMachine;
}

export const ResourcePolicy: Token<ResourcePolicy> = token<ResourcePolicy>("resource-policy", 1);
