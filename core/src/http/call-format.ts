// The format of signed calls: limits, headers, and the signatures of a call and its answer.

/** Maximum size of a request or an answer. */
export const MAX_BODY_BYTES = 65_536;
/** A shorter key could be guessed. */
export const MIN_KEY_CHARACTERS = 32;
/** Maximum difference between the date of a call and the function's clock. */
export const DATE_WINDOW_MS = 300_000;
/** Maximum number of calls that a function remembers in memory. Further ones are refused. */
export const MAX_REMEMBERED_CALLS = 10_000;
/** Number of failed attempts, all with the same id, after which a call has failed. */
export const MAX_FAILED_ATTEMPTS = 4;
/** Maximum number of attempts, including those that ask whether a running call has ended. */
export const MAX_ATTEMPTS = 60;
/** Pause before the second attempt. It doubles each time, up to `LONGEST_PAUSE_MS`. */
export const FIRST_PAUSE_MS = 250;
export const LONGEST_PAUSE_MS = 5000;
/** Maximum length of a reason from the other side. */
export const MAX_REASON_CHARACTERS = 500;
/** Maximum length of a key's name. */
export const MAX_KEY_NAME_CHARACTERS = 255;

export const KEY_HEADER = "systole-key";
export const ID_HEADER = "systole-id";
export const DATE_HEADER = "systole-date";
export const SIGNATURE_HEADER = "systole-signature";

/** The statuses of signed answers. */
export const STATUS = {
  /** The body is the answer. */
  answered: 200,
  /** The same call is running. The caller asks again with the same id. */
  "under-way": 202,
  /** The signature is valid but the call is not. The body says why. The call has no effect. */
  refused: 400,
  /** The date of the call differs too much from that of the answer. */
  stale: 409,
} as const;

const KINDS = new Map<number, keyof typeof STATUS>(
  (Object.keys(STATUS) as (keyof typeof STATUS)[]).map((kind) => [STATUS[kind], kind]),
);

/** Undefined for a status that is never signed. */
export function kindOf(status: number): keyof typeof STATUS | undefined {
  return KINDS.get(status);
}

// WebCrypto exists both on daemons and in functions.
const ALGORITHM = { name: "HMAC", hash: "SHA-256" };
const encoder = new TextEncoder();

/** The signed parts of a call. */
interface SignedCall {
  /** The purpose, for example `fence`. A call for one purpose is invalid for any other, even with the same key. */
  readonly purpose: string;
  readonly method: string;
  /** Including the query. */
  readonly path: string;
  /** Name of the key that signs. */
  readonly keyName: string;
  /** Identifies the call. All attempts have the same id. */
  readonly id: string;
  /** ISO 8601, UTC. */
  readonly date: string;
  readonly body: string;
}

/** The signed parts of an answer. */
interface SignedAnswer {
  readonly purpose: string;
  /** Id of the call that is answered. */
  readonly id: string;
  readonly status: number;
  /** The function's clock, ISO 8601, UTC. */
  readonly date: string;
  readonly body: string;
}

/** The first word prevents an answer from being accepted as a call. */
function textOf(what: SignedCall | SignedAnswer): string {
  const { purpose, id, date, body } = what;
  return "method" in what
    ? [`systole-${purpose}-call-1`, what.method, what.path, what.keyName, id, date, body].join("\n")
    : [`systole-${purpose}-answer-1`, id, String(what.status), date, body].join("\n");
}

/** Signs everything on which the receiver relies. Returns lower-case hexadecimal digits. */
export async function sign(key: string, what: SignedCall | SignedAnswer): Promise<string> {
  const signature = await hmac(key, textOf(what));
  return Array.from(signature, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** Takes the same time for valid and invalid signatures. */
export async function isSigned(
  key: string,
  what: SignedCall | SignedAnswer,
  signature: string | null,
): Promise<boolean> {
  if (signature === null || !/^[0-9a-f]{64}$/.test(signature)) return false;
  const expected = await sign(key, what);
  let difference = 0;
  for (let at = 0; at < expected.length; at += 1)
    difference |= expected.charCodeAt(at) ^ signature.charCodeAt(at);
  return difference === 0;
}

interface NodeCrypto {
  createHmac(hash: string, key: string): { update(text: string): { digest(): Uint8Array } };
}

/** On Node.js, Web Crypto waits for a thread of the pool, and so for a disk that hangs. Frames and leases must not. */
async function hmac(key: string, text: string): Promise<Uint8Array> {
  const { process } = globalThis as { readonly process?: { getBuiltinModule?(name: string): unknown } };
  const node = process?.getBuiltinModule?.("node:crypto") as NodeCrypto | undefined;
  // Web Crypto refuses an empty key.
  if (node !== undefined && key.length > 0) return node.createHmac("sha256", key).update(text).digest();
  const imported = await crypto.subtle.importKey("raw", encoder.encode(key), ALGORITHM, false, ["sign"]);
  return new Uint8Array(await crypto.subtle.sign(ALGORITHM, imported, encoder.encode(text)));
}

/**
 * Reads the body of a request or an answer. Undefined when it is larger than `maxBytes`. Invalid UTF-8 is replaced, so that the signature becomes
 * invalid.
 */
export async function readBody(
  { body }: Request | Response,
  maxBytes: number = MAX_BODY_BYTES,
): Promise<string | undefined> {
  if (body === null) return "";
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  const reader: ReadableStreamDefaultReader<Uint8Array> = body.getReader();
  for (;;) {
    const { done, value } = await reader.read();
    if (done) break;
    bytes += value.length;
    if (bytes > maxBytes) {
      // Not awaited, because a cloned body is only cancelled when all its clones are.
      void reader.cancel().catch(() => undefined);
      return undefined;
    }
    chunks.push(value);
  }
  const whole = new Uint8Array(bytes);
  let at = 0;
  for (const chunk of chunks) {
    whole.set(chunk, at);
    at += chunk.length;
  }
  return new TextDecoder().decode(whole);
}
