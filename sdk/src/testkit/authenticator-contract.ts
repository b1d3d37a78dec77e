// The contract of authenticators. Most cases are signatures that an authenticator must refuse.
import type { Authenticator, Verdict } from "@systole/core/ports";
import type { ContractCase } from "./contract.js";
import { expectEqual, expectThat } from "./expectations.js";

export interface AuthenticatorSubject {
  readonly authenticator: Authenticator;
  /** The same method and key index with another key. Required if the authenticator supports `keyed`. */
  readonly stranger?: Authenticator;
  /** The same keys, but it signs with another one of them. Required if the authenticator supports `rotating`. */
  readonly rotated?: Authenticator;
}

/** `keyed` and `rotating` come from `supports` of the authenticator, the other names from the fields of the subject. */
export function authenticatorOffers({
  authenticator,
  stranger,
  rotated,
}: AuthenticatorSubject): readonly string[] {
  return [
    ...(authenticator.supports.keyed ? ["keyed"] : []),
    ...(authenticator.supports.rotating === true ? ["rotating"] : []),
    ...(stranger === undefined ? [] : ["stranger"]),
    ...(rotated === undefined ? [] : ["rotated"]),
  ];
}

const frame = (length: number): Uint8Array =>
  Uint8Array.from({ length }, (_, index) => (index * 31 + 7) & 0xff);
const FRAMES = [frame(0), frame(1), frame(200), frame(4096)];
const SIGNATURE = /^(\d+) (\S+)$/;

interface SignatureParts {
  /** `<key index> <digest>` */
  readonly signature: string;
  readonly key: string;
  readonly digest: string;
}

function sign(authenticator: Authenticator, bytes: Uint8Array): SignatureParts {
  const signature = authenticator.sign(bytes);
  const [, key, digest] = SIGNATURE.exec(signature) ?? [];
  if (key === undefined || digest === undefined)
    throw new Error(`a signature must be "<key index> <digest>", but it is ${JSON.stringify(signature)}`);
  return { signature, key, digest };
}

/** An authenticator must not throw. */
function verify(authenticator: Authenticator, bytes: Uint8Array, signature: string): Verdict {
  try {
    return authenticator.verify(bytes, signature);
  } catch (thrown) {
    throw new Error(`verify threw on ${JSON.stringify(signature.slice(0, 80))}: ${String(thrown)}`, {
      cause: thrown,
    });
  }
}

function expectRefused(
  authenticator: Authenticator,
  bytes: Uint8Array,
  signature: string,
  what: string,
): void {
  const verdict = verify(authenticator, bytes, signature);
  expectThat(!verdict.ok, `${what} was accepted: ${JSON.stringify(signature.slice(0, 80))}`);
}

/** The case that the authenticator refuses a packet with each of the altered signatures. */
function refusesAll(
  what: string,
  alter: (parts: SignatureParts) => readonly string[],
): (subject: AuthenticatorSubject) => Promise<void> {
  return async ({ authenticator }) => {
    const bytes = frame(200);
    for (const altered of alter(sign(authenticator, bytes)))
      expectRefused(authenticator, bytes, altered, what);
  };
}

function otherDigit(digit: string): string {
  return digit === "0" ? "1" : "0";
}

export const authenticatorContract: readonly ContractCase<AuthenticatorSubject>[] = [
  {
    id: "accepts-its-own",
    name: "accepts its own signature and names the key",
    async run({ authenticator }) {
      for (const bytes of FRAMES) {
        const { signature, key } = sign(authenticator, bytes);
        const verdict = verify(authenticator, bytes, signature);
        expectEqual(verdict, { ok: true, key: Number(key) }, `its own signature of ${bytes.length} bytes`);
      }
    },
  },
  {
    id: "keeps-no-state",
    name: "returns the same verdict and the same signature for the same frame each time",
    async run({ authenticator }) {
      const bytes = frame(200);
      const { signature } = sign(authenticator, bytes);
      expectRefused(authenticator, bytes, "1 nonsense", "an invalid signature");
      expectThat(
        verify(authenticator, bytes, signature).ok,
        "refused its own signature after an invalid one",
      );
      expectThat(verify(authenticator, bytes, signature).ok, "refused its own signature the second time");
      expectEqual(authenticator.sign(bytes), signature, "the second signature");
    },
  },
  {
    id: "covers-every-byte",
    name: "refuses a packet in which one byte has changed",
    async run({ authenticator }) {
      const bytes = frame(200);
      const { signature } = sign(authenticator, bytes);
      for (let index = 0; index < bytes.length; index += 1) {
        const altered = bytes.slice();
        altered[index] = (altered[index] ?? 0) ^ 1;
        expectRefused(authenticator, altered, signature, `a frame with byte ${index} changed`);
      }
    },
  },
  {
    id: "covers-the-length",
    name: "refuses a packet that was shortened or lengthened",
    async run({ authenticator }) {
      const bytes = frame(200);
      const { signature } = sign(authenticator, bytes);
      for (const length of [0, 1, 199, 201]) {
        const altered = new Uint8Array(length);
        altered.set(bytes.subarray(0, Math.min(length, bytes.length)));
        expectRefused(authenticator, altered, signature, `a frame of ${length} instead of 200 bytes`);
      }
    },
  },
  {
    id: "refuses-empty-signature",
    name: "refuses an empty signature, and one without a digest",
    run: refusesAll("a signature without a digest", ({ key }) => ["", " ", key, `${key} `, `${key}  `]),
  },
  {
    id: "refuses-part-of-digest",
    name: "refuses a digest that is too short",
    run: refusesAll("a part of the digest", ({ key, digest }) => [
      ...Array.from({ length: digest.length }, (_, length) => `${key} ${digest.slice(0, length)}`),
      `${key} ${digest.slice(1)}`,
    ]),
  },
  {
    id: "refuses-longer-digest",
    name: "refuses a digest followed by other characters",
    run: refusesAll("a digest followed by other characters", ({ signature }) => [
      `${signature}0`,
      `${signature}\0`,
      `${signature} 0`,
    ]),
  },
  {
    id: "refuses-other-digest",
    name: "refuses a digest in which one digit has changed",
    run: refusesAll("a changed digest", ({ key, digest }) =>
      Array.from(
        digest,
        (digit, index) => `${key} ${digest.slice(0, index)}${otherDigit(digit)}${digest.slice(index + 1)}`,
      ),
    ),
  },
  {
    id: "says-unknown-key",
    name: "returns unknown-key for a key index that it does not have",
    async run({ authenticator }) {
      const bytes = frame(200);
      const { digest } = sign(authenticator, bytes);
      const verdict = verify(authenticator, bytes, `99 ${digest}`);
      expectEqual(verdict, { ok: false, reason: "unknown-key" }, "key index 99");
    },
  },
  {
    id: "refuses-odd-key-index",
    name: "accepts a key index in decimal digits only",
    run: refusesAll("an invalid key index", ({ key, digest }) =>
      [`-${key}`, `+${key}`, `${key}.0`, `0x${key}`, `${key}e0`, "", "NaN", "__proto__"].map(
        (index) => `${index} ${digest}`,
      ),
    ),
  },
  {
    id: "survives-garbage",
    name: "refuses random text as a signature, without throwing",
    run: refusesAll("random text", ({ key }) => [
      "\0",
      "é 💥",
      `${key} \u{1F4A5}\u0000`,
      `${key} ${"f".repeat(1_000_000)}`,
      "9".repeat(100_000),
      `${"9".repeat(400)} 00`,
    ]),
  },
  {
    id: "needs-the-key",
    name: "refuses a signature made with another key",
    needs: "keyed",
    async run({ authenticator, stranger }) {
      expectThat(stranger !== undefined, "supports.keyed is true, so the subject needs `stranger`");
      for (const bytes of FRAMES)
        expectRefused(authenticator, bytes, stranger.sign(bytes), "a signature made with another key");
    },
  },
  {
    id: "keyed-is-true",
    name: "supports keyed if, and only if, it refuses signatures made with another key",
    needs: "stranger",
    async run({ authenticator, stranger }) {
      const bytes = frame(200);
      const accepted =
        stranger !== undefined && verify(authenticator, bytes, stranger.sign(bytes)).ok === true;
      const { keyed } = authenticator.supports;
      expectThat(
        accepted !== keyed,
        `supports.keyed is ${keyed}, but a signature made with another key is ${accepted ? "accepted" : "refused"}`,
      );
    },
  },
  {
    id: "accepts-listed-keys",
    name: "accepts signatures made with any of its keys, and names the key",
    needs: "rotating",
    async run({ authenticator, rotated }) {
      expectThat(rotated !== undefined, "supports.rotating is true, so the subject needs `rotated`");
      const bytes = frame(200);
      const { signature, key } = sign(rotated, bytes);
      expectThat(
        key !== sign(authenticator, bytes).key,
        "`rotated` signs with the same key as `authenticator`",
      );
      expectEqual(
        verify(authenticator, bytes, signature),
        { ok: true, key: Number(key) },
        "a signature made with another of its keys",
      );
    },
  },
  {
    id: "rotating-is-true",
    name: "supports rotating if it accepts more than one key",
    needs: "rotated",
    async run({ authenticator }) {
      expectEqual(authenticator.supports.rotating, true, "supports.rotating with two keys");
    },
  },
];
