// The interface between the running cluster and the rest of the daemon: status, operators' requests, reconfiguration, stop.
import type {
  Cluster,
  Answer,
  ClusterModel,
  FenceDesk,
  PluginUse,
  TransportRenewal,
  ClusterHost,
} from "@systole/core";
import type {
  ClusterAccess,
  KeyRequest,
  MemberChange,
  NodeRequest,
  OperatorRequest,
  PlacementRules,
  PlannedAction,
  RequestPlan,
  ResourceAgent,
} from "@systole/core/ports";
import type { SpanRecorder } from "@systole/core/spans";
import type { PluginSupervisor } from "../plugins/hosting/plugin-supervisor.js";
import type { ClusterStatus } from "../status/status-document.js";
import type { Alert, StatusDocument } from "../status/status-schema.js";
import type { PlanDocument } from "./answer-schema.js";
import type { Author } from "./author.js";
import type { NodeAnswer } from "./call-answers.js";
import type { PlanQuestion, CallQuestion, Operation, RoutedOperation } from "./protocol.js";

export type { Answer };

export type Review = NonNullable<ClusterHost["review"]>;

export interface RunningPlugin {
  readonly name: string;
  /** Its name or path in the configuration. */
  readonly configuredAs: string;
  /** Of a packed plugin. */
  readonly supervisor?: Pick<PluginSupervisor, "isStarting" | "agents" | "whyUnusable"> | undefined;
}

/** A cluster that runs in this process. */
export interface ClusterHandle {
  /** The plugins with which the daemon has started. */
  readonly plugins?: readonly RunningPlugin[];
  readonly composed?: Cluster["composed"];
  /** Returns the present state without waiting. */
  status(): ClusterStatus;
  /** Who has served each group when, as this node has seen it. */
  readonly spans: SpanRecorder;
  /** Each of these adds to the alerts of the status, on every node. They are asked for each status, so they only read memory, and do not call `status`. */
  readonly problemSources: Set<(status: ClusterStatus) => readonly Alert[]>;
  /** A request that may move a group, also a stop, waits for each of these. They never reject. */
  readonly beforeMoves: Set<(request: OperatorRequest, hasObstacles: boolean) => Promise<void>>;
  /** This node prepares a resource for a switchover after each of these. They never reject. */
  readonly beforeHandovers: Set<(resource: string) => Promise<void>>;
  /** Each may show that a node which is unreachable still serves an address. They never reject. */
  readonly portProbes: Set<(resource: string, withinMs?: number) => Promise<boolean>>;
  /** The results of the operations of services pass through each of these. One that rejects changes nothing. */
  readonly reviews: Set<Review>;
  /** As `AddressGuard.holdUnits`. */
  readonly guardUnits?: (names: readonly string[]) => void;
  /** As `Cluster.setObstacles`. Replaces the last ones of that feature. */
  setObstacles(reasons: ReadonlyMap<string, string>, feature: string): void;
  /** Updates `disks` and `quorums` of the status. `anew`: a recent result does not count. Never rejects. */
  look(options?: { readonly onlyDisks?: boolean; readonly anew?: boolean }): Promise<void>;
  /**
   * Resolves when the request is done or refused. When `signal` aborts, the caller has stopped waiting: resolve at once; the
   * operation may continue. After a `stop` was accepted, `done` resolves.
   */
  request(request: OperatorRequest, signal: AbortSignal): Promise<Answer>;
  /** The agent of that name, which a group must use. */
  agent?(name: string): ResourceAgent;
  /** For the copies of replicated resources on this node. Their views are in the status. */
  readonly replicas?: Omit<Cluster["replicas"], "views">;
  /** The fence devices and the history of fencing. */
  readonly fencing: FenceDesk;
  /** Adds or deletes nodes, or changes weight or site of one, on all nodes. Resolves when it is done or refused. */
  editNodes(request: NodeRequest): Promise<Answer>;
  /** Returns the actions that these rules would cause, and changes nothing. Undefined: the policy places no groups by rules. */
  preview(placement: PlacementRules): readonly PlannedAction[] | undefined;
  /** Returns what a request would cause now, and changes nothing. Undefined: the policy cannot predict it. */
  planRequest(request: OperatorRequest): RequestPlan | undefined;
  /**
   * Replaces the groups, resources and placement rules. Throws a `SystoleError`, and changes nothing, when it cannot.
   * `agreed`: the configuration text in the cluster state that this change applies.
   */
  reconfigure(model: ClusterModel, agreed?: string): Promise<void>;
  /** Calls `listener` when the cluster state may have changed. */
  onRecord(listener: () => void): void;
  /** Calls `listener` when a peer says that it has deleted this node, or revoked its key. */
  onExpelled(listener: () => void): void;
  /** Messages from and to the daemons of the other nodes. */
  readonly access: Pick<ClusterAccess, "watch" | "send">;
  /**
   * Signs and verifies with other keys from now on. `use` is the authenticator's plugin and its configuration. Throws a
   * `SystoleError`, and keeps the old keys, when it cannot.
   */
  renewKeys(use: PluginUse): Promise<void>;
  /** As `Cluster.renewTransports`. */
  renewTransports(renewal: TransportRenewal): Promise<void>;
  /** As `Transport.sendAlsoTo`. */
  sendAlsoTo?(node: string, address: string): void;
  /** Changes the sealing keys or the sealing mode. Resolves when the change is done, has begun, or is refused. */
  changeKeys(request: KeyRequest): Promise<Answer>;
  /** Ends the work of this daemon without stopping its groups. After an answer that is ok the process must end at once. */
  readonly depart: Cluster["depart"];
  /** Stops the groups of this node and leaves the cluster. Idempotent; `done` resolves. */
  stop(): Promise<void>;
  /** Resolves when this node has left the cluster, for whatever reason. Never rejects. */
  readonly done: Promise<{ readonly exitCode: number; readonly reason: string }>;
}

/** Operations on the daemon's configuration and keys. */
export interface DaemonRequests {
  /** A peer can `apply` a configuration to this node, and so run programs here. Absent: false. */
  readonly acceptsApply?: () => boolean;
  readonly shared?: {
    /** The systole.yaml by which this node runs. */
    text(): string | undefined;
    /** For the service `revisions`. Throws if this node accepts no configuration from others. */
    answer(question: object, from: string): Promise<unknown>;
    /** The files of this node that have edits which were not applied. Throws like `answer`. */
    edited(): Promise<readonly string[]>;
    /** Resolves when this node uses the configuration and the keys in its record. */
    followed(): Promise<void>;
  };
  /** Returns what another configuration would change. Changes nothing. */
  plan(systoleYaml: PlanQuestion["systoleYaml"], how?: ApplyHow): Promise<PlanDocument>;
  /** Applies another configuration on every node, or on none. */
  apply(systoleYaml: PlanQuestion["systoleYaml"], signal: AbortSignal, how?: ApplyHow): Promise<ApplyAnswer>;
  /** Adds or deletes nodes, or changes weight or site of one, on all nodes. */
  editNodes(edit: NodeEdit, signal: AbortSignal): Promise<Answer>;
  /** Reads the configuration and the keys again. */
  reload(): Promise<Answer>;
  /** Reads the keys and the sealing mode again, but not the rest of the configuration. */
  reloadKeys(): Promise<Answer>;
  /** As `RunningConfiguration.editFile`. */
  editFile(edit: (text: string) => string, options?: { readonly isInEffect: boolean }): Promise<boolean>;
  /** Replaces this daemon by a new one that adopts the groups. Resolves shortly before that, or when it is refused. */
  restart(how?: Restart): Promise<Answer>;
}

export interface ApplyHow {
  /** The file may take back what others have applied since it was written. */
  readonly overwrite?: boolean | undefined;
  /** The revision from which a command has made the text. It is refused if that is no longer the current one. */
  readonly base?: string | undefined;
  /** False: the change stays although a group has failed with it. */
  readonly undo?: boolean | undefined;
  /** New addresses of nodes are not tried, and new daemons need not adopt their groups. */
  readonly force?: boolean | undefined;
  /** Only this node loads the file. */
  readonly local?: boolean | undefined;
  readonly author?: Author | undefined;
  readonly timeoutMs?: number | undefined;
}

export interface ApplyAnswer extends Answer {
  /** The change is recorded, and the command must ask for its progress, because the daemon is about to be replaced. */
  readonly ticket?: unknown;
  /** It was refused because of another change, and may pass when that is over. A daemon of 1.2 does not tell. */
  readonly isCollision?: true;
}

/** `isExamined`: the installed program has just examined the configuration with which it will start. */
export type Restart = Parameters<Cluster["depart"]>[0] & { readonly isExamined?: boolean };

export interface NodeEdit {
  readonly edit: NodeRequest;
  /** Of nodes that are added, by name. */
  readonly addresses?: undefined | Readonly<Record<string, readonly string[]>>;
  /** What a node that is added needs under `overrides`. */
  readonly overrides?: readonly { path: string[]; after?: unknown }[];
  /** Recorded in the same change. The nodes then agree on a configuration, even if they have not shared one so far. */
  readonly members?: MemberChange;
  readonly author?: undefined | Author;
  /** The operator vouches that the nodes to delete are off. */
  readonly force?: undefined | boolean;
  /** Nodes that are deleted, and still run, are stopped first. */
  readonly stop?: undefined | boolean;
}

/** The operations that need the daemons of the other nodes. */
export interface PeerAccess {
  request(question: CallQuestion, isReader: boolean): Promise<readonly NodeAnswer[]>;
  /** Adds what the peers report to the status of this node. */
  withPeers(looked?: Promise<void>): Promise<StatusDocument | undefined>;
  /** Lets the features refuse the operation, or act before and after it. */
  wrap?(operation: Operation, perform: () => Promise<Answer>): Promise<Answer>;
  /** Performs the operation on the node that it concerns. */
  route(operation: RoutedOperation, signal: AbortSignal): Promise<Answer>;
}
