// Sends a secret to a daemon in a call that the network may read: X25519 with keys that are never stored, HKDF-SHA256 and AES-256-GCM. The
// signatures of the frames prove whose public keys these are.
import { createCipheriv, createDecipheriv, hkdfSync } from "node:crypto";
import { PublicKey, SecretKey } from "@systole/sdk/internal/node-keys";
import * as v from "valibot";

const Bytes = v.pipe(v.string(), v.base64());
export const SecretBox = v.object({ sender: Bytes, text: Bytes, tag: Bytes });
export type SecretBox = v.InferOutput<typeof SecretBox>;

const CIPHER = "aes-256-gcm";
/** Each box has a key of its own, so the nonce may be constant. */
const NONCE = Buffer.alloc(12);

/** The receiving end, whose `address` is sent to those who have a secret for it. */
export class SecretInbox {
  readonly #key = SecretKey.generate();
  readonly address = base64(this.#key.public.bytes);

  /** Throws if the box is missing, damaged, or for another inbox. */
  open(box: SecretBox | undefined): string {
    try {
      const { sender, text, tag } = v.parse(SecretBox, box);
      const decipher = createDecipheriv(CIPHER, keyOf(this.#key, sender), NONCE, { authTagLength: 16 });
      decipher.setAuthTag(Buffer.from(tag, "base64"));
      return Buffer.concat([decipher.update(text, "base64"), decipher.final()]).toString();
    } catch (cause) {
      throw new Error("the key cannot be decrypted, because the daemon has restarted meanwhile", { cause });
    }
  }
}

/** Returns a box for each node, by its name. */
export function boxesFor(
  nodes: ReadonlyMap<string, { readonly address: string }>,
  secret: string,
): Record<string, SecretBox> {
  return Object.fromEntries([...nodes].map(([node, { address }]) => [node, boxFor(address, secret)]));
}

export function boxFor(address: string, secret: string): SecretBox {
  const own = SecretKey.generate();
  const cipher = createCipheriv(CIPHER, keyOf(own, address), NONCE);
  const text = base64(Buffer.concat([cipher.update(secret), cipher.final()]));
  return { sender: base64(own.public.bytes), text, tag: base64(cipher.getAuthTag()) };
}

function keyOf(own: SecretKey, other: string): Buffer {
  const agreed = own.agree(new PublicKey(Buffer.from(other, "base64")));
  const both = [base64(own.public.bytes), other].toSorted().join();
  return Buffer.from(hkdfSync("sha256", agreed, both, "systole secret box 1", 32));
}

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("base64");
}
