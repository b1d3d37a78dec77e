// A lease in a store that only compares and writes. No program decides there, so each node applies the rules itself, by its own monotonic clock.
//
// | the stored lease is | a node may replace it                                                        |
// |---------------------|------------------------------------------------------------------------------|
// | missing             | only by an unknown one                                                       |
// | unknown             | when it has stood still, or at once if the node's own lease is still running |
// | held                | when it has stood still, or at once to renew it for the same holder          |
// | free                | at once                                                                      |
//
// Invariants:
// 1. Each write has a text that was never written before, and names the version that it replaces. So a write that is late or repeated fails if any
//    other has come between.
// 2. A holder counts its lease from before its write. A lease *has stood still* when `ttlMs` have passed since a node first read that text, which is
//    after the write. So the lease has ended at its holder before another node replaces it.
// 3. While the holder stays, `ttlMs` does not fall, so a renewal does not shorten a lease that was granted.
// 4. A missing lease may have been deleted while it was held. So it is never created as free or as held, not even by a write that is late.
// 5. A holder frees only the text that it had written when it gave up the lease, so a late release cannot end a later lease.
//
// Assumed: the store honours the conditions and never returns to an earlier text; clocks run at nearly the same rate; and a lease that was deleted
// was no longer than that of the nodes that ask afterwards.
//
// A lease that nobody has given back costs the next node a whole lease from its first look. So a greeting looks too, and frees a lease that has
// stood still. A free lease is not written to.
import { type Clock, errorText, isRecord, parsedJson } from "@systole/sdk";
import type { Asked } from "./client.js";
import type { TextStore } from "./leases.js";
import { type Answer, isCount, isHolder, MAX_ATTEMPTS, MAX_TTL_MS } from "./question.js";

export interface BucketLeaseInit {
  readonly store: TextStore;
  readonly cluster: string;
  readonly clock: Pick<Clock, "nowMs">;
  /** Length of this node's leases. */
  readonly ttlMs: number;
  /** Rejects if the store is not fit for leases. Called before the first lease is created there. */
  readonly prove: (signal: AbortSignal) => Promise<void>;
}

type Lease = { readonly epoch: number; readonly ttlMs: number } & (
  | { readonly state: "free" | "unknown" }
  | { readonly state: "held"; readonly holder: string }
);

/** `write`: the answer is true only when this has replaced the lease that was read. */
interface Step {
  readonly answer: Answer;
  readonly write?: Lease;
}

/** `leftMs`: the time until the lease will have stood still, or 0. */
type Rule = (lease: Lease, leftMs: number) => Step;

export class BucketLease {
  readonly #init: BucketLeaseInit;
  /** The highest epoch that this node has read or written. It outlasts a deletion. */
  #epoch = 0;
  #seen: { readonly text: string; readonly sinceMs: number; readonly ttlMs: number } | undefined;
  #own:
    | { readonly holder: string; readonly epoch: number; readonly text: string; readonly untilMs: number }
    | undefined;

  constructor(init: BucketLeaseInit) {
    this.#init = init;
  }

  /**
   * As `WitnessClient.acquire`. `side`: the nodes that serve together with this one. A read does not tell how long the lease of one of them will
   * last, so it is renewed in that node's name.
   */
  acquire(holder: string, ttlMs: number, signal: AbortSignal, side: readonly string[] = []): Promise<Asked> {
    return this.#ask(signal, (lease, leftMs) => {
      const grant = (epoch: number, longestMs: number): Step => ({
        answer: { result: "granted", epoch, ttlMs },
        write: { state: "held", holder, epoch, ttlMs: longestMs },
      });
      const { epoch } = lease;
      const longestMs = Math.max(lease.ttlMs, ttlMs);
      if (lease.state === "held" && lease.holder === holder) return grant(epoch, longestMs);
      if (leftMs === 0) return grant(this.#epoch + 1, ttlMs);
      if (lease.state === "held") {
        const answer = { result: "held", holder: lease.holder, epoch } as const;
        if (!side.includes(lease.holder)) return { answer: { ...answer, forMs: 0 } };
        return { answer: { ...answer, forMs: ttlMs }, write: { ...lease, ttlMs: longestMs } };
      }
      const own = this.#own;
      if (own?.holder === holder && this.#init.clock.nowMs() < own.untilMs)
        return grant(own.epoch, longestMs);
      return { answer: { result: "not-yet", epoch, forMs: leftMs } };
    });
  }

  /** As `WitnessClient.release`. */
  async release(holder: string, epoch: number, signal: AbortSignal): Promise<Asked> {
    const { store, cluster, clock } = this.#init;
    const [own, askedAtMs] = [this.#own, clock.nowMs()];
    this.#own = undefined;
    try {
      const stored =
        own?.holder === holder && own.epoch === epoch ? await store.read(cluster, signal) : undefined;
      if (stored !== undefined && stored.text === own?.text)
        await store.write(cluster, textOf({ state: "free", epoch, ttlMs: 0 }), stored.version, signal);
      return { kind: "answered", answer: { result: "released", epoch }, askedAtMs };
    } catch (error) {
      return { kind: "unreachable", reason: errorText(error) };
    }
  }

  /** As `WitnessClient.hello`. The answer names a holder until the lease is given back or has stood still. */
  hello(_greeter: string, signal: AbortSignal): Promise<Asked> {
    return this.#ask(signal, (lease, leftMs) => {
      const epoch = this.#epoch;
      const answer = { result: "known", epoch, readyInMs: 0, longestTtlMs: MAX_TTL_MS } as const;
      if (lease.state === "free") return { answer };
      if (leftMs === 0) return { answer, write: { state: "free", epoch, ttlMs: 0 } };
      return {
        answer: { ...answer, ...(lease.state === "held" ? { holder: lease.holder } : { readyInMs: leftMs }) },
      };
    });
  }

  /** Reads, applies the rule, and writes. Begins again if another node has written meanwhile. Never rejects. */
  async #ask(signal: AbortSignal, rule: Rule): Promise<Asked> {
    const { store, cluster, clock } = this.#init;
    try {
      for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt += 1) {
        const askedAtMs = clock.nowMs();
        const stored = await store.read(cluster, signal);
        if (stored === undefined) {
          await this.#create(signal);
          continue;
        }
        const { answer, write } = rule(...this.#look(stored.text));
        if (write === undefined) return { kind: "answered", answer, askedAtMs };
        const text = textOf(write);
        if (!(await store.write(cluster, text, stored.version, signal))) continue;
        this.#look(text);
        if (answer.result === "granted" && write.state === "held")
          this.#own = { holder: write.holder, epoch: write.epoch, text, untilMs: askedAtMs + answer.ttlMs };
        return { kind: "answered", answer, askedAtMs };
      }
      return {
        kind: "unreachable",
        reason: `it has refused ${MAX_ATTEMPTS} writes over the lease that was just read`,
      };
    } catch (error) {
      return { kind: "unreachable", reason: errorText(error) };
    }
  }

  async #create(signal: AbortSignal): Promise<void> {
    const { store, cluster, prove } = this.#init;
    if (this.#seen === undefined) await prove(signal);
    const ttlMs = Math.max(this.#init.ttlMs, this.#seen?.ttlMs ?? 0);
    await store.write(cluster, textOf({ state: "unknown", epoch: this.#epoch, ttlMs }), undefined, signal);
  }

  /** Notes when the text was first read, or known to be written. Throws if it is no lease. */
  #look(text: string): Parameters<Rule> {
    const { cluster, clock } = this.#init;
    const lease = leaseOf(text);
    if (lease === undefined) throw new Error(`${cluster}.lease is damaged; delete it from the bucket`);
    const nowMs = clock.nowMs();
    const ttlMs = lease.state === "unknown" ? Math.max(lease.ttlMs, this.#init.ttlMs) : lease.ttlMs;
    if (this.#seen?.text !== text) this.#seen = { text, sinceMs: nowMs, ttlMs };
    this.#epoch = Math.max(this.#epoch, lease.epoch);
    return [lease, Math.max(0, this.#seen.sinceMs + ttlMs - nowMs)];
  }
}

/** The ETag of an object is a hash of its text, so each text has a random part. */
function textOf(lease: Lease): string {
  return JSON.stringify({ v: 1, ...lease, nonce: crypto.randomUUID() });
}

function leaseOf(text: string): Lease | undefined {
  const fields = parsedJson(text);
  const { v, state, holder, epoch, ttlMs } = isRecord(fields) ? fields : {};
  if (v !== 1 || !isCount(epoch, 0, Number.MAX_SAFE_INTEGER) || !isCount(ttlMs, 0, MAX_TTL_MS))
    return undefined;
  if (state === "free" || state === "unknown") return { state, epoch, ttlMs };
  return state === "held" && isHolder(holder) ? { state, holder, epoch, ttlMs } : undefined;
}
