// Encrypts and decrypts encrypted packets. Each frame is encrypted with a random content key. For each receiver, the frame has a slot that
// contains this key, encrypted for the receiver. Only the two nodes of a slot can create it, and it authenticates the whole frame, so that
// one receiver cannot send frames in the sender's name to another.
//
//   magic 4 | id of the sender's key 8 | epoch 16 | counter 8 | number of slots 1 | slots, 72 each | body
//   slot: id of the receiver's key 8 | encrypted (content key 32, echo 8, challenge 8) | tag 16
//   body: encrypted (notice, message) | tag 16
import { createCipheriv, createDecipheriv, randomBytes } from "node:crypto";
import { SEALED_MAGIC, type SealMode } from "@systole/sdk";
import {
  directionKey,
  EPOCH_BYTES,
  KEY_BYTES,
  KEY_ID_BYTES,
  type KeyRing,
  MAX_NODE_KEYS,
  type PublicKey,
  type SecretKey,
} from "@systole/sdk/internal/node-keys";

export const TAG_BYTES = 16;
export const CHALLENGE_BYTES = 8;
const SENDER_AT = SEALED_MAGIC.length;
const EPOCH_AT = SENDER_AT + KEY_ID_BYTES;
const COUNTER_AT = EPOCH_AT + EPOCH_BYTES;
const SLOTS_AT = COUNTER_AT + 8;
export const HEAD_BYTES = SLOTS_AT;
export const SLOT_TEXT_BYTES = KEY_BYTES + 2 * CHALLENGE_BYTES;
export const SLOT_BYTES = KEY_ID_BYTES + SLOT_TEXT_BYTES + TAG_BYTES;
const WORD = 2 ** 32;

/** The parts of a frame. They share memory with the frame. */
export interface FrameParts {
  /** All bytes before the number of slots. Each slot and the body authenticate them too. */
  readonly head: Uint8Array;
  /** The id of the key with which the frame claims to be sealed. */
  readonly sender: string;
  readonly epoch: Uint8Array;
  readonly counter: number;
  readonly slots: readonly Slot[];
  /** Ciphertext and tag. */
  readonly body: Uint8Array;
}

export interface Slot {
  /** The id of the receiver's key. */
  readonly receiver: string;
  readonly receiverBytes: Uint8Array;
  /** Ciphertext and tag. */
  readonly sealed: Uint8Array;
}

export function writeHead(sender: Uint8Array, epoch: Uint8Array, counter: number): Uint8Array {
  const head = Buffer.alloc(HEAD_BYTES);
  head.set(SEALED_MAGIC, 0);
  head.set(sender, SENDER_AT);
  head.set(epoch, EPOCH_AT);
  head.writeUInt32BE(Math.floor(counter / WORD), COUNTER_AT);
  head.writeUInt32BE(counter % WORD, COUNTER_AT + 4);
  return head;
}

/**
 * The nonce of a slot. It never repeats with the same key: a slot's key is used in one direction during one run of the sender, and the counter grows.
 */
export function nonceOf(head: Uint8Array): Uint8Array {
  const nonce = new Uint8Array(12);
  nonce.set(head.subarray(COUNTER_AT, SLOTS_AT), 4);
  return nonce;
}

/** Returns undefined if the bytes cannot be a sealed frame. */
export function readFrame(bytes: Uint8Array): FrameParts | undefined {
  const frame = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const count = frame[SLOTS_AT];
  if (count === undefined || !SEALED_MAGIC.every((byte, index) => frame[index] === byte)) return undefined;
  const bodyAt = SLOTS_AT + 1 + count * SLOT_BYTES;
  if (frame.length < bodyAt + TAG_BYTES) return undefined;
  const counter = frame.readUInt32BE(COUNTER_AT) * WORD + frame.readUInt32BE(COUNTER_AT + 4);
  if (!Number.isSafeInteger(counter)) return undefined;
  return {
    head: frame.subarray(0, HEAD_BYTES),
    sender: frame.toString("hex", SENDER_AT, EPOCH_AT),
    epoch: frame.subarray(EPOCH_AT, COUNTER_AT),
    counter,
    slots: Array.from({ length: count }, (_, index) => slotAt(frame, SLOTS_AT + 1 + index * SLOT_BYTES)),
    body: frame.subarray(bodyAt),
  };
}

function slotAt(frame: Buffer, at: number): Slot {
  const receiverBytes = frame.subarray(at, at + KEY_ID_BYTES);
  const sealed = frame.subarray(at + KEY_ID_BYTES, at + SLOT_BYTES);
  return { receiver: receiverBytes.toString("hex"), receiverBytes, sealed };
}

/** The index in this list is the number in the frame. */
const MODES: readonly SealMode[] = ["off", "receive-only", "permissive", "enforce"];
const MODE_BITS = 0x0f;
const WANTS_ANSWER = 0x80;
const REVOKES = 0x40;

/** What a node reports about itself in every sealed frame, before the message. */
export interface Notice {
  readonly mode: SealMode;
  /** The sender asks the receivers for a greeting, to find out whether they can open its frames. */
  readonly wantsAnswer: boolean;
  /** The sender has revoked the key for which it has sealed this frame. */
  readonly revokes?: boolean;
  /** All valid public keys of the sender, the newest last. */
  readonly keys: readonly Uint8Array[];
}

export function noticeBytes(keys: number): number {
  return 2 + keys * KEY_BYTES;
}

/** By how many bytes a frame for all peers is longer than its message. */
export function overheadOf({ peers, own }: KeyRing): number {
  return HEAD_BYTES + 1 + Math.max(1, peers.length) * SLOT_BYTES + noticeBytes(own.length) + TAG_BYTES;
}

export function writeNotice({ mode, wantsAnswer, revokes, keys }: Notice): Uint8Array {
  const first = MODES.indexOf(mode) | (wantsAnswer ? WANTS_ANSWER : 0) | (revokes === true ? REVOKES : 0);
  return Buffer.concat([Uint8Array.of(first, keys.length), ...keys]);
}

/** Returns the notice and the message that follows it. The message is empty in a greeting. Returns undefined if the text is not a valid notice. */
export function readNotice(text: Uint8Array): { notice: Notice; message: Uint8Array } | undefined {
  const [first = 0, count = 0] = text;
  const mode = MODES[first & MODE_BITS];
  const end = noticeBytes(count);
  if (mode === undefined || count < 1 || count > MAX_NODE_KEYS || text.length < end) return undefined;
  const keys = Array.from({ length: count }, (_, index) =>
    Uint8Array.from(text.subarray(noticeBytes(index), noticeBytes(index + 1))),
  );
  const wantsAnswer = (first & WANTS_ANSWER) !== 0;
  return {
    notice: { mode, wantsAnswer, keys, ...((first & REVOKES) !== 0 && { revokes: true }) },
    message: Uint8Array.from(text.subarray(end)),
  };
}

interface Receiver {
  readonly key: PublicKey;
  readonly echo: Uint8Array;
  readonly challenge: Uint8Array;
}

/** The decrypted contents of an authentic frame. */
interface OpenedFrame {
  readonly text: Uint8Array;
  readonly echo: Uint8Array;
  readonly challenge: Uint8Array;
}

/** Each content key encrypts only one text, so the nonce can be constant. */
const ONLY_NONCE = new Uint8Array(12);

/** Seals and opens frames. One cipher is used for one run of this node. */
export class FrameCipher {
  readonly #directions = new Map<string, Uint8Array>();
  readonly #heard = new Map<string, { readonly epoch: string; readonly key: Uint8Array }>();

  constructor(
    private readonly ring: Pick<KeyRing, "agreed">,
    private readonly epoch: Uint8Array,
  ) {}

  seal(
    own: SecretKey,
    counter: number,
    receivers: readonly Receiver[],
    text: readonly Uint8Array[],
  ): Uint8Array {
    const head = writeHead(own.public.idBytes, this.epoch, counter);
    const contentKey = randomBytes(KEY_BYTES);
    const body = encrypt(contentKey, ONLY_NONCE, [head], text);
    const nonce = nonceOf(head);
    const slots = receivers.flatMap(({ key, echo, challenge }) => [
      key.idBytes,
      encrypt(this.#towards(own, key), nonce, [head, key.idBytes, body], [contentKey, echo, challenge]),
    ]);
    return Buffer.concat([head, Uint8Array.of(receivers.length), ...slots, body]);
  }

  /** Returns undefined unless `sender` has sealed the frame for `own`, and no byte that this node can check was changed. */
  open(frame: FrameParts, slot: Slot, sender: PublicKey, own: SecretKey): OpenedFrame | undefined {
    const { head, body } = frame;
    const epoch = Buffer.from(frame.epoch).toString("hex");
    const pair = `${sender.id} ${own.public.id}`;
    const known = this.#heard.get(pair);
    const key =
      known?.epoch === epoch
        ? known.key
        : directionKey(this.ring.agreed(own, sender), frame.epoch, sender, own.public);
    const slotText = decrypt(key, nonceOf(head), [head, slot.receiverBytes, body], slot.sealed);
    if (slotText?.length !== SLOT_TEXT_BYTES) return undefined;
    this.#heard.set(pair, { epoch, key });
    const text = decrypt(slotText.subarray(0, KEY_BYTES), ONLY_NONCE, [head], body);
    if (text === undefined) return undefined;
    return {
      text,
      echo: Uint8Array.from(slotText.subarray(KEY_BYTES, KEY_BYTES + CHALLENGE_BYTES)),
      challenge: Uint8Array.from(slotText.subarray(KEY_BYTES + CHALLENGE_BYTES)),
    };
  }

  #towards(own: SecretKey, receiver: PublicKey): Uint8Array {
    const pair = `${own.public.id} ${receiver.id}`;
    const known = this.#directions.get(pair);
    if (known !== undefined) return known;
    const key = directionKey(this.ring.agreed(own, receiver), this.epoch, own.public, receiver);
    this.#directions.set(pair, key);
    return key;
  }
}

const CIPHER = "aes-256-gcm";
const OPTIONS = { authTagLength: TAG_BYTES } as const;

/** AES-256-GCM. `covered` is authenticated but not encrypted. The same key and nonce must never be used for two texts. */
function encrypt(
  key: Uint8Array,
  nonce: Uint8Array,
  covered: readonly Uint8Array[],
  text: readonly Uint8Array[],
): Uint8Array {
  const cipher = createCipheriv(CIPHER, key, nonce, OPTIONS);
  cipher.setAAD(Buffer.concat(covered));
  // workerd takes an empty part for the end of the text.
  const parts = text.filter(({ length }) => length > 0).map((bytes) => cipher.update(bytes));
  return Buffer.concat([...parts, cipher.final(), cipher.getAuthTag()]);
}

/** Returns undefined if the ciphertext, the tag or the covered bytes were changed. */
function decrypt(
  key: Uint8Array,
  nonce: Uint8Array,
  covered: readonly Uint8Array[],
  sealed: Uint8Array,
): Uint8Array | undefined {
  if (sealed.length < TAG_BYTES) return undefined;
  const textBytes = sealed.length - TAG_BYTES;
  const cipher = createDecipheriv(CIPHER, key, nonce, OPTIONS);
  cipher.setAAD(Buffer.concat(covered));
  cipher.setAuthTag(sealed.subarray(textBytes));
  const text = cipher.update(sealed.subarray(0, textBytes));
  try {
    cipher.final();
    return text;
  } catch {
    // `final` throws only if the tag does not match.
    return undefined;
  }
}
