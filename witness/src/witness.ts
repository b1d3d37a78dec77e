// The request handler of the witness, which answers signed questions. The key of each cluster is derived from one secret, so that no keys need to be
// stored.
import { errorText, timeLimit } from "@systole/sdk";
import { type ReceivedCall, RefusedCall, signedHandler } from "@systole/sdk/http";
import { type LeaseStore, answerQuestion, type QuestionContext, type WitnessEvent } from "./leases.js";
import {
  LONGEST_TTL_MS,
  MAX_CLUSTER_CHARACTERS,
  MAX_TTL_MS,
  parseQuestion,
  PURPOSE,
  QUESTION_WINDOW_MS,
  STORE_TIMEOUT_MS,
} from "./question.js";
import {
  MAX_CALL_BYTES,
  parseRegisterQuestion,
  readRegister,
  type RegisterQuestion,
  writeRegister,
} from "./registers.js";

export interface WitnessInit {
  readonly store: LeaseStore;
  /** Returns the key of a cluster, at least 32 characters. Undefined: the witness does not serve this cluster. See `keysFrom`. */
  keyOf(cluster: string): string | undefined | Promise<string | undefined>;
  /**
   * The longest lease that the witness grants. Default 60000. A new cluster, or one whose data was lost, is granted nothing for this time. Do not
   * lower it while longer leases may be valid, because that wait would then be too short.
   */
  readonly longestTtlMs?: number;
  readonly onEvent?: (event: WitnessEvent) => void;
  /** Returns milliseconds since 1970. Only used for the dates of questions, never for leases. Default: `Date.now`. */
  readonly wallMs?: () => number;
}

/** Returns a request handler that never rejects. Throws RangeError if `longestTtlMs` is not between 1 ms and ten minutes. */
export function witness(init: WitnessInit): (request: Request) => Promise<Response> {
  const { longestTtlMs = LONGEST_TTL_MS, onEvent = () => undefined, wallMs = Date.now } = init;
  if (!(longestTtlMs >= 1 && longestTtlMs <= MAX_TTL_MS))
    throw new RangeError(`the longest lease must be from 1 to ${MAX_TTL_MS} ms; it is ${longestTtlMs}`);
  const context: QuestionContext = { store: init.store, longestTtlMs, onEvent, wallMs };
  return signedHandler({
    purpose: PURPOSE,
    keyOf: (name) => (isClusterName(name) ? init.keyOf(name) : undefined),
    // Repeated calls are detected by the dates and versions in the store, which all instances share.
    calls: false,
    dateWindowMs: QUESTION_WINDOW_MS,
    maxBodyBytes: MAX_CALL_BYTES,
    nowMs: wallMs,
    answer: (call) => answer(context, call),
  });
}

async function answer(context: QuestionContext, { body, keyName, dateMs }: ReceivedCall): Promise<string> {
  const question = parseRegisterQuestion(body) ?? parseQuestion(body);
  if (typeof question === "string") throw new RefusedCall(question);
  if (question.op === "read" || question.op === "write")
    return answerFromRegister(context, keyName, question);
  return JSON.stringify(await answerQuestion(context, keyName, question, dateMs));
}

async function answerFromRegister(
  { store, onEvent }: QuestionContext,
  cluster: string,
  question: RegisterQuestion,
): Promise<string> {
  const { registers } = store;
  if (registers === undefined) throw new RefusedCall("the store of this witness keeps only leases");
  const signal = timeLimit(STORE_TIMEOUT_MS);
  try {
    if (question.op === "read") return JSON.stringify(await readRegister(registers, cluster, signal));
    return JSON.stringify({ written: await writeRegister(registers, cluster, question, signal) });
  } catch (cause) {
    onEvent({ kind: "store-failed", cluster, reason: errorText(cause) });
    throw cause;
  }
}

const CLUSTER = /^[A-Za-z0-9][A-Za-z0-9_.-]*$/;
/** A shorter secret could be guessed. */
const MIN_SECRET_CHARACTERS = 32;
const ALGORITHM = { name: "HMAC", hash: "SHA-256" };
const encoder = new TextEncoder();

/** A valid name has at most 100 letters, digits, `_`, `.` and `-`, and begins with a letter or digit. */
export function isClusterName(name: string): boolean {
  return name.length <= MAX_CLUSTER_CHARACTERS && CLUSTER.test(name);
}

/** Returns the key of a cluster, 64 hexadecimal digits. It reveals neither the secret nor the keys of other clusters. */
export async function clusterKey(secret: string, cluster: string): Promise<string> {
  if (secret.length < MIN_SECRET_CHARACTERS)
    throw new RangeError(
      `the secret of a witness must have at least ${MIN_SECRET_CHARACTERS} characters; create one with: openssl rand -hex 32`,
    );
  if (!isClusterName(cluster))
    throw new RangeError(
      `${JSON.stringify(cluster)} is not a valid cluster name; use at most ${MAX_CLUSTER_CHARACTERS} letters, digits, _ . and -`,
    );
  const key = await crypto.subtle.importKey("raw", encoder.encode(secret), ALGORITHM, false, ["sign"]);
  const text = encoder.encode(`systole-witness-key-1\n${cluster}`);
  const bytes = new Uint8Array(await crypto.subtle.sign(ALGORITHM, key, text));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** Returns a function for `keyOf` of `WitnessInit`. Throws RangeError if the secret is too short. */
export function keysFrom(secret: string): (cluster: string) => Promise<string> {
  if (secret.length < MIN_SECRET_CHARACTERS)
    throw new RangeError(
      `the secret of a witness must have at least ${MIN_SECRET_CHARACTERS} characters; create one with: openssl rand -hex 32`,
    );
  return (cluster) => clusterKey(secret, cluster);
}
