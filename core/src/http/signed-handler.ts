// Handles signed calls on any host that supports `fetch(Request)`: accepts calls that are signed, recent and not repeated, and signs the answers.
import {
  DATE_HEADER,
  DATE_WINDOW_MS,
  ID_HEADER,
  isSigned,
  KEY_HEADER,
  MAX_BODY_BYTES,
  MAX_KEY_NAME_CHARACTERS,
  MAX_REASON_CHARACTERS,
  MAX_REMEMBERED_CALLS,
  MIN_KEY_CHARACTERS,
  readBody,
  sign,
  SIGNATURE_HEADER,
  STATUS,
} from "./call-format.js";

/** A signed and recent call that was not answered yet. */
export interface ReceivedCall {
  /** Name of the key that has signed the call, for example that of a cluster. */
  readonly keyName: string;
  readonly id: string;
  /** The date of the call in milliseconds since 1970. */
  readonly dateMs: number;
  readonly body: string;
  /** Aborts when the caller has disconnected, if the host notices that. */
  readonly signal: AbortSignal;
}

/** Thrown for an invalid call. The message is returned to the caller, which does not repeat the call. */
export class RefusedCall extends Error {}

/** Thrown for a call whose answer would come too late. The caller gets the present time, and may call again. */
export class LateCall extends Error {
  /** `fromMs`: calls with an earlier date will be refused as well, in milliseconds since 1970. */
  constructor(
    message?: string,
    readonly fromMs = 0,
  ) {
    super(message);
  }
}

export interface SignedHandlerInit {
  /** The same purpose as the caller's, for example `fence`. */
  readonly purpose: string;
  /** Returns the key with this name, or undefined. At least 32 characters; with a shorter key every call is refused. */
  keyOf(keyName: string): string | undefined | Promise<string | undefined>;
  /**
   * Carries out a call and returns the body of the answer. All exceptions except `RefusedCall` are answered with 500, and the call is then repeated.
   * For an action that must not be repeated, return its failure as an answer instead.
   */
  answer(call: ReceivedCall): Promise<string>;
  /**
   * Remembers the answers to repeated calls. Default: in memory, which is sufficient for a single instance. `false`: nothing is remembered. Only for
   * calls without effects, or whose answer must always be current.
   */
  readonly calls?: AnsweredCalls | false;
  /** Whether the answer to a call is remembered. Default: always. */
  readonly isRemembered?: (call: ReceivedCall) => boolean;
  /** Maximum difference between the date of a call and this clock, in ms. Default: five minutes. */
  readonly dateWindowMs?: number;
  /** Maximum size of a call. Default 65536. */
  readonly maxBodyBytes?: number;
  /** Milliseconds since 1970. */
  readonly nowMs?: () => number;
}

const UUID = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/;
/** Used when the key is unknown, so that refusing an unknown caller takes as long as refusing a wrong signature. */
const UNKNOWN_KEY = "0".repeat(MIN_KEY_CHARACTERS);

interface Parts extends SignedHandlerInit {
  readonly nowMs: () => number;
  readonly dateWindowMs: number;
  readonly calls: AnsweredCalls | false;
}

/** The returned function never rejects. */
export function signedHandler(init: SignedHandlerInit): (request: Request) => Promise<Response> {
  const nowMs = init.nowMs ?? Date.now;
  const { dateWindowMs = DATE_WINDOW_MS, calls = new CallsInMemory(nowMs) } = init;
  const parts: Parts = { ...init, nowMs, dateWindowMs, calls };
  return async (request) => {
    try {
      return await handle(parts, request);
    } catch {
      // The caller only learns that the call has failed, and repeats it.
      return unsigned(500, "the function has failed");
    }
  };
}

async function handle(parts: Parts, request: Request): Promise<Response> {
  const { purpose, nowMs, maxBodyBytes = MAX_BODY_BYTES } = parts;
  if (request.method !== "POST") return unsigned(405, "POST a call");
  const body = await readBody(request, maxBodyBytes);
  if (body === undefined) return unsigned(413, `a call has at most ${maxBodyBytes} bytes`);
  const { pathname, search } = new URL(request.url);
  const header = (name: string): string => request.headers.get(name) ?? "";
  const [keyName, id, date] = [header(KEY_HEADER), header(ID_HEADER), header(DATE_HEADER)];
  const known = keyName.length > MAX_KEY_NAME_CHARACTERS ? undefined : await parts.keyOf(keyName);
  const key = known !== undefined && known.length >= MIN_KEY_CHARACTERS ? known : UNKNOWN_KEY;
  const call = { purpose, method: "POST", path: pathname + search, keyName, id, date, body };
  if (!(await isSigned(key, call, request.headers.get(SIGNATURE_HEADER))) || key === UNKNOWN_KEY)
    return unsigned(401, "the signature is wrong");
  const reply = replies(key, purpose, id, nowMs);
  const dateMs = Date.parse(date);
  if (!UUID.test(id) || Number.isNaN(dateMs)) return reply("refused", "a call has a UUID and a date");
  if (Math.abs(dateMs - nowMs()) > parts.dateWindowMs) return reply("stale", "");
  return answered(parts, { keyName, id, dateMs, body, signal: request.signal }, reply);
}

type Reply = (kind: keyof typeof STATUS, body: string, fromMs?: number) => Promise<Response>;

async function answered(parts: Parts, call: ReceivedCall, reply: Reply): Promise<Response> {
  const calls = parts.isRemembered?.(call) === false ? false : parts.calls;
  // Calls with different keys have different names. A call can be repeated as long as its date is valid.
  const name = `${call.keyName}/${call.id}`;
  const claimed = calls === false ? "new" : await calls.claim(name, call.dateMs + 2 * parts.dateWindowMs);
  if (claimed === "under-way") return reply("under-way", "");
  if (claimed !== "new") return reply("answered", claimed.answer);
  try {
    const answer = await parts.answer(call);
    if (calls !== false) await calls.settle(name, answer);
    return await reply("answered", answer);
  } catch (cause) {
    if (calls !== false) await calls.release(name);
    if (cause instanceof LateCall) return reply("stale", "", cause.fromMs);
    if (!(cause instanceof RefusedCall)) throw cause;
    return reply("refused", cause.message.slice(0, MAX_REASON_CHARACTERS));
  }
}

function replies(key: string, purpose: string, id: string, nowMs: () => number): Reply {
  return async (kind, body, fromMs = 0) => {
    const status = STATUS[kind];
    const date = new Date(Math.max(nowMs(), fromMs)).toISOString();
    const signature = await sign(key, { purpose, id, status, date, body });
    const headers = {
      "content-type": "application/json",
      [DATE_HEADER]: date,
      [SIGNATURE_HEADER]: signature,
    };
    return new Response(body, { status, headers });
  };
}

/** An answer without a signature, for a caller that is not authenticated. */
function unsigned(status: number, error: string): Response {
  return Response.json({ error }, { status });
}

/**
 * Remembers the calls to a function, so that a repeated or replayed call is carried out once. In memory by default. A function with several instances
 * must store this where all of them have access.
 */
export interface AnsweredCalls {
  /**
   * Claims a call for the caller of this method, and never twice. `new`: carry it out, then call `settle`. `under-way`: another caller has claimed
   * it. Otherwise the answer that was given. Remembered until `untilMs` (since 1970). If this rejects, the call is refused.
   */
  claim(id: string, untilMs: number): Promise<"new" | "under-way" | { readonly answer: string }>;
  settle(id: string, answer: string): Promise<void>;
  /** The call was not answered, so a repetition counts as new. */
  release(id: string): Promise<void>;
}

interface Remembered {
  readonly untilMs: number;
  answer?: string;
}

export class CallsInMemory implements AnsweredCalls {
  readonly #calls = new Map<string, Remembered>();
  readonly #nowMs: () => number;

  constructor(nowMs: () => number = Date.now) {
    this.#nowMs = nowMs;
  }

  async claim(id: string, untilMs: number): Promise<"new" | "under-way" | { readonly answer: string }> {
    this.#forget(this.#nowMs());
    const call = this.#calls.get(id);
    if (call !== undefined) return call.answer === undefined ? "under-way" : { answer: call.answer };
    if (this.#calls.size >= MAX_REMEMBERED_CALLS) throw new Error("too many calls");
    this.#calls.set(id, { untilMs });
    return "new";
  }

  async settle(id: string, answer: string): Promise<void> {
    const call = this.#calls.get(id);
    if (call !== undefined) call.answer = answer;
  }

  async release(id: string): Promise<void> {
    this.#calls.delete(id);
  }

  /** Calls are sorted by age. One that is still valid delays the removal of those after it by one time window at most. */
  #forget(nowMs: number): void {
    for (const [id, call] of this.#calls) {
      if (call.untilMs >= nowMs) return;
      this.#calls.delete(id);
    }
  }
}
