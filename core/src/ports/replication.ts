// Services that replicate a log, such as databases. The agent acts on the copy of its node; the engine decides what each copy does, and in which order.
import type { ResourceAgent, ResourceSpec } from "./resource-agent.js";

/** The copy from which another one gets its log. */
export interface CopySource {
  readonly node: string;
  /** One for each network of the nodes. The name of the node, if the configuration has none. */
  readonly addresses: readonly string[];
  /** The name by which a primary must know this standby: that of its node, or `NODE/ID` with its `copyId`. */
  readonly self: string;
  /** Changes with each promotion. */
  readonly term: number;
  /** For a rewind or copy: the `port` of the primary. */
  readonly port?: number | undefined;
}

/**
 * The primary acknowledges a write only when `count` of `nodes` have it on disk. Both are 0 if it waits for none. With a `count` and no
 * `nodes` it acknowledges nothing. See `CopySource.self` for the names.
 */
export interface Confirmers {
  readonly nodes: readonly string[];
  readonly count: number;
}

/** The addresses that concern a replicated service. Each node has one for each network, or only its name if the configuration has none. */
export interface ReplicaNetwork {
  readonly own: readonly string[];
  readonly peers: readonly string[];
  /** The `sourceAddresses` of the other copies. */
  readonly peerSources: readonly string[];
  /** The VIPs that may come to this node for the service, among the arguments of other resources in their groups. */
  readonly virtual: readonly string[];
  /** Whether another node runs 1.2. Undefined: one has not said yet. */
  readonly hasEarlierRelease: boolean | undefined;
}

/**
 * What the cluster knows of data that is about to be replaced. `all`: the primary has all of it, or an operator has given it up. `if-synchronous`: the
 * primary lacks only writes that no standby has confirmed, so no client knows of them unless the service acknowledges writes on its own.
 */
export type Expendable = "all" | "if-synchronous";

/** The settings that all copies of a service share, by name. Readers of the status do not get them. */
export type CopySettings = Readonly<Record<string, string>>;

export interface CopyState {
  /** `starting`: it is not open yet. `silent`: it does not answer. `unmanaged`: something other than this agent has started it. */
  readonly server: "stopped" | "starting" | "running" | "silent" | "unmanaged";
  /** The id of its main process, unless `stopped`. */
  readonly pid?: number;
  /** The port on which its server listens. */
  readonly port?: number;
  /** With `running`: see `ReplicatingAgent.keepDormant`. */
  readonly isDormant?: boolean;
  /** With `stopped`: why it has ended. With `starting` or `silent`: what it says or does. */
  readonly reason?: string;
  /** The same in all copies of one database. Absent: there is no complete data. */
  readonly identity?: string;
  /** Up to 8 letters or digits, kept inside the data. A copy, a rewind and a restored backup each have a new one. Absent: the node stands for its copy. */
  readonly copyId?: string;
  /** Users have stored something. Needed only while the server is `stopped` or `unmanaged`. */
  readonly isUsed?: boolean;
  /** The server accepts writes, or would if it were started by hand. */
  readonly isPrimary?: boolean;
  /** With `running`: up to where it has written or applied the log. Copies with the same log have the same number. */
  readonly position?: number;
  /** With `running`: the branch of the log, as the service numbers it. Only for people. */
  readonly timeline?: number;
  /** Of a standby without a source: it receives and confirms nothing any more, and has applied all that it has received. */
  readonly isDrained?: boolean;
  /** Of a standby that receives and confirms nothing any more: the end of what it has received, applied or not. */
  readonly receivedUpTo?: number;
  /** Of a standby: when the last write that it has applied was made, in milliseconds since 1970. */
  readonly latestWriteMs?: number;
  /** Why it has written or applied nothing since it was last inspected, although it has tried. Waiting for another copy does not count. */
  readonly stall?: string;
  /** Of a standby: no other can stream from it before it is promoted. */
  readonly isClosed?: boolean;
  /** Of a standby: why only a new copy helps, although its source answers. */
  readonly cannotFollow?: string;
  /** With `cannotFollow`: it has log that its source lacks. */
  readonly hasDiverged?: boolean;
  /** Of a primary: the standbys that have caught up and stream, each with the bytes that it has not applied yet. */
  readonly followers?: Readonly<Record<string, number>>;
  /** Those of `followers` that lack some of the log, and have confirmed nothing for seconds. */
  readonly stuckFollowers?: readonly string[];
  /** Of a primary: a write has waited for its standbys since it was last inspected. */
  readonly awaitsConfirmation?: boolean;
  /** Of a primary: the confirmers in force. */
  readonly confirmers?: Confirmers;
  /** Of a recovery, rewind or copy, from 0 to 1. */
  readonly progress?: number;
  /** Why another copy would be a better primary, such as a disk that is nearly full. */
  readonly obstacle?: string;
  /** What takes effect only when the server is restarted, such as a setting or a new version. */
  readonly restartFor?: string;
  /** Its server lacks an address of its `ReplicaNetwork`. It is restarted at once, a primary in place, which needs `restart`. */
  readonly mustRestart?: boolean;
  /** The addresses from which this node connects to the others, as far as the configuration does not list them. */
  readonly sourceAddresses?: readonly string[];
  /** A fault that another primary would not mend, such as an archive that takes no log, as a sentence. */
  readonly trouble?: string;
  /** Of a primary: a short text for the `upkeep` of its standbys, which is called whenever it changes. */
  readonly notice?: string;
  /** Of a standby: what its primary has and it has not, such as a library. It is then promoted only as a last resort. */
  readonly lacks?: string;
  /** Needs `takeSettings`. A primary leaves them out until it knows that a server would start with them. */
  readonly settings?: CopySettings | undefined;
  /** Of the files that the agent itself copies from the primary. A switchover waits until the standbys have the same. */
  readonly filesDigest?: string | undefined;
  /** The names of the outside consumers of the log that this copy could serve as the primary. */
  readonly subscribers?: readonly string[];
  /** Of a primary: the data that no standby gets. */
  readonly unreplicated?: string;
}

/**
 * An agent with `supports.replication`. Its `start` starts a standby without a source, whatever the copy was before, and need not wait until it is open.
 * Its `stop` also ends an unmanaged server, a rewind and a copy. `promote` and `demote` are not called.
 *
 * The methods below are idempotent, and reject with a sentence for operators when they fail; they are then repeated. One runs at a time, beside `inspect`.
 */
export interface ReplicatingAgent extends ResourceAgent {
  /** Asked at least every second, so it must be cheap. Returns within a few seconds. `network` holds for the calls that follow. */
  inspect(resource: ResourceSpec, signal: AbortSignal, network?: ReplicaNetwork): Promise<CopyState>;
  /** Prepares the data of a stopped server to be the first copy, or, if `isForced`, the only one that counts from now on. */
  found(resource: ResourceSpec, signal: AbortSignal, isForced?: boolean): Promise<void>;
  /**
   * Tried in place of `start` while no other replica stands for election, for a former primary that would lose something as a standby. True: it stays
   * stopped, and is described as a drained standby. `lead` then starts it as the primary, and `start` or a source as a standby.
   */
  keepDormant?(resource: ResourceSpec, signal: AbortSignal): Promise<boolean>;
  /** Gives a standby the `settings` of the primary, whether its server runs or not. Rejects, and changes nothing, if it would not start with them. */
  takeSettings?(resource: ResourceSpec, settings: CopySettings, signal: AbortSignal): Promise<void>;
  /** Keeps a text beside the data, for the case that the node's state directory is restored from a backup. It may hold secrets. */
  keepNote?(resource: ResourceSpec, text: string): Promise<void>;
  /** Undefined: there is none, or it comes from a backup itself. */
  readNote?(resource: ResourceSpec): Promise<string | undefined>;
  /** Called before another start of a standby that has failed, because an operator may have corrected its files on the primary `source`. */
  fetchSettings?(resource: ResourceSpec, source: CopySource, signal: AbortSignal): Promise<void>;
  /** Stops a primary in order, and starts it as the primary with the same confirmers. */
  restart?(resource: ResourceSpec, signal: AbortSignal): Promise<void>;
  /** Makes a standby stream from `source`, which may be a standby too, or from none. */
  follow(resource: ResourceSpec, source: CopySource | undefined, signal: AbortSignal): Promise<void>;
  /** Makes a drained standby the primary. `confirmers` are in force before its first write. It may restart the server. */
  lead(resource: ResourceSpec, confirmers: Confirmers, signal: AbortSignal): Promise<void>;
  /** Puts other confirmers in force on the primary. Resolves when they have all that was acknowledged before, or at once if there are no `nodes`. */
  confirm(resource: ResourceSpec, confirmers: Confirmers, signal: AbortSignal): Promise<void>;
  /**
   * Removes the end of the log that the primary `source` does not have. False: only a copy helps. An abort ends only the wait: the work goes on, also
   * without the daemon, and the next call with the same source continues to wait for it.
   */
  rewind(resource: ResourceSpec, source: CopySource, signal: AbortSignal): Promise<boolean>;
  /**
   * Replaces the data with that of the primary `source`, and keeps used data if there is room. Without room it deletes only data that is `expendable`;
   * otherwise it changes nothing, and resolves to false. An abort is as for `rewind`.
   */
  copy(
    resource: ResourceSpec,
    source: CopySource,
    signal: AbortSignal,
    expendable?: Expendable,
  ): Promise<void | false>;
  /** Called every few seconds while the server runs, for work such as keeping the log that the other nodes still need. */
  upkeep?(
    resource: ResourceSpec,
    others: readonly string[],
    signal: AbortSignal,
    notice?: string,
  ): Promise<void>;
}

/**
 * `unknown`: its node is unreachable. `waiting`: it does nothing until the reason has gone. `blocked`: it needs an operator. `failed`: its server or a step has
 * failed, and is tried again. `sealed`: it has promised a new primary to confirm nothing for the former one.
 */
export type ReplicaState =
  | "unknown"
  | "stopped"
  | "waiting"
  | "blocked"
  | "failed"
  | "copying"
  | "rewinding"
  | "recovering"
  | "sealed"
  | "following"
  | "promoting"
  | "primary"
  | "stopping";

export interface ReplicaView {
  readonly node: string;
  readonly state: ReplicaState;
  /** A sentence. Absent: the state says all. */
  readonly why?: string;
  /** From 0 to 1. */
  readonly progress?: number;
  readonly position?: number;
  readonly timeline?: number;
  /** The number of the primary's settings that it has. */
  readonly settingsNumber?: number;
  /** Of a standby that streams: how much it has not applied yet. */
  readonly lagBytes?: number;
  /** While there is no primary: when the last write that it has was made, in milliseconds since 1970. */
  readonly latestWriteMs?: number;
  /** Commits wait for it, or for another such copy. */
  readonly isSynchronous: boolean;
  /** Its data is a copy of the latest primary's, although it may be behind. */
  readonly isCurrent: boolean;
  /** It could be promoted now without a loss. */
  readonly mayLead: boolean;
  /** These are as in `CopyState`. */
  readonly obstacle?: string;
  readonly restartFor?: string;
  readonly trouble?: string;
  readonly lacks?: string;
  readonly subscribers?: readonly string[];
  readonly unreplicated?: string;
}

/** All copies of a replicated resource, as this node knows them. */
export interface ReplicationView {
  readonly resource: string;
  /** Grows with each promotion. 0: there was none. */
  readonly term: number;
  /** The node whose copy accepts writes. Absent: none. */
  readonly primary?: string;
  /** Why the primary acknowledges no write, as a sentence. */
  readonly outage?: string;
  /** False: for lack of a third vote or of fencing, a standby takes over only in a switchover. */
  readonly hasAutomaticFailover: boolean;
  /** Whether a standby would take over by itself and lose nothing, if the primary's machine failed now. */
  readonly isFailoverSafe: boolean;
  /** Why not, or why there is no primary, as a sentence. Absent with `isFailoverSafe`. */
  readonly why?: string;
  /** What a promotion by force may lose now, as a sentence. Absent: there is a primary, or none has been. */
  readonly mayLose?: string;
  readonly copies: readonly ReplicaView[];
}
