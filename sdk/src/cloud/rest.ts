// Calls the REST API of a cloud provider, and repeats a call after a temporary error. So every call must be safe to repeat.
import {
  type Clock,
  CloudError,
  type CloudFailure,
  errnoOf,
  errorText,
  pause,
  timeLimit,
} from "@systole/core/ports";

const MAX_TRIES = 6;
const ATTEMPT_MS = 10_000;
/** Pause before the second attempt. It doubles each time, unless the provider asks for another one. */
const RETRY_MS = 500;
/** Longest pause. The node repeats its call if that is not enough. */
const MAX_WAIT_MS = 30_000;
/** HTTP statuses with which a provider turns a call away for now: a conflict, a locked resource, too many requests, maintenance. */
const NOT_NOW: ReadonlySet<number> = new Set([409, 423, 429, 503]);
const NOT_CONNECTED = /^(?:ECONNREFUSED|ENOTFOUND|EAI_AGAIN|E(?:NET|HOST)UNREACH)$/;

export interface RestInit {
  readonly base: string;
  readonly token: () => Promise<string>;
  readonly clock: Clock;
  /** Returns the provider's error message from the body of an answer, if there is one. */
  readonly refusal: (body: unknown) => string | undefined;
}

/** The provider has answered the last attempt with an error. `body`: the JSON of that answer, if it has any. */
export class RestError extends CloudError {
  constructor(
    failure: CloudFailure,
    message: string,
    readonly status: number,
    readonly body: unknown,
  ) {
    super(failure, message);
  }
}

type Attempt =
  | { readonly ok: true; readonly answer: unknown }
  | {
      readonly ok: false;
      readonly failure: CloudFailure;
      readonly reason: string;
      readonly waitMs?: number;
      readonly response?: Pick<RestError, "status" | "body">;
    };

export class Rest {
  constructor(private readonly init: RestInit) {}

  /** Returns the JSON of the answer. Rejects with a `CloudError` that has the provider's message, which is a `RestError` if it has answered. */
  async ask<Answer>(method: string, path: string, signal: AbortSignal, body?: object): Promise<Answer> {
    let mayHaveActed = false;
    for (let tries = 1; ; tries += 1) {
      const result = await this.#attempt(method, path, signal, body);
      if (result.ok) return result.answer as Answer;
      const { failure, reason, response, waitMs = RETRY_MS * 2 ** (tries - 1) } = result;
      mayHaveActed ||= failure === "unknown" && method !== "GET";
      const isLast = failure === "refused" || tries >= MAX_TRIES;
      if (!isLast) await pause(this.init.clock, Math.min(Math.max(waitMs, RETRY_MS), MAX_WAIT_MS), signal);
      if (!isLast && !signal.aborted) continue;
      const certain = failure === "refused" ? failure : "unavailable";
      const [kind, message] = [mayHaveActed ? "unknown" : certain, `${method} ${path}: ${reason}`] as const;
      throw response
        ? new RestError(kind, message, response.status, response.body)
        : new CloudError(kind, message);
    }
  }

  async #attempt(method: string, path: string, signal: AbortSignal, body?: object): Promise<Attempt> {
    const { base, token, refusal } = this.init;
    const headers = {
      authorization: `Bearer ${await token()}`,
      ...(body !== undefined && { "content-type": "application/json" }),
    };
    const { httpFetch } = await loadHttp();
    try {
      const response = await httpFetch(`${base.replace(/\/$/, "")}${path}`, {
        method,
        headers,
        signal: timeLimit(ATTEMPT_MS, signal),
        ...(body !== undefined && { body: JSON.stringify(body) }),
      });
      const answer: unknown = await response.json().catch(() => undefined);
      if (response.ok && answer !== undefined) return { ok: true, answer };
      const { status } = response;
      const failure = NOT_NOW.has(status)
        ? "unavailable"
        : status >= 400 && status < 500
          ? "refused"
          : "unknown";
      // `ratelimit-reset` is the time at which the whole quota is free again. A call may succeed long before.
      const seconds = Number(response.headers.get("retry-after") ?? Number.NaN);
      const reason = `HTTP ${status}: ${refusal(answer) ?? "no reason given"}`;
      return {
        ok: false,
        failure,
        reason,
        response: { status, body: answer },
        ...(Number.isFinite(seconds) && { waitMs: seconds * 1000 }),
      };
    } catch (error) {
      const failure = NOT_CONNECTED.test(errnoOf(error) ?? "") ? "unavailable" : "unknown";
      return { ok: false, failure, reason: `no answer (${errorText(error)})` };
    }
  }
}

/** Every daemon loads this folder, but only one in a cloud makes calls. */
export const loadHttp = (): Promise<typeof import("@systole/core/http")> => import("@systole/core/http");
