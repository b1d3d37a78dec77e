// A quorum of witnesses. It asks all of them at the same time, and needs leases from a majority. Fewer leases are returned, so that another node can get
// them. While all nodes hear each other none holds the lease, so a failover does not wait for its end.
import {
  type Clock,
  type Logger,
  type Quorum,
  type QuorumAnswer,
  type QuorumQuestion,
  readSecret,
  type SecretPlaces,
  type Startable,
  SystoleError,
  errorText,
  timeLimit,
  pause,
  type Voting,
  type WitnessRegister,
} from "@systole/sdk";
import { fetchTrusting, readAuthority } from "@systole/sdk/functions/node";
import type { Fetch } from "@systole/sdk/http";
import { MAX_CALL_BYTES } from "@systole/witness";
import {
  BucketClient,
  type BucketClientInit,
  bucketName,
  isBucketUrl,
  parseBucketUrl,
} from "@systole/witness/bucket";
import { type Asked, WitnessClient } from "@systole/witness/client";
import {
  AFTER_END_MS,
  GREET_AGAIN_MS,
  GREETING_MS,
  LONGEST_TIE_PAUSE_MS,
  RELEASE_MS,
  type WitnessConfig,
  CHECKS_PER_PROOF,
} from "./witness-config.js";

export interface WitnessQuorumInit {
  readonly config: WitnessConfig;
  readonly places: SecretPlaces;
  readonly clock: Clock;
  readonly log: Logger;
}

export class WitnessQuorum implements Quorum, Startable {
  readonly voting: Voting;
  readonly #init: WitnessQuorumInit;
  readonly #ended = new AbortController();
  readonly #greetings = new Map<Voter, () => void>();
  #voters: readonly Voter[] = [];
  /** This node may use its last grant until this time, so leases are not returned before. By this node's clock. */
  #grantedUntilMs = Number.NEGATIVE_INFINITY;
  /** End of the random pause after a tie. */
  #tiePauseUntilMs = Number.NEGATIVE_INFINITY;

  constructor(init: WitnessQuorumInit) {
    this.#init = init;
    this.voting = {
      witnesses: init.config.witnesses.map(({ url }) => this.#registerAt(url)),
      witnessRole: "any",
    };
  }

  /** Throws `SECRET_UNREADABLE`. Succeeds even if no witness can be reached. */
  async start(): Promise<void> {
    const { config, places, clock, log } = this.#init;
    const { cluster, ttlMs } = config;
    this.#voters = await Promise.all(
      config.witnesses.map(async ({ url, key, ca }) => {
        if (ca !== undefined) await readAuthority(ca);
        const fetch = fetchTrusting(ca, MAX_CALL_BYTES);
        const readKey = (): Promise<string> => readSecret(key, places);
        return new Voter({ url, cluster, ttlMs, key: await readKey(), readKey, clock, log, fetch });
      }),
    );
    for (const voter of this.#voters) void this.#greet(voter);
  }

  /** Returns the leases, so that another node need not wait for their end. */
  async stop(signal: AbortSignal): Promise<void> {
    this.#ended.abort();
    for (const cancel of this.#greetings.values()) cancel();
    this.#greetings.clear();
    await this.#release(signal);
  }

  async ask(question: QuorumQuestion, signal: AbortSignal): Promise<QuorumAnswer> {
    const { clock, config } = this.#init;
    const { nodes, alive } = question;
    const questionMs = clock.nowMs();
    // This method may be called before `start` has finished. It must answer even then, because the caller asks again only after an answer.
    if (this.#voters.length === 0) return { kind: "unreachable", reason: "this quorum has not started yet" };
    // All nodes hear each other, so the leases are not needed.
    if (nodes.every((node) => alive.includes(node))) {
      void this.#release(this.#ended.signal);
      return { kind: "granted" };
    }
    const leftMs = this.#tiePauseUntilMs - clock.nowMs();
    if (leftMs > 0) await pause(clock, leftMs, signal);
    const witnesses = this.#voters.length;
    const count = { questionMs, marginMs: config.marginMs, ours: alive, witnesses };
    const { answer, votes } = await this.#collectVotes(question, signal, (votes) => countVotes(votes, count));
    if (answer.kind === "granted") this.#grantedUntilMs = questionMs + (answer.forMs ?? 0);
    else this.#returnMinority(votes);
    // The question may have left a lease behind, which does not end in a bucket unless a node watches it.
    for (const voter of this.#voters) if (voter.isBucket) this.#greetIn(voter, config.ttlMs + AFTER_END_MS);
    return answer;
  }

  async check(signal: AbortSignal): Promise<string | undefined> {
    const bounded = timeLimit(GREETING_MS, signal, this.#ended.signal);
    const reasons = await Promise.all(this.#voters.map((voter) => voter.check(bounded)));
    return reasons.filter((reason) => reason !== undefined).join("; ") || undefined;
  }

  #registerAt(url: string): WitnessRegister {
    const client = (): Voter["client"] => {
      const voter = this.#voters.find((one) => one.client.url === url);
      if (voter === undefined) throw new Error("this quorum has not started yet");
      return voter.client;
    };
    return {
      name: `witness ${nameOf(url)}`,
      read: async (signal) => client().readRegister(signal),
      write: async (text, version, signal) => client().writeRegister(text, version, signal),
    };
  }

  /** Asks all witnesses. Resolves as soon as the votes decide, and aborts the remaining requests. */
  async #collectVotes(
    { self, alive }: QuorumQuestion,
    signal: AbortSignal,
    count: (votes: readonly Vote[]) => QuorumAnswer | undefined,
  ): Promise<{ readonly answer: QuorumAnswer; readonly votes: readonly Vote[] }> {
    const decided = new AbortController();
    const bounded = AbortSignal.any([signal, decided.signal, this.#ended.signal]);
    const votes: Vote[] = [];
    const answer = await new Promise<QuorumAnswer>((resolve) => {
      const take = async (voter: Voter): Promise<void> => {
        const vote = await voter.vote(self, alive, this.#init.config.ttlMs, bounded);
        // This request was aborted because the other votes have decided. It is not a vote.
        if (decided.signal.aborted) return;
        voter.logVote(vote);
        votes.push(vote);
        const answer = count(votes);
        if (answer !== undefined) resolve(answer);
      };
      for (const voter of this.#voters) void take(voter);
    });
    decided.abort();
    return { answer, votes };
  }

  /** Returns the leases if they are fewer than a majority, because the other side may need them. */
  #returnMinority(votes: readonly Vote[]): void {
    const { clock } = this.#init;
    const hasSome = votes.some(({ kind }) => kind === "granted");
    if (!hasSome || clock.nowMs() < this.#grantedUntilMs) return;
    const tied = votes.some(({ kind }) => kind === "held");
    if (tied) this.#tiePauseUntilMs = clock.nowMs() + Math.random() * LONGEST_TIE_PAUSE_MS;
    void this.#release(this.#ended.signal);
  }

  /** Callers need not wait for this: requests have a date, and a witness ignores a request that is older than the last one. */
  async #release(signal: AbortSignal): Promise<void> {
    const bounded = timeLimit(RELEASE_MS, signal);
    this.#grantedUntilMs = Number.NEGATIVE_INFINITY;
    await Promise.all(this.#voters.map((voter) => voter.release(bounded)));
  }

  async #greet(voter: Voter): Promise<void> {
    this.#greetIn(voter, await voter.greet(this.#init.config.ttlMs, this.#ended.signal));
  }

  /** Replaces the next greeting. */
  #greetIn(voter: Voter, inMs: number): void {
    const { clock, config } = this.#init;
    if (this.#ended.signal.aborted) return;
    this.#greetings.get(voter)?.();
    const atMs = clock.nowMs() + Math.min(inMs, config.checkEveryMs);
    this.#greetings.set(
      voter,
      clock.wakeAt(atMs, () => void this.#greet(voter)),
    );
  }
}

function nameOf(url: string): string {
  const address = parseBucketUrl(url);
  if (typeof address !== "string") return bucketName(address);
  const { host, pathname, search } = new URL(url);
  return `${host}${pathname === "/" ? "" : pathname}${search}`;
}

/** Throws `SECRET_UNREADABLE` if the key is not that of a bucket. */
function bucketClient(init: BucketClientInit): BucketClient {
  try {
    return new BucketClient(init);
  } catch (cause) {
    throw new SystoleError("SECRET_UNREADABLE", `${init.url}: ${errorText(cause)}`);
  }
}

/**
 * Over an open connection, a node that can send but not receive would win the lease without learning so, and the serving node would have to stop.
 * A new connection proves both directions first. With a bucket, the read before each write does that.
 */
function withoutKeepAlive(fetch: Fetch): Fetch {
  return (url, init) => {
    const headers = new Headers(init.headers);
    headers.set("connection", "close");
    return fetch(url, { ...init, headers });
  };
}

interface VoterInit {
  readonly url: string;
  readonly cluster: string;
  readonly key: string;
  readonly readKey: () => Promise<string>;
  readonly ttlMs: number;
  readonly clock: Clock;
  readonly log: Logger;
  readonly fetch: Fetch;
}

/** One witness: requests and returns its lease, greets it, and logs when its answer changes. */
class Voter {
  #proven: { readonly key: string; checksLeft: number } | undefined;
  readonly client: WitnessClient | BucketClient;
  readonly isBucket: boolean;
  readonly #url: string;
  readonly #readKey: () => Promise<string>;
  readonly #clock: Clock;
  readonly #log: Logger;
  /** The sender's name in greetings. It differs from the node's name, so that a greeting never makes a request for a lease outdated. */
  readonly #greeter = `greeting ${crypto.randomUUID()}`;
  /** This node's lease from the witness. `untilMs` is its end by this node's clock. */
  #lease: { readonly holder: string; readonly epoch: number; readonly untilMs: number } | undefined;
  #lastLogged = "";

  constructor({ log, readKey, ...init }: VoterInit) {
    this.isBucket = isBucketUrl(init.url);
    this.client = this.isBucket
      ? bucketClient(init)
      : new WitnessClient({ ...init, fetch: withoutKeepAlive(init.fetch) });
    this.#url = init.url;
    this.#readKey = readKey;
    this.#clock = init.clock;
    this.#log = log.child({ witness: init.url });
  }

  /** Never rejects. */
  async vote(holder: string, side: readonly string[], ttlMs: number, signal: AbortSignal): Promise<Vote> {
    const asked = await this.client.acquire(holder, ttlMs, signal, side);
    const vote = voteOf(asked, ttlMs);
    if (asked.kind === "answered" && asked.answer.result === "granted" && vote.kind === "granted")
      this.#lease = { holder, epoch: asked.answer.epoch, untilMs: vote.untilMs };
    else if (vote.kind === "held") this.#lease = undefined;
    return vote;
  }

  /** Whether this node's lease may still run at the witness. */
  holds(): boolean {
    return this.#lease !== undefined && this.#clock.nowMs() < this.#lease.untilMs;
  }

  /** Returns the lease. If that fails, the lease ends by itself. Never rejects. */
  async release(signal: AbortSignal): Promise<void> {
    if (!this.holds() || this.#lease === undefined) return;
    const { holder, epoch } = this.#lease;
    this.#lease = undefined;
    await this.client.release(holder, epoch, signal);
  }

  /** Makes the cluster known to the witness. Resolves to the longest pause in ms until the next greeting. Never rejects. */
  async greet(ttlMs: number, signal: AbortSignal): Promise<number> {
    const bounded = timeLimit(GREETING_MS, signal);
    const asked = await this.#hello(bounded);
    if (signal.aborted) return Infinity;
    if (asked.kind === "unreachable") {
      this.logVote(asked);
      return GREET_AGAIN_MS;
    }
    const { answer } = asked;
    if (answer.result !== "known") return GREET_AGAIN_MS;
    const { epoch, readyInMs, longestTtlMs } = answer;
    this.#logOnce("reached", () => {
      this.#log.info("witness.reached", { epoch, readyInMs });
      if (longestTtlMs < ttlMs) this.#log.warn("witness.lease-cut", { longestTtlMs, ttlMs });
    });
    if (this.isBucket && answer.holder !== undefined) return ttlMs + AFTER_END_MS;
    return readyInMs === 0 ? Infinity : readyInMs + 1000;
  }

  /** Resolves to the reason why the witness could not grant a lease now, or to undefined if it could. Never rejects. */
  async check(signal: AbortSignal): Promise<string | undefined> {
    const asked = await this.#hello(signal);
    if (asked.kind === "unreachable") return `the witness ${this.#url}: ${asked.reason}`;
    const { answer } = asked;
    if (answer.result !== "known" || answer.readyInMs === 0) return this.#writeProblem(signal);
    return `${this.#url} has not known this cluster for long enough, and can grant a lease in ${Math.ceil(answer.readyInMs / 1000)} s`;
  }

  /** A greeting only reads a bucket, and a failover must write to it. */
  async #writeProblem(signal: AbortSignal): Promise<string | undefined> {
    if (!(this.client instanceof BucketClient)) return undefined;
    try {
      const key = await this.#readKey();
      if (this.#proven?.key === key && (this.#proven.checksLeft -= 1) > 0) return undefined;
      await this.client.prove(signal);
      this.#proven = { key, checksLeft: CHECKS_PER_PROOF };
      return undefined;
    } catch (error) {
      // The bucket has answered the greeting, and a proof takes several more requests.
      return signal.aborted ? undefined : `the witness ${this.#url}: ${errorText(error)}`;
    }
  }

  /** Logs the answer of the witness if it differs from the last one. */
  logVote(vote: Vote): void {
    if (vote.kind === "granted")
      this.#logOnce("granted", () => this.#log.info("witness.granted", this.#leaseFields()));
    else if (vote.kind === "held")
      this.#logOnce(`held ${vote.holder}`, () => this.#log.warn("witness.denied", { holder: vote.holder }));
    else this.#logOnce("unreachable", () => this.#log.warn("witness.unreachable", { reason: vote.reason }));
  }

  /** The key of a bucket is replaced now and then, so it is read again here, where no failover waits for the disk. */
  async #hello(signal: AbortSignal): Promise<Asked> {
    try {
      if (this.client instanceof BucketClient) this.client.useKey(await this.#readKey());
    } catch (error) {
      return { kind: "unreachable", reason: errorText(error) };
    }
    return this.client.hello(this.#greeter, signal);
  }

  #leaseFields(): { readonly epoch?: number } {
    return this.#lease === undefined ? {} : { epoch: this.#lease.epoch };
  }

  /** Calls `log` if `answer` differs from the last one. */
  #logOnce(answer: string, log: () => void): void {
    if (this.#lastLogged === answer) return;
    this.#lastLogged = answer;
    log();
  }
}

function voteOf(asked: Asked, ttlMs: number): Vote {
  if (asked.kind === "unreachable") return asked;
  const { answer, askedAtMs } = asked;
  switch (answer.result) {
    case "granted":
      return { kind: "granted", untilMs: askedAtMs + Math.min(answer.ttlMs, ttlMs) };
    case "held":
      return { kind: "held", holder: answer.holder, untilMs: askedAtMs + answer.forMs };
    case "not-yet":
      return {
        kind: "unreachable",
        reason: `it has not known this cluster for long enough, and can grant a lease in ${Math.ceil(answer.forMs / 1000)} s`,
      };
    case "released":
    case "known":
      return { kind: "unreachable", reason: "its answer does not belong to this request" };
  }
}

export type Vote =
  /** `untilMs` is the end of the lease by this node's clock, counted from the request. */
  | { readonly kind: "granted"; readonly untilMs: number }
  /** `holder` has the lease. */
  | { readonly kind: "held"; readonly holder: string; readonly untilMs: number }
  | { readonly kind: "unreachable"; readonly reason: string };

interface Count {
  /** When the question was asked, by this node's clock. */
  readonly questionMs: number;
  readonly marginMs: number;
  /** The nodes of this side, including this one. */
  readonly ours: readonly string[];
  /** Number of configured witnesses. */
  readonly witnesses: number;
}

/** Returns the result of the votes so far: a majority of the configured witnesses must grant. Undefined while missing votes can change the result. */
export function countVotes(votes: readonly Vote[], count: Count): QuorumAnswer | undefined {
  const { witnesses, ours, questionMs, marginMs } = count;
  const majority = Math.floor(witnesses / 2) + 1;
  const missing = witnesses - votes.length;
  const counted = votes.map((vote) => countedFor(vote, ours));
  // A majority ends when the first of its leases ends.
  const ends = counted.flatMap((vote) => (vote.kind === "granted" ? [vote.untilMs] : []));
  const untilMs = ends.toSorted((a, b) => b - a)[majority - 1];
  const forMs = untilMs === undefined ? 0 : untilMs - marginMs - questionMs;
  if (forMs > 0) return { kind: "granted", forMs };
  if (ends.length + missing >= majority && missing > 0) return undefined;
  // A witness that refuses may belong to a majority of the other side, together with the silent witnesses.
  const holder = counted.find((vote) => vote.kind === "held")?.holder;
  if (holder !== undefined) return { kind: "denied", holder };
  if (missing > 0) return undefined;
  return { kind: "unreachable", reason: reasonOf(counted, majority, marginMs) };
}

/** Counts the lease of another node of this side as a grant, because a lease is valid for the whole side. */
function countedFor(vote: Vote, ours: readonly string[]): Vote {
  return vote.kind === "held" && ours.includes(vote.holder)
    ? { kind: "granted", untilMs: vote.untilMs }
    : vote;
}

function reasonOf(votes: readonly Vote[], majority: number, marginMs: number): string {
  const reasons = votes.flatMap((vote) => (vote.kind === "unreachable" ? [vote.reason] : []));
  if (reasons.length === 0) return `the lease ends within ${marginMs} ms`;
  const granted = votes.length - reasons.length;
  const counted =
    votes.length === 1
      ? ""
      : `${granted} of ${votes.length} witnesses grant a lease, ${majority} are required: `;
  return `${counted}${reasons.join("; ")}`;
}
