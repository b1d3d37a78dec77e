// Transports, which carry frames between nodes; authenticators, which sign them; and sealers, which encrypt them.
import { token, type Startable, type Token } from "./plugin.js";

/**
 * The urgency of a frame. `pulse`: a sign of life, which is repeated soon, so it is useless if it cannot be sent at once. `word`: most others; the
 * protocol requests it again if it is lost, which takes time. `bulk`: one of many pieces, which a slow medium should drop rather than delay a pulse.
 */
export type FrameKind = "pulse" | "word" | "bulk";

/** Receives frames from a medium. Frames are untrusted; the receiver copies what it keeps. */
export interface FrameReceiver {
  /** `from` is the sender's address as text, for logs only. */
  frame(bytes: Uint8Array, from: string): void;
  /** Reports an error that does not belong to a single `send`. The medium continues to work if it can. */
  failed(error: Error): void;
  /**
   * The medium reports that `node` seems to have disconnected, for example through a broker's last will. This is neither proven nor authenticated, so
   * the node's link on this medium counts as offline until it is reachable again, and nothing else happens.
   */
  hinted?(node: string): void;
  /** The medium has dropped something that was not a valid frame. Counted by `reason`, for example `retained`. */
  refused?(reason: string, from: string): void;
}

/**
 * A medium that carries whole frames to all peers that it reaches. Frames may be lost, reordered or duplicated, but are neither split nor signed
 * here. `attach` is called once before `start`. Frames are delivered only between `start` and `stop`. A transport may receive its own frames, which
 * the engine recognises.
 */
export interface Transport extends Startable {
  /** Name of the link in status and logs, for example `eth0`. */
  readonly medium: string;
  /**
   * Properties of the medium.
   * `probe`: the medium only reaches the ping node of this name. It sends frames addressed to that node and delivers the echo, and carries nothing
   * else.
   * `form`: the medium can only carry frames in this form, by which it recognises the end of a frame. Messages without that form are not sent on it.
   * Absent: netstring.
   * `peer`: the medium only reaches this node, so messages for other nodes are not sent on it. Absent: it reaches several nodes, or this is unknown.
   * `exclusive`: the medium leads to one node, which has no other medium, as a node in a function.
   * `packetBytes`: a larger frame would need IP fragments, which many paths drop. The medium gets one only while a peer runs heartbeat.
   * Absent: `maxFrameBytes`.
   */
  readonly supports: {
    readonly maxFrameBytes: number;
    readonly packetBytes?: number;
    readonly probe?: string;
    readonly form?: "string";
    readonly peer?: string;
    readonly exclusive?: boolean;
  };
  attach(receiver: FrameReceiver): void;
  /**
   * Resolves when the kernel, or the other end of the medium, has accepted the frame. Rejects with `TRANSPORT_SEND_FAILED` or `FRAME_TOO_LARGE`.
   * `kind` defaults to `word`, and may be ignored by the medium.
   */
  send(frame: Uint8Array, kind?: FrameKind): Promise<void>;
  /**
   * An authenticated message of `node` has arrived on this medium. `from` is the address that the medium reported. Media that send to single
   * addresses can then answer nodes whose address they did not know.
   */
  heardFrom?(node: string, from: string): void;
  /** The address from which `node` was last heard, if the medium is configured with another one for it. */
  otherAddressOf?(node: string): string | undefined;
  /** For a limited time, frames also go to this address of `node`, which an operator has named. */
  sendAlsoTo?(node: string, address: string): void;
  /** As `send`, to the machine that a frame came `from`, which need not be a node. Absent: `send` is used. */
  reply?(frame: Uint8Array, from: string): Promise<void>;
}

export const Transport: Token<Transport> = token<Transport>("transport", 1);

/** Why a signature was refused. A value and not an exception, because any data may arrive from outside. */
export type RefusalReason = "malformed" | "unknown-key" | "mismatch";

export type Verdict =
  | { readonly ok: true; readonly key: number }
  | { readonly ok: false; readonly reason: RefusalReason };

/**
 * Signs frames and verifies signatures. A signature is the text `<key index> <digest>` as in the frame. Several keys can be valid at the same time,
 * one of which signs. Keys never leave the object. Comparisons take constant time, and only complete digests count. The methods never throw.
 */
export interface Authenticator {
  readonly supports: {
    readonly keyed: boolean;
    /** Several keys are configured, so nodes may sign with different ones at present. Absent: false. */
    readonly rotating?: boolean;
  };
  sign(bytes: Uint8Array): string;
  /** `signature` is untrusted text. */
  verify(bytes: Uint8Array, signature: string): Verdict;
}

export const Authenticator: Token<Authenticator> = token<Authenticator>("authenticator", 1);

/**
 * What a node sends and accepts while a cluster changes from signed to encrypted packets. `off`: signed packets only. `receive-only`: sends signed packets
 * and accepts both. `permissive`: sends encrypted packets and accepts both. `enforce`: encrypted packets only.
 */
export type SealMode = "off" | "receive-only" | "permissive" | "enforce";

/** Why a sealed frame was refused. A value and not an exception, because any data may arrive from outside. */
export type SealRefusal =
  | "malformed"
  /** The key that sealed it belongs to no node of this cluster. */
  | "unknown-key"
  | "revoked-key"
  /** An authentic and fresh answer of a peer, which says that it has revoked the key of this node. */
  | "own-key-revoked"
  /** A peer sealed it, but not for this node, because the peer does not have this node's key. */
  | "not-for-us"
  | "mismatch"
  /** Received before, or too old to be sure. */
  | "replayed"
  /** Sent before the sender's last restart; or not proven to be sent after it, and there are more such frames than can be kept. */
  | "stale-epoch";

/** A message from a sealed frame: authentic, not a repetition, and sealed by `node`. */
export interface OpenedMessage {
  /** The node whose key sealed it, in lower case. This node itself for messages that it sealed to `self`. */
  readonly node: string;
  readonly link: string;
  readonly bytes: Uint8Array;
}

/**
 * `messages` may be empty, for a greeting or for this node's own frames. It may contain earlier messages that were held until their sender had proven
 * that it is running now.
 */
export type Opening =
  | { readonly ok: true; readonly messages: readonly OpenedMessage[] }
  /** `reply`: a frame for the sender. */
  | { readonly ok: false; readonly reason: SealRefusal; readonly reply?: Uint8Array };

/** How far the change of this node's own key has progressed. */
export type KeyStep = "steady" | "add" | "activate";

/** The keys in use, for people. A key is identified by the first 8 bytes of its SHA-256 in hexadecimal. */
export interface KeyReport {
  readonly mode: SealMode;
  readonly own: {
    readonly node: string;
    /** The first one seals. */
    readonly keys: readonly string[];
    readonly step: KeyStep;
    /** Nodes for which the present step is waiting. */
    readonly waitsFor: readonly string[];
  };
  readonly peers: readonly {
    readonly node: string;
    readonly keys: readonly string[];
    /** What this node has heard from the peer in the last seconds. */
    readonly sends: "sealed" | "signed" | "nothing";
    /** As the peer reports it. Absent: it has sent no sealed frame. */
    readonly mode?: SealMode;
    /** Nodes whose keys are revoked on this node, but still trusted on the peer. */
    readonly trusts: readonly string[];
    /** In the last seconds, frames with its key have come from two daemons. Absent: false. */
    readonly hasTwin?: boolean;
  }[];
  readonly revoked: readonly { readonly node: string; readonly key: string }[];
}

/** A request of an operator that concerns the keys. */
export type KeyRequest =
  /** Creates a new key for this node, which replaces the old one on all nodes. */
  | { readonly kind: "rotate" }
  /** Reads the keys again, and changes to `mode` if all living peers support that. */
  | { readonly kind: "reload"; readonly mode: SealMode };

/** Sends the sealer's own messages over every medium that reaches peers. */
export interface SealerOutlet {
  send(frame: Uint8Array): void;
}

/**
 * Seals and opens frames. An authenticator signs readable text with a key that all nodes share; a sealer encrypts a message for the nodes that may
 * read it, and proves which node sent it. Every sealed frame begins with `SEALED_MAGIC`. `seal` is only called after `start`. `seal` and `open` never
 * throw. No part of a frame is interpreted before it is authenticated, and no frame is opened twice. Keys never leave the object.
 */
export interface Sealer {
  readonly mode: SealMode;
  /** The maximum number of bytes by which a frame is longer than its message at present. */
  readonly overheadBytes: number;
  /** Called once before `start`. */
  attach(outlet: SealerOutlet): void;
  /** `peers`: for all peers whose keys are known. `self`: for this node only, to be echoed by a ping node. Each call returns a new frame. */
  seal(message: Uint8Array, to: "peers" | "self"): Uint8Array;
  /** `link` is returned with the messages. */
  open(frame: Uint8Array, link: string): Opening;
  /** A signed frame of `node` was accepted. */
  heardSigned(node: string): void;
  keys(): KeyReport;
  /** Resolves when the change is completed, begun or refused, with a sentence. Never rejects. */
  change(request: KeyRequest): Promise<{ readonly ok: boolean; readonly reason: string }>;
  /** Everything that sealing and opening change, as JSON, for a host that keeps nothing in memory. Absent: the sealer cannot run in a function. */
  snapshot?(): unknown;
  /**
   * Resumes from `snapshot`, if one is given. `keys`: the public keys of each member, from the cluster state. If several instances resume
   * from one snapshot, the host sends the packets of only one instance.
   */
  resume?(snapshot: unknown, keys: Readonly<Record<string, readonly string[]>>): Promise<void>;
}

/** The first bytes of encrypted packets. No frame of heartbeat begins with them. */
export const SEALED_MAGIC: readonly number[] = [0x53, 0x45, 0x41, 0x31];

/** Whether the bytes begin like a sealed frame. */
export function claimsSealed(bytes: Uint8Array): boolean {
  return SEALED_MAGIC.every((byte, index) => bytes[index] === byte);
}

export const Sealer: Token<Sealer> = token<Sealer>("sealer", 1);
