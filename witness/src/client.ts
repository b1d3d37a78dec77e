/** The client with which a node asks one witness for a lease, and reads and writes its register. @packageDocumentation */
import { type Clock, isRecord, parsedJson, timeLimit, pause } from "@systole/sdk";
import { attemptCall, type Attempt, type Fetch, repeatCall } from "@systole/sdk/http";
import {
  type Answer,
  ATTEMPT_TIMEOUT_MS,
  MAX_ATTEMPTS,
  parseAnswer,
  PURPOSE,
  type Question,
  RETRY_PAUSE_MS,
  STORE_TIMEOUT_MS,
} from "./question.js";
import { MAX_CALL_BYTES, type RegisterContent, type RegisterQuestion, registerWrite } from "./registers.js";

export interface WitnessClientInit {
  readonly url: string;
  readonly cluster: string;
  /** The key that `systole witness key CLUSTER` prints. */
  readonly key: string;
  readonly clock: Clock;
  /** Time limit for one attempt. Default 1500. */
  readonly attemptTimeoutMs?: number;
  /** Sends the requests. Default: `httpFetch`. */
  readonly fetch?: Fetch;
}

export type Asked =
  /** `askedAtMs`: when the question was sent, on the node's monotonic clock. A lease must be counted from this time. */
  | { readonly kind: "answered"; readonly answer: Answer; readonly askedAtMs: number }
  | { readonly kind: "unreachable"; readonly reason: string };

export class WitnessClient {
  /** The highest epoch that this witness has reported. It is part of each question, so that the witness notices when it has lost data. */
  epoch = 0;
  readonly #init: WitnessClientInit;
  readonly #attemptTimeoutMs: number;
  /** The witness's clock minus this node's monotonic clock, which does not change when the node's wall clock is set. */
  #aheadMs: number;
  #lastDateMs = 0;
  /** This node's lease, with its end on this node's clock. */
  #lease: { readonly epoch: number; readonly untilMs: number } | undefined;

  constructor(init: WitnessClientInit) {
    this.#init = init;
    this.#attemptTimeoutMs = init.attemptTimeoutMs ?? ATTEMPT_TIMEOUT_MS;
    this.#aheadMs = init.clock.wallMs() - init.clock.nowMs();
  }

  get url(): string {
    return this.#init.url;
  }

  /** Requests or renews the lease. `holder`: the name of the node, which must be unique in the cluster. */
  acquire(holder: string, ttlMs: number, signal: AbortSignal): Promise<Asked> {
    const question = (): Question => {
      const holds = this.#init.clock.nowMs() < (this.#lease?.untilMs ?? 0) ? this.#lease?.epoch : undefined;
      return { op: "acquire", holder, ttlMs, epoch: this.epoch, ...(holds !== undefined && { holds }) };
    };
    return this.#ask(question, signal);
  }

  /** Gives back the lease of `epoch`. Sent only once: a repetition with a later date could end a lease that this node was granted meanwhile. */
  release(holder: string, epoch: number, signal: AbortSignal): Promise<Asked> {
    this.#lease = undefined;
    return this.#ask(() => ({ op: "release", holder, epoch }), signal, 1);
  }

  /** Asks for the state of the lease, and makes a new cluster known to the witness, which grants it nothing at first. */
  hello(holder: string, signal: AbortSignal): Promise<Asked> {
    return this.#ask(() => ({ op: "hello", holder, epoch: this.epoch }), signal);
  }

  /** See `WitnessRegister` of the SDK. */
  async readRegister(signal: AbortSignal): Promise<RegisterContent | "unsupported"> {
    const answer = await this.#askRegister({ op: "read" }, signal);
    // A witness whose store has no registers refuses the question.
    if (typeof answer === "string") return "unsupported";
    const { text, version } = answer;
    if (typeof version === "string" && (text === undefined || typeof text === "string"))
      return { text, version };
    throw new Error("its answer is invalid");
  }

  async writeRegister(text: string, version: string, signal: AbortSignal): Promise<boolean> {
    const answer = await this.#askRegister(registerWrite(text, version), signal);
    if (typeof answer === "string") throw new Error(`it refuses: ${answer}`);
    if (typeof answer["written"] === "boolean") return answer["written"];
    throw new Error("its answer is invalid");
  }

  /** Resolves to the fields of the answer, or to the reason of a refusal. */
  async #askRegister(
    question: RegisterQuestion,
    signal: AbortSignal,
  ): Promise<Readonly<Record<string, unknown>> | string> {
    const { url, key, cluster, fetch, clock } = this.#init;
    const body = JSON.stringify(question);
    const call = {
      url,
      key,
      keyName: cluster,
      purpose: PURPOSE,
      body,
      maxBodyBytes: MAX_CALL_BYTES,
      ...(fetch && { fetch }),
    };
    const aheadMs = clock.nowMs() + this.#aheadMs - clock.wallMs();
    const result = await repeatCall({ call, clock, aheadMs, attemptTimeoutMs: STORE_TIMEOUT_MS }, signal);
    if (result.kind === "failed") throw new Error(result.reason);
    if (result.kind === "refused") return result.body;
    const fields = parsedJson(result.body);
    return isRecord(fields) ? fields : {};
  }

  /** Each attempt is a new question, because a node may ask for its own lease again. Never rejects. */
  async #ask(question: () => Question, signal: AbortSignal, attemptsAllowed = MAX_ATTEMPTS): Promise<Asked> {
    const { clock } = this.#init;
    let reason = "the question was cancelled";
    for (let attempts = 0; attempts < attemptsAllowed && !signal.aborted; attempts += 1) {
      const askedAtMs = clock.nowMs();
      const attempt = await this.#attempt(JSON.stringify(question()), askedAtMs, signal);
      if (attempt.kind === "failed") {
        reason = attempt.reason;
        if (!attempt.again) break;
        await pause(clock, RETRY_PAUSE_MS, signal);
        continue;
      }
      this.#aheadMs = attempt.atMs - clock.nowMs();
      if (attempt.kind === "answered") return this.#answered(attempt.body, askedAtMs);
      if (attempt.kind === "refused") return { kind: "unreachable", reason: `it refuses: ${attempt.body}` };
      // The witness refuses the date of this question. Further questions use the witness's clock.
      this.#lastDateMs = attempt.atMs - 1;
      reason = `its clock says ${new Date(attempt.atMs).toISOString()}`;
    }
    return { kind: "unreachable", reason };
  }

  #attempt(body: string, nowMs: number, signal: AbortSignal): Promise<Attempt> {
    const { url, key, cluster, fetch } = this.#init;
    const dateMs = Math.max(Math.ceil(nowMs + this.#aheadMs), this.#lastDateMs + 1);
    this.#lastDateMs = dateMs;
    const bounded = timeLimit(this.#attemptTimeoutMs, signal);
    const id = crypto.randomUUID();
    const call = { url, key, keyName: cluster, purpose: PURPOSE, id, dateMs, body };
    return attemptCall({ ...call, ...(fetch && { fetch }) }, bounded);
  }

  #answered(body: string, askedAtMs: number): Asked {
    const answer = parseAnswer(body);
    if (answer === undefined) return { kind: "unreachable", reason: "its answer is invalid" };
    this.epoch = Math.max(this.epoch, answer.epoch);
    if (answer.result === "granted") this.#lease = { epoch: answer.epoch, untilMs: askedAtMs + answer.ttlMs };
    else if (answer.result === "held") this.#lease = undefined;
    return { kind: "answered", answer, askedAtMs };
  }
}
