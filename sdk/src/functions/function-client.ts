// Calls a function from a node. Repeats a call with the same id until it is answered, adapts to the function's clock, and checks the answer.
import { MIN_KEY_CHARACTERS, repeatCall, type Fetch } from "@systole/core/http";
import { type Clock, errorText, parsedJson } from "@systole/core/ports";
import { readSecret, type SecretPlaces, type SecretSource } from "../secrets.js";
import { FUNCTION_PURPOSE, type FunctionCall } from "./function-protocol.js";

export interface FunctionClientInit {
  readonly url: string;
  /** At least 32 characters, the same as the function's key named `keyName`. */
  readonly key: SecretSource;
  /** Usually the cluster's name. */
  readonly keyName: string;
  /** Time limit for one attempt. The time limit of the whole call is an argument of `ask`. */
  readonly attemptTimeoutMs: number;
  readonly places: SecretPlaces;
  readonly clock: Clock;
  /** Sends the requests. Default: `httpFetch`. */
  readonly fetch?: Fetch;
  /** Called before each further attempt of a call, with the number of attempts so far and the reason. */
  readonly onRepeat: (call: WithoutTime, attempts: number, reason: string) => void;
}

type DistributiveOmit<Union, Key extends PropertyKey> = Union extends unknown ? Omit<Union, Key> : never;
/** A call without its deadline, which `FunctionClient.ask` adds for each attempt. */
export type WithoutTime = DistributiveOmit<FunctionCall, "untilMs">;

export type Asked<Answer> =
  | { readonly ok: true; readonly answer: Answer }
  /** `isUnknown`: the function may have carried out the call, or may still do so. */
  | { readonly ok: false; readonly isUnknown: boolean; readonly reason: string };

export class FunctionClient {
  /** How far the function's clock was ahead of this node's at the last answer. */
  #aheadMs = 0;

  constructor(private readonly init: FunctionClientInit) {}

  /** Never rejects. `withinMs`: time from now in which the function may carry out the call. `read` returns undefined for an invalid answer. */
  async ask<Answer>(
    call: WithoutTime,
    withinMs: number,
    read: (value: unknown) => Answer | undefined,
    signal: AbortSignal,
  ): Promise<Asked<Answer>> {
    const { url, keyName, attemptTimeoutMs, places, clock, onRepeat, fetch } = this.init;
    const key = await readSecret(this.init.key, places).catch((cause: unknown) => failed(cause));
    if (typeof key !== "string") return key;
    if (key.length < MIN_KEY_CHARACTERS)
      return failed(`the key has fewer than ${MIN_KEY_CHARACTERS} characters`);
    if (signal.aborted) return failed("the call was cancelled before it began");
    const endMs = clock.nowMs() + withinMs;
    const body = (dateMs: number): string =>
      JSON.stringify({ ...call, untilMs: Math.round(dateMs + endMs - clock.nowMs()) });
    const result = await repeatCall(
      {
        call: { url, key, keyName, purpose: FUNCTION_PURPOSE, body, ...(fetch && { fetch }) },
        attemptTimeoutMs,
        aheadMs: this.#aheadMs,
        clock,
        onRepeat: (attempts, reason) => onRepeat(call, attempts, reason),
      },
      signal,
    );
    if (result.kind === "failed") return { ok: false, isUnknown: result.timedOut, reason: result.reason };
    this.#aheadMs = result.aheadMs;
    if (result.kind === "refused") return failed(`the function refuses the call: ${result.body}`);
    const answer = read(parsedJson(result.body));
    return answer === undefined ? failed("the function's answer is invalid") : { ok: true, answer };
  }
}

function failed(cause: unknown): Extract<Asked<never>, { readonly ok: false }> {
  return { ok: false, isUnknown: false, reason: errorText(cause) };
}
