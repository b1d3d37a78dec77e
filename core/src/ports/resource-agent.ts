// Resource agents, which start, stop and monitor one kind of resource; the rules for recovery that an operator can set; and descriptions of agents.
import { token, type Token } from "./plugin.js";

/** A resource that an agent manages. */
export interface ResourceSpec {
  /** Unique within the cluster, as written in the configuration, for example `10.10.180.220/24/eth0:0`. */
  readonly name: string;
  /** Positional arguments in order; `Filesystem::/dev/sda1::/data` has two. */
  readonly args: readonly string[];
  /** Named parameters, for agents that support them. */
  readonly parameters: Readonly<Record<string, string>>;
  /** Further parameters that are secret: the absolute path of the file with each value. Absent: none. */
  readonly parameterFiles?: Readonly<Record<string, string>>;
  /** Set for one of several copies. Absent: the resource runs once in the cluster. */
  readonly clone?: {
    /** Maximum number of copies in the cluster, and on one node. */
    readonly copies: number;
    readonly perNode: number;
    /** The number of this copy, counted from 0. No other copy in the cluster has it. */
    readonly instance: number;
  };
  /** Set for one of several copies, some of which are promoted. Absent: the resource is never promoted. */
  readonly promotable?: {
    /** Maximum number of copies in the cluster. */
    readonly copies: number;
    /** Number of promoted copies. */
    readonly promoted: number;
    /** Maximum number of promoted copies on one node. Absent: 1. */
    readonly perNode?: number;
  };
}

/** The operations of a copy about which all copies are notified, in the order in which they follow each other within one transition. */
export const NOTIFIED_ACTIONS = ["demote", "stop", "start", "promote"] as const;
export type NotifiedAction = (typeof NOTIFIED_ACTIONS)[number];

/**
 * A change of the copies of a resource, such as a switchover, as lists of nodes: where copies ran when it began, and where each action has been or is
 * about to be carried out.
 */
export type Transition = Readonly<Record<"promoted" | "unpromoted" | NotifiedAction, readonly string[]>>;

/** A copy, on this node or another one, is about to carry out an action (`pre`), or has done so (`post`). */
export interface CopyNotification {
  readonly when: "pre" | "post";
  readonly action: NotifiedAction;
}

export type ResourceAction =
  | "start"
  | "stop"
  | "status"
  | "announce"
  | "warm"
  | "elsewhere"
  | "promote"
  | "demote";

/** Every operation of an agent. `drain` has the node's time limit of `stop`, and `adopt`, `notify` and `reload` have that of `start`. */
export type AgentAction = ResourceAction | "drain" | "adopt" | "notify" | "reload";

/** `running`: it works completely. `stopped`: nothing of it runs on this node. `failed`: a part of it runs, or it does not work. */
export type ResourceState = "running" | "stopped" | "failed";

export type OperationResult =
  | {
      readonly ok: true;
      readonly state: ResourceState;
      /** Why it has `failed`, as a sentence for operators. */
      readonly reason?: string;
      /** This copy is promoted. Absent: it is not. */
      readonly role?: "promoted";
      /** How suitable this node is for promoting the resource, a whole number. Negative: not suitable. Absent: unchanged. */
      readonly promotionScore?: number;
      /**
       * Of `status`, in any state: the promotion score of a node is the value of this attribute, so that other nodes can set it too. Without a value the
       * node is not suitable. Absent: the score is `promotionScore`.
       */
      readonly promotionAttribute?: string;
      /** Of `status`, in any state: the copies of this resource need `notify`. Absent: they do not. */
      readonly needsNotifications?: boolean;
      /** With `stopped`: a switchover has left it running without serving its group. A `stop` ends it. */
      readonly idle?: boolean;
      /**
       * Of `status`, unless `running`: who has stopped it on purpose and is still at work, such as `the package manager`. It is started again when
       * `status` no longer says so, and that is no failure.
       */
      readonly pausedBy?: string;
      /**
       * With `running`, of `start` and `status`: the id of the service's main process on this node. When it ends, the resource is monitored at once;
       * that `status` may name a successor. Absent: only the regular monitor finds the end.
       */
      readonly pid?: number;
      /**
       * With `running`, of `elsewhere` with `needsProof`: whether the host itself has answered. False: only ARP or neighbour discovery was answered, which
       * a switch may do for a dead machine.
       */
      readonly isProven?: boolean;
      /** With `running`, of `elsewhere` with `probeMs`: after a `start` with `early`, older connections would reach the host that has answered. */
      readonly canForward?: boolean;
      /** Added by the runtime, not by agents: the time limit of this operation, if `ResourceAgent.timeLimitMs` has lengthened it. */
      readonly timeLimitMs?: number;
    }
  | {
      readonly ok: false;
      /**
       * `timeout`: it did not end in time, and may have taken effect. `not-here`: this node cannot run it, but another may. `error`: it failed.
       * `unknown`, of `status`: something other than the resource does not answer, such as the API of a cloud. The resource is left as it is, however
       * long that lasts. Of other operations it means the same as `error`.
       */
      readonly kind: "timeout" | "not-here" | "error" | "unknown";
      /** A sentence for operators, with the output of the program if there is any. */
      readonly reason: string;
      /** With `unknown`: this machine lacks process ids, descriptors or memory. Such a stop or reload is repeated, and leads to no fence or restart. */
      readonly isShortage?: boolean;
    };

/** Information about an operation, for agents whose work is done outside the node. */
export interface OperationOptions {
  /** The node that starts or stops the resource. */
  readonly node?: string;
  /** The signal aborts after this time at the latest. */
  readonly withinMs?: number;
  /**
   * Of `warm`, with `supports.handover`: the group is about to move to this node or from it, or this node stands by for it. A stopped resource starts without serving the group. One
   * that serves runs on without serving, so that work in progress can end; a later `stop` ends it. Both then count as `stopped`. An agent that cannot
   * do this now changes nothing, and answers with the state.
   */
  readonly handover?: boolean;
  /** With `handover`: this node stands by, so it lacks the group's addresses. The call is repeated at the monitor interval. */
  readonly standby?: boolean;
  /** Of `status`, for a resource that was started here: the pause between its checks, and whether it should be promoted. Absent: a single check. */
  readonly monitor?: { readonly everyMs: number; readonly role?: "promoted" };
  /** Of `elsewhere`, with `supports.probe`: ask for only this long, and remember the host that answers. */
  readonly probeMs?: number;
  /** Of `elsewhere`: say in `isProven` whether the host that answers is alive. */
  readonly needsProof?: boolean;
  /** Of `start`, with `supports.probe`: the host that answered the last probe may be alive, so forward its connections to it. */
  readonly early?: boolean;
  /** Of `announce`, with `supports.probe`: that host is dead, so forward nothing to it any more. */
  readonly endsForwarding?: boolean;
  /** With `needsNotifications`, of `notify` and of the actions that are notified: the transition that the operation belongs to. */
  readonly transition?: Transition;
  /** Of `notify`. */
  readonly notification?: CopyNotification;
}

export interface StopOptions extends OperationOptions {
  /** Another node may run the resource already, or no user reaches it: end it at once, without finishing the work of users. Absent: a normal stop. */
  readonly urgent?: boolean;
  /** With `urgent`: another node may start the resource after this time without waiting for the stop, so kill what is left by then. Absent: it waits. */
  readonly killAfterMs?: number;
}

/** What a service keeps on the disk of its node, as absolute paths of files and directories. */
export interface ServiceNeeds {
  /** What must be the same on all nodes, such as settings and certificates. Paths that do not exist, or belong to the machine, are not copied. */
  readonly configuration: readonly string[];
  /** Where it keeps what clients would miss on another node. It is never copied. */
  readonly data: readonly string[];
  /** The paths in `data` that contain only programs or pages that root has installed. `init` and `add` refuse a service with any other data. */
  readonly installed?: readonly string[];
  /** Configuration that only a file of another account than root names. It is shown to the operator, who decides whether it is copied. */
  readonly withheld?: readonly string[];
}

export interface ServiceProposal {
  readonly parameters: Readonly<Record<string, string>>;
  /** Further parameters. Each gets a file with a random secret, which all nodes share. */
  readonly secrets: readonly string[];
  /** What will happen to the service, as sentences. They are shown before anything is changed. */
  readonly notes: readonly string[];
}

export interface Admission {
  /** Names data that users have stored on this machine, and that a copy would replace. The operator must agree. Absent: there is none. */
  readonly usedData?: string;
  /** Why the service must not run with this machine's own configuration, as a sentence. The join is refused if the cluster's does not replace that. */
  readonly unsafeFiles?: string;
  readonly warnings: readonly string[];
}

export interface Release {
  /** No other node has newer data or goes on serving, so the service may accept writes here. */
  readonly hasLatestData: boolean;
  /** With `hasLatestData`: it is started too. */
  readonly starts: boolean;
}

/**
 * Manages one kind of resource. All operations are idempotent: a start of a running resource and a stop of a stopped one succeed. There is at most
 * one operation at a time for a resource, except where a capability says otherwise.
 *
 * An operation returns `{ ok: true, state }`, or `{ ok: false, kind, reason }` with a sentence for operators. Failures of the outside world are results,
 * not exceptions: their `kind` is `error`, or `not-here` if only this node cannot run the resource. When `signal` aborts, end the operation with all its
 * processes, and return the kind `timeout`. Most agents need no `options`.
 */
export interface BasicAgent {
  /** Success means that the service answers, not only that a program was started. */
  start(resource: ResourceSpec, signal: AbortSignal, options?: OperationOptions): Promise<OperationResult>;
  /** Success means that nothing of the resource is left on this node. */
  stop(resource: ResourceSpec, signal: AbortSignal, options?: StopOptions): Promise<OperationResult>;
  /** Changes nothing. If the state cannot be found out, as when an API does not answer, the `kind` is `unknown`, and the resource is left as it is. */
  status(resource: ResourceSpec, signal: AbortSignal, options?: OperationOptions): Promise<OperationResult>;
}

/** Tells the daemon how to look after the service, and when a node cannot serve it. For the contract, give the subject `obstruct`. */
export interface SupervisionCapability {
  /**
   * How long the service says that this action may take, as in its unit or its metadata. Asked before each operation for which the operator has set no
   * time limit, except an urgent stop, so it must be cheap. It can only lengthen the default, to one hour at most. Undefined: the default holds.
   */
  timeLimitMs?(resource: ResourceSpec, action: AgentAction, signal: AbortSignal): Promise<number | undefined>;
  /**
   * A new daemon goes on with a resource that the last one has started and that `status` has found. Restores what `start` keeps in memory, and changes
   * nothing that runs. Absent: the agent keeps nothing in memory.
   */
  adopt?(resource: ResourceSpec, signal: AbortSignal, options?: OperationOptions): Promise<OperationResult>;
  /**
   * The full name of the unit of systemd that runs the service on this node, also while it is stopped. The daemon keeps systemd from stopping it first
   * at shutdown, so `stop` must use `SystemdUnits`, and reports it if it runs without the cluster. Undefined: it has none.
   */
  unit?(resource: ResourceSpec, signal: AbortSignal): Promise<string | undefined>;
  /**
   * Why this node cannot serve the resource now, for a cause outside the resource, such as a network interface without a link. Undefined: it can. Asked
   * on every node, also while the resource is stopped and during other operations, so it must be cheap. A group leaves such a node if another one can
   * serve it; the copy of a clone stays.
   */
  obstacle?(resource: ResourceSpec, signal: AbortSignal): Promise<string | undefined>;
  /** Calls `changed` when an answer of `obstacle` may have changed. Returns a function that ends this. Absent: `obstacle` is asked every 10 s. */
  watch?(changed: () => void): () => void;
  /** The absolute paths of the directories that the service writes to, such as those of its logs. Every node checks that they can be written. */
  directories?(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]>;
}

/** Lets the cluster compare, copy, test and reload the service's configuration. For the contract, give the subject `spoil` and `reloaded`. */
export interface FilesCapability {
  /** The absolute paths of the files that the service reads, such as its configuration and certificates. `systole diff` and `doctor` compare them between nodes. */
  files?(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]>;
  /**
   * `systole init` and `add` put the configuration under `sync`, and they and `doctor` warn of data that stays behind. The serving node asks again about
   * twice a minute. Absent: the configuration is what `files` names in /etc, and there is no data.
   */
  needs?(resource: ResourceSpec, signal: AbortSignal): Promise<ServiceNeeds>;
  /**
   * Why the service could not start with its files as they are on disk. Undefined: it could. Changes nothing, and also works while it is stopped and
   * its addresses are elsewhere: nodes that do not run it ask from time to time. Absent: they ask `validate`.
   */
  test?(resource: ResourceSpec, signal: AbortSignal): Promise<string | undefined>;
  /**
   * Where its files, as they are on disk, tell the service to listen, such as `443`, `127.0.0.1:8080` or `unix:/run/shop.sock`. A change after which it
   * would listen nowhere, or only on this node, is not copied. Undefined or absent: that is not known.
   */
  listensOn?(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[] | undefined>;
  /**
   * For a service whose `test` cannot judge its configuration: when it last loaded that and went on running, in milliseconds since 1970; 0 if it does
   * not run. Absent: `isOutdated` decides.
   */
  loadedAtMs?(resource: ResourceSpec, signal: AbortSignal): Promise<number>;
  /** Whether the service runs here and has not loaded its files as they are on disk, as after a reload that has failed. For `systole doctor`. */
  isOutdated?(resource: ResourceSpec, signal: AbortSignal): Promise<boolean>;
  /** Whether `reload` can apply this change of the parameters. Changes nothing. Absent or false: the resource is restarted. */
  canReload?(before: ResourceSpec, after: ResourceSpec, signal: AbortSignal): Promise<boolean>;
  /**
   * Applies changes to a running resource: parameters that `canReload` has accepted, after which a failure restarts it; or, if the agent has `files` or `needs`,
   * those that `systole sync` has replaced. That call comes on every node, also during other operations, and must leave a stopped resource stopped.
   */
  reload?(resource: ResourceSpec, signal: AbortSignal, options?: OperationOptions): Promise<OperationResult>;
}

/** Takes part in `systole init`, `add`, `check`, `join` and `leave`. The contract does not call `admit`, `brief` and `release`, which concern the whole machine. */
export interface SetupCapability {
  /**
   * For `systole init --service NAME` and `add`: finds the service on this machine. `instance` is what follows an `@` in the name. Changes nothing, and
   * rejects with a sentence if there is none that this agent can run. Absent: the resource has no parameters.
   */
  propose?(instance: string | undefined, signal: AbortSignal): Promise<ServiceProposal>;
  /**
   * For `systole join`, before the machine becomes a node. `nodes`: the addresses of the others. Changes no data, and rejects with a sentence if the
   * service could not run here beside theirs. `briefing`: what `brief` has returned.
   */
  admit?(
    resource: ResourceSpec,
    nodes: readonly string[],
    signal: AbortSignal,
    briefing?: string,
  ): Promise<Admission>;
  /** On the inviting node: what `admit` needs to know of the service, which may refuse a machine that is no node yet. `nodes`: the addresses of all. */
  brief?(resource: ResourceSpec, nodes: readonly string[], signal: AbortSignal): Promise<string>;
  /**
   * Gives a stopped service back to its machine: for `systole leave`, when `init` is undone, and when a replicated resource is removed. Returns
   * sentences about what the operator finds there now.
   */
  release?(resource: ResourceSpec, how: Release, signal: AbortSignal): Promise<readonly string[]>;
  /** What works less well on this node than it could, such as for lack of a program, as sentences. `systole check` shows them as warnings. */
  remarks?(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]>;
}

/** Starts faster after a failover, and loses no request in a switchover. The contract tests what `supports` declares. */
export interface HandoverCapability {
  /**
   * Prepares a stopped resource so that it starts quickly later. It may run, but must not serve users, and `status` still returns `stopped`. `stop`
   * ends this too. A failure is harmless, except that it calls off a switchover to this node. With `idle` the result says that it runs. Only with
   * `supports.warm` or `supports.handover`.
   */
  warm?(resource: ResourceSpec, signal: AbortSignal, options?: OperationOptions): Promise<OperationResult>;
  /**
   * Called after a switchover, when another node gets the new connections. It starts and stops nothing, and its result is ignored.
   *
   * An address (`supports.announce`) returns when its last connection has ended and every byte is delivered, or when its own time limit is reached.
   * That ends the drain: the `signal` of all services aborts, and resources that no longer serve a group are stopped.
   *
   * A service makes its clients end their kept connections between two requests, and goes on accepting new ones, because it may serve other
   * addresses. Other operations of the resource may run meanwhile. Absent: the service only keeps running.
   */
  drain?(resource: ResourceSpec, signal: AbortSignal, options?: OperationOptions): Promise<OperationResult>;
}

/** Tells the network and the clients that an address has moved. The contract tests what `supports` declares. */
export interface AddressCapability {
  /** Announces on the network where the resource is, for an address with gratuitous ARP. Only with `supports.announce`. */
  announce?(
    resource: ResourceSpec,
    signal: AbortSignal,
    options?: OperationOptions,
  ): Promise<OperationResult>;
  /**
   * Asks the network, not another node, whether another host serves this resource now: `running` with a `reason` that names the host, or `stopped`
   * when no host answers. Must change nothing and return within seconds. Used before `systole apply` adds an address and, with
   * `supports.elsewhere`, before a node that has never reached a peer starts the resource. With `supports.probe` it is also asked whenever the
   * owner's heartbeat is late.
   */
  elsewhere?(
    resource: ResourceSpec,
    signal: AbortSignal,
    options?: OperationOptions,
  ): Promise<OperationResult>;
  /**
   * The open connections of clients, each as a text of at most 64 characters. Undefined: the resource does not serve here. Asked every few seconds on
   * every node, also during other operations. The other nodes get those that last, for `tickle`.
   */
  connections?(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[] | undefined>;
  /**
   * Makes clients notice that connections which another node has listed are gone. Called beside other operations, after a start here or when that node
   * has died. False: it has held back, because they may be alive.
   */
  tickle?(resource: ResourceSpec, connections: readonly string[], signal: AbortSignal): Promise<boolean>;
}

/** Runs copies, of which the cluster promotes the best by their scores. For the contract, give the subject `promotable`. */
export interface PromotionCapability {
  /**
   * Makes this running copy the leading one, such as the primary of a database; `status` must report that from then on. Only called for a running
   * resource with `promotable`. Only with `supports.promote`.
   */
  promote?(resource: ResourceSpec, signal: AbortSignal, options?: OperationOptions): Promise<OperationResult>;
  /** Success means that the resource still runs but no longer leads, so that another copy may be promoted. Only with `supports.promote`. */
  demote?(resource: ResourceSpec, signal: AbortSignal, options?: OperationOptions): Promise<OperationResult>;
  /**
   * Tells a running copy of `options.notification`. The copy that acts waits for all others, before its action and after it. A failure is only logged.
   * Only after `status` has returned `needsNotifications`.
   */
  notify?(resource: ResourceSpec, signal: AbortSignal, options?: OperationOptions): Promise<OperationResult>;
}

/** An agent as its callers see it: the three methods, and any methods of the capabilities. `defineAgent` adds `supports` and `validate`. */
export interface ResourceAgent
  extends
    BasicAgent,
    SupervisionCapability,
    FilesCapability,
    SetupCapability,
    HandoverCapability,
    AddressCapability,
    PromotionCapability {
  readonly supports: {
    readonly announce: boolean;
    readonly warm?: boolean;
    /** `warm` knows the option `handover`: the resource can run on two nodes while its group moves. */
    readonly handover?: boolean;
    readonly elsewhere?: boolean;
    /** It knows the options `probeMs`, `early` and `endsForwarding`, so its address can be taken over before `deadtime`. */
    readonly probe?: boolean;
    readonly promote?: boolean;
    /** It is a `ReplicatingAgent`: the engine elects the primary among its copies, which then need no fencing. */
    readonly replication?: boolean;
    /** `status` may never return `running`, as with some old init scripts. Its `stopped` counts only after it has returned `running` once. */
    readonly silentStatus?: boolean;
  };
  /** Problems with the parameters that can be found without starting anything. Empty: none. */
  validate(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]>;
}

export const ResourceAgent: Token<ResourceAgent> = token<ResourceAgent>("resource-agent", 1);

/**
 * The reaction when a started resource does not work. `restart`: it is restarted on this node with all resources that depend on it, until
 * `migrationThreshold` is reached. `move`: the group moves to another node at once. `stop`: the group stays stopped until an operator intervenes.
 * `ignore`: the failure is logged and shown. `fence`: this node asks to be fenced.
 */
export type OnFail = "restart" | "move" | "stop" | "ignore" | "fence";

/** Monitoring of a resource, and the reaction to its failures. Operators can set this for each resource. */
export interface RecoveryRules {
  /** Pause between two status checks of a started resource, from the end of one to the start of the next. 0: it is not monitored. */
  readonly monitorEveryMs: number;
  /** The same while the resource is promoted. Absent: `monitorEveryMs`. */
  readonly promotedMonitorEveryMs?: number;
  /**
   * How long checks may go on timing out, or be impossible, before the resource has failed. 0: the first check that does not succeed decides. Absent:
   * 30 s, but a timeout decides at once if `operationTimeoutMs` has `status`.
   */
  readonly graceMs?: number;
  readonly onFail: OnFail;
  /** Number of failures on one node after which the group moves to another one. 0: it never moves for this reason. */
  readonly migrationThreshold: number;
  /** All failures on a node expire this long after the last one. 0: they do not expire, and must be cleaned up by an operator. */
  readonly failureTimeoutMs: number;
  /** Time limits for this resource. `PolicyInit.operationTimeoutMs` applies to actions that are missing. */
  readonly operationTimeoutMs: Readonly<Partial<Record<ResourceAction, number>>>;
}

/** A request that shows whether a service works: a page by its URL, with status codes as in `204,3xx`, or a connection to `HOST:PORT`. */
export type ServiceRequest =
  | { readonly http: string; readonly expectStatus?: string; readonly expectBody?: string }
  | { readonly tcp: string };

export interface AgentParameter {
  readonly name: string;
  readonly required: boolean;
  /** The agent's own word: `string`, `integer`, `boolean`, `time` … */
  readonly type: string;
  readonly default?: string;
  /** A change of it can be applied while the resource runs. Absent: the resource is restarted. */
  readonly reloadable?: boolean;
  /** One line. */
  readonly title: string;
  /** May be long. Empty when there is nothing to add to the title. */
  readonly text: string;
}

export interface AgentDescription {
  /** One line. */
  readonly title: string;
  /** May be long, with line breaks. Empty when there is nothing to add to the title. */
  readonly text: string;
  readonly version?: string;
  readonly parameters: readonly AgentParameter[];
  /** The supported actions with the timeouts that the agent recommends. */
  readonly actions: readonly { readonly name: string; readonly timeoutMs?: number }[];
  /** Why the agent cannot be used on this machine, although it can be described. */
  readonly refusal?: string;
}

export type AgentLookup =
  | { readonly ok: true; readonly description: AgentDescription }
  /** A sentence for operators. */
  | { readonly ok: false; readonly reason: string };

/**
 * Lists the agents of one class that are installed on this machine. Provided under the same name as the `ResourceAgent` that runs them. Starts
 * nothing. Failures of the outside world are results, not exceptions.
 */
export interface AgentCatalogue {
  /** Sorted names by which resources can refer to the agents, for example `ocf:heartbeat:Dummy`. */
  list(signal: AbortSignal): Promise<readonly string[]>;
  /** `args` as in a `ResourceSpec`: the first ones name the agent. */
  describe(args: readonly string[], signal: AbortSignal): Promise<AgentLookup>;
}

export const AgentCatalogue: Token<AgentCatalogue> = token<AgentCatalogue>("agent-catalogue", 1);
