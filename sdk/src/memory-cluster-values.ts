// Values without a cluster, for tests and for agents that run alone.
import {
  type ClusterValues,
  SystoleError,
  type VersionedValue,
  type WriteOutcome,
} from "@systole/core/ports";

const MAX_KEY_CHARACTERS = 255;
const MAX_VALUE_CHARACTERS = 32_768;
const MISSING: VersionedValue = { value: undefined, version: 0 };

export class MemoryClusterValues implements ClusterValues {
  /** While it is set, `whyUnavailable` returns it, and reads and writes fail. */
  unavailable: string | undefined;
  /** While it is set, writes have the outcome `unknown`, and take effect or are lost. */
  unknownWrites: "take-effect" | "are-lost" | undefined;
  readonly #values = new Map<string, VersionedValue>();
  readonly #watches = new Set<{ readonly key: string; listener(now: VersionedValue): void }>();
  #lastVersion = 0;

  whyUnavailable(): string | undefined {
    return this.unavailable;
  }

  async read(key: string, signal: AbortSignal): Promise<VersionedValue> {
    const why = this.#refusal(signal);
    if (why !== undefined) throw new SystoleError("STORE_FAILED", `${key} cannot be read: ${why}`);
    return this.#values.get(key) ?? MISSING;
  }

  async compareAndSet(
    key: string,
    version: number,
    value: string | undefined,
    signal: AbortSignal,
  ): Promise<WriteOutcome> {
    const why = this.#refusal(signal);
    if (why !== undefined) return { outcome: "not-done", reason: why };
    if (key.length > MAX_KEY_CHARACTERS || (value ?? "").length > MAX_VALUE_CHARACTERS) {
      const reason = `a key has at most ${MAX_KEY_CHARACTERS} characters, and a value ${MAX_VALUE_CHARACTERS}`;
      return { outcome: "not-done", reason };
    }
    if (version !== (this.#values.get(key) ?? MISSING).version)
      return { outcome: "not-done", reason: `${key} does not have version ${version}; read it again` };
    if (this.unknownWrites !== "are-lost") this.#set(key, value);
    if (this.unknownWrites === undefined) return { outcome: "done", reason: "it is kept in memory" };
    return { outcome: "unknown", reason: `the cluster has not confirmed ${key} in time` };
  }

  watch(key: string, listener: (now: VersionedValue) => void): () => void {
    const watch = { key, listener };
    this.#watches.add(watch);
    return () => void this.#watches.delete(watch);
  }

  #refusal(signal: AbortSignal): string | undefined {
    return signal.aborted ? "the call was cancelled" : this.unavailable;
  }

  #set(key: string, value: string | undefined): void {
    const now = value === undefined ? MISSING : { value, version: ++this.#lastVersion };
    if (value !== undefined) this.#values.set(key, now);
    else if (!this.#values.delete(key)) return;
    // Later, so that changes stay in order when a listener writes.
    for (const watch of this.#watches)
      if (watch.key === key) queueMicrotask(() => this.#watches.has(watch) && watch.listener(now));
  }
}
