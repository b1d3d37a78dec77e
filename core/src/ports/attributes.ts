// Attributes: named texts about a node or the whole cluster, which agents and operators write and every node can read.
import { token, type Token } from "./plugin.js";

/**
 * `reboot`: the node keeps it in memory until its daemon stops, and the others see it while they hear that node. `forever`: it is in the cluster
 * record. One name can have a value for each lifetime; that for `reboot` takes precedence.
 */
export type AttributeLifetime = "reboot" | "forever";

export type AttributeValues = Readonly<Record<string, string>>;

export interface AttributesView {
  /** By node. */
  readonly reboot: Readonly<Record<string, AttributeValues>>;
  /** By node. Includes the attributes in the configuration. */
  readonly forever: Readonly<Record<string, AttributeValues>>;
  readonly cluster: AttributeValues;
}

export interface AttributeChange {
  /** Absent: the attribute belongs to the cluster, and lasts `forever`. */
  readonly node?: string;
  readonly lifetime: AttributeLifetime;
  readonly name: string;
  /** Absent: the attribute is deleted. */
  readonly value?: string;
}

/** Writes are refused while a peer runs heartbeat, or a Systole that keeps no cluster state. */
export interface Attributes {
  /** What this node knows now. Includes every write of this node that has succeeded. */
  view(): AttributesView;
  /**
   * Never rejects; `reason` is a sentence. A write for `reboot` needs no quorum. It succeeds when its node has it, or is dead, and other nodes see it no
   * later than the result of the operation that made it. A write `forever` succeeds when it is on disk as docs/explanation/quorum.md states, and every other node
   * has it, has left, or is fenced or known to run nothing. After a failure it takes effect only if `mayStillHappen` is set.
   */
  write(
    change: AttributeChange,
    signal: AbortSignal,
  ): Promise<{ readonly ok: boolean; readonly reason: string; readonly mayStillHappen?: boolean }>;
}

export const Attributes: Token<Attributes> = token<Attributes>("attributes", 1);

export const NO_ATTRIBUTES: AttributesView = { reboot: {}, forever: {}, cluster: {} };
