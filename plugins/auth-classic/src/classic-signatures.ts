// Signs and verifies frames as heartbeat does. The index in a signature selects an entry of authkeys, and that entry alone determines the method and the
// length of the digest. heartbeat 3.0.6 verifies a netstring frame with its own signing key instead of the one that the frame names, so frames are strings
// while several keys are listed.
import { type Authenticator, type RefusalReason, SystoleError, type Verdict } from "@systole/sdk";
import type { ClassicConfig, ClassicKey } from "./classic-config.js";

/** Returns a digest in lower-case hexadecimal. */
export type Digest = (bytes: Uint8Array) => string;
/**
 * Returns the HMAC function for a method and a key. The key must not be visible in the returned function. Throws if the host does not support the
 * method.
 */
export type HmacOf = (method: "md5" | "sha1", key: string) => Digest;

/** `<index> <digest>`, exactly as heartbeat writes it. The longest digest is that of sha1. */
const SIGNATURE = /^(0|[1-9]\d?) ([0-9a-f]{1,40})$/;

/**
 * The authenticator `classic`, on every host. Accepts signatures by every listed entry. Signatures by a crc entry are accepted only if the signing
 * entry is a crc too, or with `crcToo`: otherwise a frame could be forged with the crc entry. Throws `AUTHKEYS_INVALID` if this host does not support
 * a method.
 */
export class ClassicSignatures implements Authenticator {
  readonly supports: { readonly keyed: boolean; readonly rotating: boolean };
  readonly #accepted: ReadonlyMap<number, Digest>;
  readonly #signing: number;
  readonly #digest: Digest;

  constructor(config: ClassicConfig, hmacOf: HmacOf) {
    const signing = config.keys.find(({ index }) => index === config.sign);
    if (signing === undefined) throw unusable(`authkeys signs with index ${config.sign}, which no entry has`);
    const keyed = signing.method !== "crc";
    const usable = config.keys.filter(({ method }) => !keyed || config.crcToo === true || method !== "crc");
    // heartbeat verifies with its own signing key. Keys can therefore be rotated only if the entries have different keys.
    const rotating = keyed && config.keys.some((entry) => keyOf(entry) !== keyOf(signing));
    this.supports = Object.freeze({ keyed, rotating });
    this.#accepted = new Map(usable.map((entry) => [entry.index, digestOf(entry, hmacOf)]));
    this.#signing = config.sign;
    this.#digest = digestOf(signing, hmacOf);
  }

  sign(bytes: Uint8Array): string {
    return `${this.#signing} ${this.#digest(bytes)}`;
  }

  verify(bytes: Uint8Array, signature: string): Verdict {
    const match = SIGNATURE.exec(signature);
    if (match === null) return refusal("malformed");
    const key = Number(match[1]);
    const digest = this.#accepted.get(key);
    if (digest === undefined) return refusal("unknown-key");
    return sameText(digest(bytes), match[2] ?? "") ? { ok: true, key } : refusal("mismatch");
  }
}

function keyOf(entry: ClassicKey): string | undefined {
  return entry.method === "crc" ? undefined : entry.key;
}

function refusal(reason: RefusalReason): Verdict {
  return { ok: false, reason };
}

function digestOf(entry: ClassicKey, hmacOf: HmacOf): Digest {
  if (entry.method === "crc") return (bytes) => crc32(bytes).toString(16);
  const { method } = entry;
  try {
    const digest = hmacOf(method, entry.key);
    digest(new Uint8Array());
    return digest;
  } catch (cause) {
    throw unusable(`this host cannot compute ${method}, possibly because OpenSSL is in FIPS mode`, cause);
  }
}

/** Compares two texts in constant time, so that the time does not reveal where they differ. */
function sameText(expected: string, received: string): boolean {
  if (expected.length !== received.length) return false;
  let difference = 0;
  for (let at = 0; at < expected.length; at += 1)
    difference |= expected.charCodeAt(at) ^ received.charCodeAt(at);
  return difference === 0;
}

function unusable(why: string, cause?: unknown): SystoleError {
  return new SystoleError(
    "AUTHKEYS_INVALID",
    `The authentication keys cannot be used: ${why}. Sign with another entry of authkeys.`,
    {
      cause,
    },
  );
}

const POLYNOMIAL = 0x04c11db7;

const TABLE = Int32Array.from({ length: 256 }, (_, index) => {
  let rest = index << 24;
  for (let bit = 0; bit < 8; bit += 1) rest = rest < 0 ? (rest << 1) ^ POLYNOMIAL : rest << 1;
  return rest;
});

/**
 * heartbeat's crc: CRC-32 with polynomial 0x04C11DB7, most significant bit first, initial value 0, inverted at the end. It detects damage, not
 * forgery. No library offers this variant without the length appended. The result is unsigned.
 */
export function crc32(bytes: Uint8Array): number {
  let crc = 0;
  for (const byte of bytes) crc = (crc << 8) ^ (TABLE[(crc >>> 24) ^ byte] ?? 0);
  return ~crc >>> 0;
}
