// Makes a signed call to a function. Repeats it with the same id until it is answered or the caller gives up; the function carries it out once. Only an
// answer that is signed for this id counts, so that a captive portal or a replay cannot confirm a fence.
import { sharedFetch } from "#http-client";
import { errorText, timeLimit, type Clock, pause } from "../ports/index.js";
import {
  DATE_HEADER,
  FIRST_PAUSE_MS,
  ID_HEADER,
  isSigned,
  KEY_HEADER,
  kindOf,
  LONGEST_PAUSE_MS,
  MAX_ATTEMPTS,
  MAX_BODY_BYTES,
  MAX_FAILED_ATTEMPTS,
  readBody,
  sign,
  SIGNATURE_HEADER,
} from "./call-format.js";

export interface RepeatedCallInit {
  /** Without id and date. All attempts have the same id, and every new call has another one. */
  readonly call: Omit<Call, "id" | "dateMs" | "body"> & {
    /** A function is called for each attempt, because times in the body are relative to the date of the attempt. */
    readonly body: string | ((dateMs: number) => string);
  };
  /** How far the function's clock was ahead of this node's at the last answer, in ms. Default 0. */
  readonly aheadMs?: number;
  /** Time limit for one attempt, in ms. */
  readonly attemptTimeoutMs: number;
  readonly clock: Clock;
  /** Called before each further attempt, with the reason. */
  readonly onRepeat?: (attempts: number, reason: string) => void;
}

/**
 * The result of all attempts together. `aheadMs`: by how much the function's clock is ahead of this node's, at least. `timedOut`: it is unknown
 * whether the call was carried out.
 */
export type CallResult =
  | { readonly kind: "answered" | "refused"; readonly body: string; readonly aheadMs: number }
  | { readonly kind: "failed"; readonly timedOut: boolean; readonly reason: string };

/** Never rejects. When `signal` aborts, a running attempt counts as failed. */
export async function repeatCall(init: RepeatedCallInit, signal: AbortSignal): Promise<CallResult> {
  const { call, clock, attemptTimeoutMs } = init;
  const id = crypto.randomUUID();
  let aheadMs = init.aheadMs ?? 0;
  let failures = 0;
  let mayBeDone = false;
  let pauseMs = FIRST_PAUSE_MS;
  for (let attempts = 1; ; attempts += 1) {
    const bounded = timeLimit(attemptTimeoutMs, signal);
    const dateMs = clock.wallMs() + aheadMs;
    const body = typeof call.body === "string" ? call.body : call.body(dateMs);
    const attempt = await attemptCall({ ...call, id, dateMs, body }, bounded);
    if (attempt.kind === "answered" || attempt.kind === "refused")
      return { kind: attempt.kind, body: attempt.body, aheadMs: attempt.atMs - clock.wallMs() };
    if (attempt.kind === "failed" && !attempt.again)
      return { kind: "failed", timedOut: mayBeDone, reason: attempt.reason };
    if (attempt.kind !== "stale") mayBeDone = true;
    if (attempt.kind !== "under-way") failures += 1;
    const reason = reasonOf(attempt);
    if (signal.aborted || failures >= MAX_FAILED_ATTEMPTS || attempts >= MAX_ATTEMPTS)
      return { kind: "failed", timedOut: true, reason };
    // Either clock may be wrong. The function accepts the call if the date is recent on its own clock.
    if (attempt.kind === "stale") aheadMs = attempt.atMs - clock.wallMs();
    init.onRepeat?.(attempts, reason);
    await pause(clock, pauseMs, signal);
    pauseMs = Math.min(2 * pauseMs, LONGEST_PAUSE_MS);
  }
}

function reasonOf(attempt: Attempt): string {
  if (attempt.kind === "failed") return attempt.reason;
  if (attempt.kind === "stale") return `its clock says ${new Date(attempt.atMs).toISOString()}`;
  return "the call is under way";
}

/** The part of the global `fetch` that is used. */
export type Fetch = (url: string, init: RequestInit) => Promise<Response>;

/**
 * Use it in place of the global `fetch`, which goes on using a connection after a timeout. It follows no redirect. On Node.js it reads the whole
 * answer, and rejects if that is longer than `maxBytes`, by default 16 MiB; with the header `connection: close`, the call has a new connection. On
 * Workers it is the platform's `fetch`.
 */
export function httpFetch(url: string | URL, init?: RequestInit, maxBytes?: number): Promise<Response> {
  return sharedFetch(url, init, maxBytes);
}

export interface Call {
  readonly url: string;
  /** At least 32 characters, the same as the function's key named `keyName`. */
  readonly key: string;
  readonly keyName: string;
  /** The same purpose as the function's. */
  readonly purpose: string;
  /** A UUID, the same for all attempts. */
  readonly id: string;
  /** Milliseconds since 1970 on the function's clock, as far as it is known. */
  readonly dateMs: number;
  readonly body: string;
  /** Sends the request. Default: `httpFetch`. */
  readonly fetch?: Fetch;
  /** Maximum size of the answer. Default 65536. */
  readonly maxBodyBytes?: number;
}

export type Attempt =
  /** `atMs`: the function's clock in milliseconds since 1970. */
  | { readonly kind: "answered" | "refused"; readonly body: string; readonly atMs: number }
  | { readonly kind: "under-way" | "stale"; readonly atMs: number }
  /** `again`: another attempt may succeed. */
  | { readonly kind: "failed"; readonly again: boolean; readonly reason: string };

/** Statuses of gateways when the function is temporarily unavailable. */
const PASSING: ReadonlySet<number> = new Set([429, 500, 502, 503, 504]);

/** Error codes of Node.js for certificates that no trusted authority has signed. */
const UNKNOWN_SIGNER: ReadonlySet<unknown> = new Set([
  "DEPTH_ZERO_SELF_SIGNED_CERT",
  "SELF_SIGNED_CERT_IN_CHAIN",
  "UNABLE_TO_GET_ISSUER_CERT_LOCALLY",
  "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
]);

/** Makes one attempt. Only a signed answer to this call is accepted. Never rejects. Does not follow redirects. */
export async function attemptCall(call: Call, signal: AbortSignal): Promise<Attempt> {
  const { url, key, keyName, purpose, id, body } = call;
  try {
    const { pathname, search } = new URL(url);
    // Throws for an invalid date, which a wrong date in the last answer can cause.
    const date = new Date(call.dateMs).toISOString();
    const path = pathname + search;
    const signature = await sign(key, { purpose, method: "POST", path, keyName, id, date, body });
    const headers = {
      "content-type": "application/json",
      [KEY_HEADER]: keyName,
      [ID_HEADER]: id,
      [DATE_HEADER]: date,
      [SIGNATURE_HEADER]: signature,
    };
    const ask: Fetch = call.fetch ?? ((to, init) => httpFetch(to, init, call.maxBodyBytes ?? MAX_BODY_BYTES));
    return await judged(call, await ask(url, { method: "POST", headers, body, signal, redirect: "manual" }));
  } catch (cause) {
    return { kind: "failed", again: true, reason: `no answer: ${causeOf(cause)}` };
  }
}

async function judged(
  { key, purpose, id, maxBodyBytes = MAX_BODY_BYTES }: Call,
  response: Response,
): Promise<Attempt> {
  const { status, headers } = response;
  const body = await readBody(response, maxBodyBytes);
  const date = headers.get(DATE_HEADER) ?? "";
  const kind = kindOf(status);
  if (body === undefined) return failed(`its answer has more than ${maxBodyBytes} bytes`);
  const signature = headers.get(SIGNATURE_HEADER);
  if (kind === undefined || (signature === null && kind !== "answered"))
    return failed(`it answers with HTTP ${status}${hint(status)}`, PASSING.has(status));
  if (!(await isSigned(key, { purpose, id, status, date, body }, signature)))
    return failed("its answer is not signed with our key for this call");
  const atMs = Date.parse(date);
  if (Number.isNaN(atMs)) return failed("its answer has no date");
  return kind === "answered" || kind === "refused" ? { kind, body, atMs } : { kind, atMs };
}

function failed(reason: string, again = false): Attempt {
  return { kind: "failed", again, reason };
}

function hint(status: number): string {
  return status === 401 ? ": has it the same key as this node?" : "";
}

/** The `fetch` of a caller may report only "fetch failed", with the real reason as the cause. */
function causeOf(cause: unknown): string {
  const inner = cause instanceof Error && cause.cause instanceof Error ? cause.cause : cause;
  if (!(inner instanceof Error)) return String(inner);
  const isUnknownSigner = "code" in inner && UNKNOWN_SIGNER.has(inner.code);
  if (!isUnknownSigner) return errorText(inner) || inner.name;
  // After a semicolon, Node.js advises an option of its own.
  return `${inner.message.split(";")[0]}; \`ca\` names an authority of one's own`;
}
