// A quorum in etcd. A side may serve if one of its nodes owns the cluster's key there, and only while the key's lease certainly runs by this node's
// clock.
import {
  type Clock,
  type Logger,
  type Quorum,
  type QuorumAnswer,
  type QuorumQuestion,
  type Startable,
  timeLimit,
  errorText,
  type Voting,
} from "@systole/sdk";
import { etcdRegister } from "@systole/witness/etcd";
import { fromBase64, toBase64 } from "@systole/witness/etcd-gateway";
import { type EtcdConfig, LEAST_ATTEMPTS, RELEASE_MS } from "./etcd-config.js";

/** A connection to etcd. */
export interface EtcdConnection {
  readonly ask: AskEtcd;
  /** Encrypts the cluster state. Undefined without `onlyVoter`. */
  readonly secret: Uint8Array | undefined;
  close(): void;
}

export interface EtcdQuorumInit {
  readonly config: EtcdConfig;
  /** Opens the connection. Throws `SECRET_UNREADABLE`. */
  readonly open: () => Promise<EtcdConnection>;
  readonly clock: Clock;
  readonly log: Logger;
}

interface Lease {
  readonly id: string;
  /** The end by this node's clock, counted from the time before the request, so that it is never too late. */
  readonly untilMs: number;
}

export class EtcdQuorum implements Quorum, Startable {
  readonly voting: Voting;
  readonly #init: EtcdQuorumInit;
  readonly #ended = new AbortController();
  #connection: EtcdConnection | undefined;
  #key: LeaseKey | undefined;
  #lease: Lease | undefined;
  /** The last known state of etcd, for comparison. */
  #lastState: Pick<KeyState, "etcd" | "revision"> | undefined;
  /** After a loss of data in etcd, a lease that it has forgotten may run until this time. */
  #distrustedUntilMs = Number.NEGATIVE_INFINITY;
  #lastLogged = "";

  constructor(init: EtcdQuorumInit) {
    this.#init = init;
    const { prefix, cluster, onlyVoter } = init.config;
    const register = etcdRegister({ ask: (...call) => this.#ask(...call) }, prefix, cluster);
    const secret = async (): Promise<Uint8Array> => this.#connection?.secret ?? notStarted();
    this.voting = onlyVoter
      ? { witnesses: [{ ...register, secret }], witnessRole: "only" }
      : { witnesses: [register], witnessRole: "any" };
  }

  /** Throws `SECRET_UNREADABLE`. Succeeds even if etcd cannot be reached. */
  async start(): Promise<void> {
    const { open, config, log } = this.#init;
    this.#connection = await open();
    const key = new LeaseKey((...call) => this.#ask(...call), `${config.prefix}${config.cluster}`);
    this.#key = key;
    // Stores the state of etcd, so that a later loss of data is detected.
    void this.#observe(() => key.read(this.#ended.signal)).catch((cause: unknown) => {
      if (!this.#ended.signal.aborted) log.warn("etcd.unreachable", { reason: errorText(cause) });
    });
  }

  /** Returns the lease, so that another node need not wait for its end. */
  async stop(signal: AbortSignal): Promise<void> {
    await this.#release(signal);
    this.#ended.abort();
    this.#connection?.close();
  }

  async ask(question: QuorumQuestion, signal: AbortSignal): Promise<QuorumAnswer> {
    const key = this.#key;
    if (signal.aborted || key === undefined)
      return { kind: "unreachable", reason: "the question was cancelled" };
    const { self, nodes, alive } = question;
    const questionMs = this.#init.clock.nowMs();
    // All nodes hear each other, so the lease is not needed.
    if (nodes.every((node) => alive.includes(node))) {
      void this.#release(this.#ended.signal);
      return { kind: "granted" };
    }
    const bounded = AbortSignal.any([signal, this.#ended.signal]);
    try {
      const answer = await this.#decide(key, self, alive, questionMs, bounded);
      this.#logChange(answer);
      return answer;
    } catch (cause) {
      const answer: QuorumAnswer = { kind: "unreachable", reason: errorText(cause) };
      this.#logChange(answer);
      return answer;
    }
  }

  async check(signal: AbortSignal): Promise<string | undefined> {
    try {
      await this.#key?.tryWrite(signal);
      return undefined;
    } catch (cause) {
      return errorText(cause);
    }
  }

  async #decide(
    key: LeaseKey,
    self: string,
    alive: readonly string[],
    questionMs: number,
    signal: AbortSignal,
  ): Promise<QuorumAnswer> {
    const { clock } = this.#init;
    const { entry } = await this.#take(key, self, signal);
    if (entry === undefined) throw new Error("the key was deleted during the request");
    if (entry.lease === "0")
      throw new Error(`the key of ${entry.holder} has no lease, so Systole did not write it; delete it`);
    if (clock.nowMs() < this.#distrustedUntilMs) {
      const waitMs = Math.ceil(this.#distrustedUntilMs - clock.nowMs());
      throw new Error(`etcd has lost data: a lease from before may run for another ${waitMs} ms`);
    }
    if (entry.holder === self && entry.lease === this.#lease?.id)
      return this.#grantedUntil(this.#lease.untilMs, questionMs);
    if (!alive.includes(entry.holder)) return { kind: "denied", holder: entry.holder };
    // The lease of one node counts for its whole side.
    const askedAtMs = clock.nowMs();
    const runsForSeconds = await key.runsFor(entry.lease, signal);
    return this.#grantedUntil(askedAtMs + runsForSeconds * 1000, questionMs);
  }

  #grantedUntil(untilMs: number, questionMs: number): QuorumAnswer {
    const { marginMs } = this.#init.config;
    const forMs = untilMs - marginMs - questionMs;
    if (forMs > 0) return { kind: "granted", forMs };
    return { kind: "unreachable", reason: `the lease ends within ${marginMs} ms` };
  }

  /** Takes the key if it is free. Resolves to the state of the key after that. */
  async #take(key: LeaseKey, self: string, signal: AbortSignal): Promise<KeyState> {
    await this.#renewLease(key, signal);
    if (this.#lease === undefined) {
      const state = await this.#observe(() => key.read(signal));
      if (state.entry !== undefined && state.entry.holder !== self) return state;
      if (this.#init.clock.nowMs() < this.#distrustedUntilMs) return { ...state, entry: state.entry ?? LOST };
    }
    const lease = (this.#lease ??= await this.#newLease(key, signal));
    const state = await this.#observe(() => key.take(self, lease.id, signal));
    if (state.entry?.lease === lease.id) return state;
    // The key is this node's own: from before a restart, or with a lease that is being returned.
    if (state.entry?.holder === self && state.entry.lease !== "0")
      return this.#observe(() => key.move(self, lease.id, signal));
    void this.#release(this.#ended.signal);
    return state;
  }

  async #renewLease(key: LeaseKey, signal: AbortSignal): Promise<void> {
    if (this.#lease === undefined) return;
    const { id } = this.#lease;
    const askedAtMs = this.#init.clock.nowMs();
    const seconds = await key.keepAlive(id, signal);
    this.#lease = seconds > 0 ? { id, untilMs: askedAtMs + seconds * 1000 } : undefined;
  }

  async #newLease(key: LeaseKey, signal: AbortSignal): Promise<Lease> {
    const askedAtMs = this.#init.clock.nowMs();
    const { id, ttlSeconds } = await key.newLease(this.#init.config.ttlSeconds, signal);
    return { id, untilMs: askedAtMs + ttlSeconds * 1000 };
  }

  /**
   * Makes a request, and detects a loss of data. Another etcd cluster, or one that was restored from a backup, may not know the owner of the key.
   * Answers can arrive out of order, so each is compared with the state that was known before its request.
   */
  async #observe(request: () => Promise<KeyState>): Promise<KeyState> {
    const { clock, config, log } = this.#init;
    const before = this.#lastState;
    const state = await request();
    const { etcd, revision } = state;
    const isLost = before !== undefined && (before.etcd !== etcd || before.revision > revision);
    if (isLost) {
      this.#distrustedUntilMs = clock.nowMs() + config.ttlSeconds * 1000;
      log.warn("etcd.lost", { revision, before: before.revision });
    }
    if (isLost || revision >= (this.#lastState?.revision ?? 0)) this.#lastState = { etcd, revision };
    return state;
  }

  /** Returns the lease. If that fails, the lease ends by itself. Never rejects. */
  async #release(signal: AbortSignal): Promise<void> {
    if (this.#lease === undefined) return;
    const { id } = this.#lease;
    this.#lease = undefined;
    await this.#key?.end(id, timeLimit(RELEASE_MS, signal)).catch(() => undefined);
  }

  /** Sends a request. The connection uses the next member for each further attempt. */
  async #ask<Answer>(path: string, body: unknown, signal: AbortSignal): Promise<Answer> {
    const connection = this.#connection ?? notStarted();
    const { endpoints, callMs } = this.#init.config;
    const attempts = Math.max(endpoints.length, LEAST_ATTEMPTS);
    for (let attempt = 1; ; attempt += 1) {
      const bounded = timeLimit(callMs, signal);
      try {
        return await connection.ask<Answer>(path, body, bounded);
      } catch (cause) {
        const reason = bounded.aborted ? `etcd did not answer within ${callMs} ms` : errorText(cause);
        if (signal.aborted || attempt >= attempts) throw new Error(reason, { cause });
      }
    }
  }

  /** Logs an answer if it differs from the last one. */
  #logChange(answer: QuorumAnswer): void {
    const { log } = this.#init;
    const what = answer.kind === "denied" ? `denied ${answer.holder}` : answer.kind;
    if (this.#lastLogged === what) return;
    this.#lastLogged = what;
    if (answer.kind === "granted") log.info("etcd.granted", {});
    else if (answer.kind === "denied") log.warn("etcd.denied", { holder: answer.holder });
    else log.warn("etcd.unreachable", { reason: answer.reason });
  }
}

function notStarted(): never {
  throw new Error("this quorum has not started yet");
}

/** Takes the place of a key that etcd may have lost. */
const LOST = { holder: "an unknown node", lease: "lost" };

type AskEtcd = <Answer>(path: string, body: unknown, signal: AbortSignal) => Promise<Answer>;

/** The state of the key in etcd. */
interface KeyState {
  /** The owner of the key, and its lease. Undefined if the key does not exist. */
  readonly entry: { readonly holder: string; readonly lease: string } | undefined;
  /** The id of the etcd cluster, and the number of its last change. Another id or a lower number shows that data was lost. */
  readonly etcd: string;
  readonly revision: number;
}

interface Header {
  readonly cluster_id?: string;
  readonly revision?: string;
}

interface KeyValue {
  readonly value?: string;
  readonly lease?: string;
}

interface RangeAnswer {
  readonly header?: Header;
  readonly kvs?: readonly KeyValue[];
}

interface TransactionAnswer {
  readonly header?: Header;
  readonly succeeded?: boolean;
  readonly responses?: readonly { readonly response_range?: RangeAnswer }[];
}

/** The cluster's key in etcd, which exists as long as its lease. All methods reject if etcd cannot be reached. */
class LeaseKey {
  readonly #ask: AskEtcd;
  readonly #key: string;

  constructor(ask: AskEtcd, key: string) {
    this.#ask = ask;
    this.#key = toBase64(key);
  }

  async read(signal: AbortSignal): Promise<KeyState> {
    const ranged = await this.#ask<RangeAnswer>("kv/range", { key: this.#key }, signal);
    return keyStateOf(ranged.header, ranged.kvs);
  }

  /** Requests a lease. etcd may grant more seconds than requested. */
  async newLease(
    ttlSeconds: number,
    signal: AbortSignal,
  ): Promise<{ readonly id: string; readonly ttlSeconds: number }> {
    const granted = await this.#ask<{ readonly ID?: string; readonly TTL?: string }>(
      "lease/grant",
      { TTL: ttlSeconds },
      signal,
    );
    const seconds = Number(granted.TTL);
    if (granted.ID === undefined || !(seconds > 0)) throw new Error("etcd granted no lease");
    return { id: granted.ID, ttlSeconds: seconds };
  }

  /** Renews the lease. Resolves to its length in s from now on; 0 if it has ended. */
  async keepAlive(lease: string, signal: AbortSignal): Promise<number> {
    const entry = await this.#ask<{ readonly result?: { readonly TTL?: string } }>(
      "lease/keepalive",
      { ID: lease },
      signal,
    );
    return secondsOf(entry.result?.TTL);
  }

  /** Resolves to the time in s that the lease still runs without renewal; 0 if it has ended. */
  async runsFor(lease: string, signal: AbortSignal): Promise<number> {
    const left = await this.#ask<{ readonly TTL?: string }>("lease/timetolive", { ID: lease }, signal);
    return secondsOf(left.TTL);
  }

  /** Ends the lease, and the key with it. */
  async end(lease: string, signal: AbortSignal): Promise<void> {
    await this.#ask("lease/revoke", { ID: lease }, signal);
  }

  /** Changes nothing. etcd checks the rights and its quota for a transaction whether the comparison holds or not. */
  tryWrite(signal: AbortSignal): Promise<KeyState> {
    return this.#put({ key: this.#key, target: "VERSION", result: "EQUAL", version: "-1" }, "", "0", signal);
  }

  /** Creates the key if it does not exist. Resolves to its state after that. */
  take(holder: string, lease: string, signal: AbortSignal): Promise<KeyState> {
    const isMissing = { key: this.#key, target: "CREATE", result: "EQUAL", create_revision: "0" };
    return this.#put(isMissing, holder, lease, signal);
  }

  /** Moves the key of `holder` to another lease, so that it does not end with the old one. Resolves to its state after that. */
  move(holder: string, lease: string, signal: AbortSignal): Promise<KeyState> {
    const isOwn = { key: this.#key, target: "VALUE", result: "EQUAL", value: toBase64(holder) };
    return this.#put(isOwn, holder, lease, signal);
  }

  async #put(compare: unknown, holder: string, lease: string, signal: AbortSignal): Promise<KeyState> {
    const put = { request_put: { key: this.#key, value: toBase64(holder), lease } };
    const read = { request_range: { key: this.#key } };
    const transaction = { compare: [compare], success: [put], failure: [read] };
    const {
      header,
      succeeded,
      responses = [],
    } = await this.#ask<TransactionAnswer>("kv/txn", transaction, signal);
    if (succeeded === true) return { ...keyStateOf(header, []), entry: { holder, lease } };
    return keyStateOf(header, responses[0]?.response_range?.kvs);
  }
}

function keyStateOf(header: Header = {}, kvs: readonly KeyValue[] = []): KeyState {
  const { cluster_id: etcd, revision } = header;
  const counted = Number(revision);
  if (etcd === undefined || !Number.isSafeInteger(counted)) throw new Error("the answer of etcd is invalid");
  const [found] = kvs;
  // Lease "0" means that the key has no lease, and exists until it is deleted.
  const entry = found && { holder: fromBase64(found.value ?? ""), lease: found.lease ?? "0" };
  return { entry, etcd, revision: counted };
}

function secondsOf(text: string | undefined): number {
  const seconds = Number(text ?? 0);
  return seconds > 0 ? seconds : 0;
}
