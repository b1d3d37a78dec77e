// Fencing that ends in the node's own watchdog: because it has lost the quorum, or because of a message in its mailbox on a shared disk.

/** How a node uses its watchdog for fencing. At least one of `byQuorum` and `byMailbox` is true. */
export interface WatchdogRules {
  /** The timeout to ask the device for, in ms. */
  readonly timeoutMs: number;
  /** The side that has the quorum counts an unreachable node as fenced after a wait. */
  readonly byQuorum: boolean;
  /** A fence device has a `mailbox`. */
  readonly byMailbox: boolean;
}

/** `timeoutMs`: what the device has answered, which may differ from what it was asked for. */
export type WatchdogState =
  | { readonly armed: true; readonly timeoutMs: number; readonly driver?: string; readonly provenAt?: string }
  | { readonly armed: false; readonly reason: string };

export type MailboxContent =
  | { readonly kind: "empty" }
  /** `from`: the sender, which need not be a node. */
  | { readonly kind: "fence"; readonly action: "off" | "reset"; readonly from: string }
  | { readonly kind: "unreadable"; readonly reason: string };

/**
 * The part of a fence device that only leaves a message, which the node reads itself. Its `execute` returns when the message is written, and its
 * `status` is `off` while the message is there. The host does the waiting, and feeds the watchdog only while it can rely on the mailbox.
 */
export interface Mailbox {
  /** Called about every second with the name of this node, never twice at a time. Must not block the process, even if the disk hangs. */
  read(node: string, signal: AbortSignal): Promise<MailboxContent>;
  /** Removes the message. No `read` may answer `empty` while this could still take effect. */
  clear(node: string, signal: AbortSignal): Promise<void>;
  /** How long a sender must wait at least, in ms. */
  deliveryMs(): number;
}

/** The watchdog of one node, as that node has reported it last. */
export interface WatchdogView {
  readonly node: string;
  /** `unknown`: the node was unreachable, or has not opened its device yet. `unused`: it does not fence by watchdog. */
  readonly state: "armed" | "not-armed" | "unknown" | "unused";
  /** Of an armed device. */
  readonly timeoutMs?: number;
  /** Of this node's own armed device: the name that its driver gives itself. */
  readonly driver?: string;
  /** Of the same: when a drill has seen it reset the machine, as ISO 8601. Absent: none has. */
  readonly provenAt?: string;
  /** How long the node must be silent before it counts as fenced. */
  readonly waitMs: number;
  /** Why it is not armed, or why the node cannot rely on its mailbox. */
  readonly reason?: string;
}
