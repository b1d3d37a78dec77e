// Membership: which nodes are alive, and the health of this node itself. A membership protocol is a state machine without I/O.
import type { EngineEvent } from "./events.js";
import type { Message } from "./message.js";
import { token, type Token } from "./plugin.js";

/** `init`: not heard since this node started. `up`: the daemon runs. `active`: the node takes part. `ping`: a ping node that answers. */
export type NodeState = "init" | "up" | "active" | "dead" | "ping";
/** `arbiter`: a member that only votes. The engine sets this kind; to a membership it is a normal node. */
export type NodeKind = "normal" | "ping" | "arbiter";
export type LinkState = "up" | "dead";

export interface LinkView {
  /** The medium, for example `eth0`; for a ping node, its own name. */
  readonly name: string;
  readonly state: LinkState;
}

export interface NodeView {
  readonly name: string;
  readonly kind: NodeKind;
  readonly state: NodeState;
  /** The reason of the state as a fixed word: `started`, `silent`, `stopped`, `partition-healed` … */
  readonly reason: string;
  /** Restart counter of the node's daemon; 0 if unknown. */
  readonly generation: number;
  /** The program that the node runs, as its `status` messages show. */
  readonly dialect: "unknown" | "heartbeat" | "systole";
  readonly links: readonly LinkView[];
  /** Monotonic ms of the last sign of life. Undefined: never heard. */
  readonly heardAtMs: number | undefined;
  /** 16 bytes. Absent for ping nodes, and while unknown. */
  readonly uuid?: Uint8Array;
  /** The values set by `setweight` and `setsite`, for clients that ask. Absent: weight 100, no site. */
  readonly weight?: number;
  readonly site?: string;
  /** Set by the engine: the node runs heartbeat or an unsupported release of Systole, and gets every message in one frame. */
  readonly older?: true;
  /** Set by the engine: the node is `older`, so it cannot send a character beyond U+00FF. */
  readonly onlyLatin1?: true;
}

/** An operator's change to the list of nodes, or to the weight or site of a node. */
export type NodeRequest =
  | { readonly kind: "add"; readonly nodes: readonly string[] }
  /** Only nodes that are dead, and only while all other nodes are alive. `isDecided`: the configuration or the cluster state no longer has them, so nothing is checked. */
  | { readonly kind: "delete"; readonly nodes: readonly string[]; readonly isDecided?: boolean }
  | { readonly kind: "weight"; readonly node: string; readonly weight: number }
  | { readonly kind: "site"; readonly node: string; readonly site: string };

export interface MembershipTimings {
  readonly keepaliveMs: number;
  readonly warnMs: number;
  readonly deadMs: number;
  readonly initialDeadMs: number;
  readonly pingDeadMs: number;
  readonly maxRetransmitDelayMs: number;
}

export interface MembershipInit {
  readonly self: string;
  /** All normal nodes in the order of the configuration, this node included. */
  readonly nodes: readonly string[];
  readonly pingNodes: readonly { readonly name: string; readonly group: boolean }[];
  /** Names of the media in the order of the configuration, without ping media. Media with the same name are one link. */
  readonly media: readonly string[];
  /**
   * Whether every medium can carry the message. Pure function. A message that does not fit is refused before it gets a number, because peers would
   * otherwise request it for ever. Absent: every message fits.
   */
  readonly fits?: (message: Message) => boolean;
  readonly timings: MembershipTimings;
  /** The most messages that are kept for peers that miss them. Absent: the protocol's own limit. */
  readonly history?: number;
  /** Added to the number of nodes in the field `ttl`. */
  readonly hopFudge: number;
  /** Greater than at every earlier start of this node. */
  readonly generation: number;
  /** 16 bytes. */
  readonly uuid: Uint8Array;
  /** Seed for random delays in the protocol. */
  readonly seed: number;
  /** Fields that this node's `status` initially carries besides those of the protocol. */
  readonly published: Readonly<Record<string, string>>;
  /** Which unconfigured nodes may join. Absent: none. */
  readonly autoJoin?: "none" | "other" | "any";
  /** A peer that has never been heard is not given up after initdead, so this node does not become active without it. Absent: false. */
  readonly awaitsPeers?: boolean;
  /** If a peer says at the start that this node was deleted, it does not leave, but waits as with `awaitsPeers`. Absent: false. */
  readonly mayBeDeleted?: boolean;
  /** What this node saved about the nodes before it restarted, if that could be read. */
  readonly restored?: unknown;
  /** Set when this daemon goes on where another one has ended: the node is active at once, and `generation` is the same as before. */
  readonly continues?: FormerDaemon;
}

/** What a daemon has left for the next one on the same node, which adopts its groups without stopping them. */
export interface FormerDaemon {
  /** The last result of the machine's `continuation`. */
  readonly state: unknown;
  /** When that was, in monotonic ms of the new daemon's clock. May be negative. */
  readonly atMs: number;
}

export type MembershipInput =
  | { readonly kind: "tick" }
  /** An authenticated message and the medium that carried it. `wallMs` fills the field `ts` of messages that are sent. */
  | { readonly kind: "message.received"; readonly link: string; readonly message: Message }
  /**
   * A medium reports that `node` seems to have disconnected. This is neither proven nor authenticated (see `FrameReceiver.hinted`). It must not
   * change when the node counts as offline, and a protocol may ignore it.
   */
  | { readonly kind: "link.hinted"; readonly link: string; readonly node: string }
  /** The resource policy sends a message. */
  | { readonly kind: "message.send"; readonly message: Message; readonly to?: string }
  /** Replaces the fields that `status` carries besides those of the protocol, and sends a status at once. */
  | { readonly kind: "publish"; readonly fields: Readonly<Record<string, string>> }
  /** Answered by `nodes.edited` with the same id. */
  | { readonly kind: "nodes.edit"; readonly id: number; readonly request: NodeRequest }
  /** All groups of this node have stopped: say goodbye if the protocol has a message for it, and then send nothing more. */
  | { readonly kind: "leave" };

export type MembershipOutput =
  /**
   * Without `links`, the message goes to every medium except ping media. `to`: only this node needs it, so media that reach only other nodes may be
   * left out. Other nodes may receive it nevertheless.
   */
  | {
      readonly kind: "message.send";
      readonly message: Message;
      readonly links?: readonly string[];
      readonly to?: string;
    }
  /** A message for the resource policy. Delivered at most once, in no particular order. */
  | { readonly kind: "message.delivered"; readonly from: string; readonly message: Message }
  /** Every `status` of a peer, even if it has not changed. The policy reads the fields that do not belong to the protocol. */
  | { readonly kind: "status.heard"; readonly from: string; readonly message: Message }
  | {
      readonly kind: "node.changed";
      readonly node: string;
      readonly from: NodeState;
      readonly to: NodeState;
      readonly reason: string;
    }
  | { readonly kind: "link.changed"; readonly node: string; readonly link: string; readonly to: LinkState }
  | { readonly kind: "nodes.edited"; readonly id: number; readonly ok: boolean; readonly reason: string }
  /** The saved data about the nodes has changed. `state` must be stored, and passed as `restored` at the next start. */
  | { readonly kind: "nodes.persist"; readonly state: unknown }
  /** The peers have deleted this node while it was away: it must stop. */
  | { readonly kind: "expelled"; readonly by: string }
  /** For logs. */
  | { readonly kind: "event"; readonly event: EngineEvent };

/** One instance of a membership protocol. All times are monotonic ms of the same clock; `wallMs` is only for fields of messages. */
export interface MembershipMachine {
  /**
   * Every sign of life goes to all nodes with the published fields, and a message whose type begins with `NS_` is sent once and causes nothing else.
   * The engine then publishes only a few short fields, and transfers the others itself. Absent: false.
   */
  readonly repeatsPublished?: boolean;
  step(input: MembershipInput, nowMs: number, wallMs: number): readonly MembershipOutput[];
  /** When the next `tick` is needed. */
  deadline(): number;
  /** This node first, then the others in the order of the configuration, ping nodes last. */
  view(): readonly NodeView[];
  /** Present problems among the nodes that a person must solve, as sentences. */
  problems?(): readonly string[];
  /** Versioned JSON. */
  snapshot(): unknown;
  /**
   * Continues from a `snapshot` of a machine that was created with the same init. Called before the first step. Throws when that is not possible.
   * Absent: the protocol can only run on a host that keeps it in memory.
   */
  resume?(snapshot: unknown): void;
  /**
   * What a new daemon needs to go on as the same node, as plain JSON that later versions can read too. Undefined while it could not. Absent: a new
   * daemon always begins anew. `peersKeepaliveMs`: peers may send as rarely as this, while the nodes change their timings.
   */
  continuation?(nowMs: number, peersKeepaliveMs?: number): unknown;
}

/** Creates membership machines. They do no I/O and have no timers, clock or random source of their own. */
export interface Membership {
  create(init: MembershipInit): MembershipMachine;
}

export const Membership: Token<Membership> = token<Membership>("membership", 1);

export interface CarrierView {
  /** An interface of a medium, or the one through which this host reaches the network. */
  readonly interface: string;
  /** `unknown`: not an interface of this host, such as a serial line, or its state could not be read. */
  readonly state: "up" | "lost" | "unknown";
}

/** What the host has measured. Values that cannot be determined are absent. */
export interface SelfObserved {
  /** Milliseconds that this machine was suspended since it was booted. */
  readonly suspendedMs?: number;
  /** Milliseconds of CPU time that the hypervisor gave to other machines since boot, summed over all CPUs. */
  readonly stolenMs?: number;
  /** Number of CPUs of this machine. */
  readonly cpus?: number;
  /** Share of the last ten seconds in which a process waited for a CPU, from 0 to 1. */
  readonly cpuPressure?: number;
  /** All interfaces that connect this node to the cluster. Empty: none is known. */
  readonly carriers: readonly CarrierView[];
}

/** What the engine has concluded about its own node, for the policy. */
export interface SelfJudgement {
  /**
   * Set when this node was late because it was frozen, suspended or starved: the time since its last sign of life before that. 0: it was not late.
   */
  readonly awayMs: number;
  /** None of the interfaces to the cluster has a link, so this node is the isolated one. */
  readonly cutOff: boolean;
}

/** The health of this node, for people. */
export interface SelfView {
  /** The longest recent delay of this node, and how often it was late since it started. */
  readonly lateMs: number;
  readonly lateTimes: number;
  /** Total time suspended since this node started. */
  readonly suspendedMs?: number;
  /** Share of CPU time that the hypervisor gave to other machines at the last measurement, from 0 to 1. */
  readonly stealShare?: number;
  readonly cpuPressure?: number;
  readonly carriers: readonly CarrierView[];
  readonly cutOff: boolean;
}
