// Small values that plugins keep in the cluster state. Reads and writes are linearizable; docs/explanation/quorum.md states the guarantee.
import { token, type Token } from "./plugin.js";

export interface VersionedValue {
  /** Undefined: the key has no value. */
  readonly value: string | undefined;
  /** Grows with each write of the key. 0: it has no value. */
  readonly version: number;
}

export interface WriteOutcome {
  /** `done`: it is on the disks of a majority. `not-done`: it never takes effect. `unknown`: the next `read` on this node that succeeds tells. */
  readonly outcome: "done" | "not-done" | "unknown";
  /** A sentence. */
  readonly reason: string;
}

/** All plugins share the keys, so begin yours with the plugin's name. A key has at most 255 characters, and a value 32,768. */
export interface ClusterValues {
  /** Why this cluster cannot give the guarantee, as a sentence; reads and writes then fail. Undefined: it can. This may change while a node runs. */
  whyUnavailable(): string | undefined;
  /** Sees every write that was done before the call, on any node. Rejects if no majority confirms that. */
  read(key: string, signal: AbortSignal): Promise<VersionedValue>;
  /** Sets the value, or deletes it, if the key still has `version`. Never rejects. */
  compareAndSet(
    key: string,
    version: number,
    value: string | undefined,
    signal: AbortSignal,
  ): Promise<WriteOutcome>;
  /**
   * Calls `listener` when this node learns of a committed change of the key: in order, but of changes in quick succession perhaps only for the last.
   * Returns a function that ends the watch.
   */
  watch(key: string, listener: (now: VersionedValue) => void): () => void;
}

export const ClusterValues: Token<ClusterValues> = token<ClusterValues>("cluster-values", 1);
