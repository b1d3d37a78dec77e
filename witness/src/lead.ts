// Lets one of several processes do a job: the one that has the job's lease at a witness.
//
// A process counts its lease from before its question, and the witness from after it. So the lease ends in the process first, whatever delays the
// question or the answer. The last quarter of it is left for the work to end, and for clocks that run at different rates.
import { advised, type Clock, errorText, pause, timeLimit } from "@systole/sdk";
import { BucketClient, isBucketUrl } from "./bucket.js";
import { type Asked, WitnessClient } from "./client.js";
import { ATTEMPT_TIMEOUT_MS, MAX_TTL_MS } from "./question.js";
import { isClusterName } from "./witness.js";

export interface LeadOptions {
  /** `key`: what `systole witness key JOB` prints. For a bucket, `s3://BUCKET/PATH`, it is `ID:SECRET`. */
  readonly witness: { readonly url: string; readonly key: string };
  /** How long the lease lasts without a renewal, from 1000 to 600000. The witness may grant less. Default 10000. */
  readonly leaseMs?: number;
  /** Ends `lead`. The signal of the work aborts too, and the lease is kept until the work has ended. */
  readonly signal?: AbortSignal;
  /** Is told why the job does not run, such as a wrong key or a lost lease. Must not throw. Default: `console.warn`. */
  readonly warn?: (message: string) => void;
}

/**
 * Waits until this process has the lease of `job`, and runs `work`. Its signal aborts a quarter of the lease before another process can begin, unless
 * this process is paused. `epoch` is higher for each run of the job, so a receiver can refuse what a paused process sends late.
 *
 * When the work returns or throws, the lease is given back, and `lead` resolves or rejects. But once the work's signal has aborted, its end decides
 * nothing: after a lost lease `lead` waits for the lease and runs the work again, and after an abort of `options.signal` it resolves.
 */
export async function lead(
  job: string,
  options: LeadOptions,
  work: (signal: AbortSignal, epoch: number) => Promise<unknown>,
): Promise<void> {
  const candidate = new Candidate(job, options);
  for (;;) {
    const lease = await candidate.acquire();
    if (lease === undefined || (await candidate.run(lease, work))) return;
  }
}

const LEASE_MS = 10_000;
const MIN_LEASE_MS = 1000;
/** Parts of a lease: the pause between two questions, that after a renewal without an answer, and the time after which the work is aborted. */
const ASK_AFTER = 0.25;
const RETRY_AFTER = 0.05;
const ABORT_AFTER = 0.75;

const clock: Clock = {
  nowMs: () => performance.now(),
  wallMs: () => Date.now(),
  wakeAt(atMs, wake) {
    const timer = setTimeout(wake, Math.max(0, atMs - performance.now()));
    return () => clearTimeout(timer);
  },
};

interface Lease {
  readonly holder: string;
  readonly epoch: number;
  readonly ttlMs: number;
  readonly renewAtMs: number;
  readonly abortAtMs: number;
}

class Candidate {
  readonly #job: string;
  readonly #client: WitnessClient | BucketClient;
  readonly #leaseMs: number;
  readonly #signal: AbortSignal;
  readonly #write: (message: string) => void;
  #lastProblem: string | undefined;

  // oxlint-disable-next-line no-console -- a job that never runs must not be silent about it
  constructor(job: string, { witness, leaseMs = LEASE_MS, signal, warn = console.warn }: LeadOptions) {
    const { url, key } = witness;
    if (!isClusterName(job))
      throw new RangeError(
        `${JSON.stringify(job)} is not a valid name of a job; use letters, digits, _ . and -`,
      );
    if (!/^(https?|s3):\/\//.test(url) || !URL.canParse(url))
      throw new TypeError("witness.url must be a URL such as http://192.0.2.9:8470/ or s3://BUCKET/PATH");
    if (!key && !isBucketUrl(url))
      throw new TypeError(`witness.key is missing; ${advised`systole witness key ${job}`} prints it`);
    if (!Number.isInteger(leaseMs) || leaseMs < MIN_LEASE_MS || leaseMs > MAX_TTL_MS)
      throw new RangeError(
        `leaseMs must be a whole number from ${MIN_LEASE_MS} to ${MAX_TTL_MS}; it is ${leaseMs}`,
      );
    this.#job = job;
    // A key that was read from a file ends with a line break.
    const init = { url, key: (key || "").trim(), cluster: job, clock };
    this.#client = isBucketUrl(url) ? new BucketClient({ ...init, ttlMs: leaseMs }) : new WitnessClient(init);
    this.#leaseMs = leaseMs;
    this.#signal = signal ?? new AbortController().signal;
    this.#write = warn;
  }

  /** Waits for the lease. Undefined: the caller's signal has aborted. */
  async acquire(): Promise<Lease | undefined> {
    // The epoch rises only with a new holder, so each run has a name of its own.
    const holder = crypto.randomUUID();
    for (;;) {
      const asked = await this.#client.acquire(holder, this.#leaseMs, this.#signal);
      if (this.#signal.aborted) return undefined;
      this.#report(asked);
      const lease = leaseOf(holder, asked);
      if (lease !== undefined && clock.nowMs() < lease.abortAtMs) return lease;
      await pause(clock, this.#leaseMs * ASK_AFTER, this.#signal);
    }
  }

  /** Runs the work once, and gives the lease back. True: the work has ended by itself. */
  async run(lease: Lease, work: (signal: AbortSignal, epoch: number) => Promise<unknown>): Promise<boolean> {
    const term = new AbortController();
    const signal = AbortSignal.any([term.signal, this.#signal]);
    const renewals = this.#renew(lease, term);
    try {
      if (!signal.aborted) await work(signal, lease.epoch);
      return !signal.aborted;
    } catch (error) {
      if (!signal.aborted) throw error;
      const isAbort = error === signal.reason || (error instanceof Error && error.name === "AbortError");
      if (!isAbort) this.#warn(`the aborted work has failed: ${errorText(error)}`);
      return false;
    } finally {
      term.abort();
      await renewals;
      await this.#client.release(lease.holder, lease.epoch, timeLimit(ATTEMPT_TIMEOUT_MS));
    }
  }

  /** Renews the lease until `term` aborts, and aborts that when the lease is lost. */
  async #renew(first: Lease, term: AbortController): Promise<void> {
    const lose = (why: string): void => {
      if (term.signal.aborted) return;
      term.abort(new DOMException(`the lease of ${this.#job} is lost: ${why}`, "AbortError"));
      this.#warn(`the lease is lost, so the work is aborted: ${why}`);
    };
    const expire = (): void => lose("it was not renewed in time");
    const { holder, epoch, ttlMs } = first;
    let cancel = clock.wakeAt(first.abortAtMs, expire);
    let { renewAtMs } = first;
    for (;;) {
      await pause(clock, renewAtMs - clock.nowMs(), term.signal);
      const asked = await this.#client.acquire(holder, this.#leaseMs, term.signal);
      if (term.signal.aborted) return cancel();
      this.#report(asked);
      const lease = leaseOf(holder, asked);
      renewAtMs = lease?.renewAtMs ?? clock.nowMs() + ttlMs * RETRY_AFTER;
      if (asked.kind === "answered" && asked.answer.epoch !== epoch) lose("another process has taken it");
      else if (lease !== undefined) {
        cancel();
        cancel = clock.wakeAt(lease.abortAtMs, expire);
      }
    }
  }

  /** Reports a problem when it begins. That another process has the lease is none. */
  #report(asked: Asked): void {
    const problem = problemOf(asked);
    if (problem !== undefined && problem !== this.#lastProblem) this.#warn(problem);
    this.#lastProblem = problem;
  }

  #warn(message: string): void {
    this.#write(`${this.#job}: ${message}`);
  }
}

function leaseOf(holder: string, asked: Asked): Lease | undefined {
  if (asked.kind !== "answered" || asked.answer.result !== "granted") return undefined;
  const { askedAtMs } = asked;
  const { epoch, ttlMs } = asked.answer;
  return {
    holder,
    epoch,
    ttlMs,
    renewAtMs: askedAtMs + ttlMs * ASK_AFTER,
    abortAtMs: askedAtMs + ttlMs * ABORT_AFTER,
  };
}

function problemOf(asked: Asked): string | undefined {
  if (asked.kind === "unreachable") return `the witness cannot be asked: ${asked.reason}`;
  return asked.answer.result === "not-yet"
    ? "the witness does not know this job yet, so it waits for its longest lease before it grants one"
    : undefined;
}
