// Encodes messages for a medium: selects one of the two forms, compresses large messages, and signs them.
import { deflate } from "#compression-libraries";
import { SystoleError, textField, type Authenticator, type Field, type Message } from "../ports/index.js";
import { ALGORITHM_FIELD, hasStringForm, invalid, PAYLOAD_FIELD, SIGNATURE_FIELD } from "./field-rules.js";
import { MAX_FRAME_BYTES, MAX_UNCOMPRESSED_BYTES } from "./frame-limits.js";
import { encodeNetstring, netstringOf, writeList } from "./netstring-form.js";
import { encodeString, signedLines } from "./string-form.js";

export interface PackOptions {
  /** `msgfmt classic`: also sign the fields themselves. */
  readonly innerSignature: boolean;
  /** Prefer the string form, which heartbeat verifies with the key that the signature names. */
  readonly stringForm: boolean;
  /** Compress whole messages above this size in bytes, and no single fields (`traditional_compression`). */
  readonly wholeAboveBytes?: number | undefined;
  /** The limit of all media. A larger message is always compressed as a whole. */
  readonly maxFrameBytes: number;
  /** A lower limit above which a message is compressed as a whole. Absent: `maxFrameBytes`. */
  readonly maxPlainBytes?: number | undefined;
}

/**
 * Returns a signed frame of at most `maxFrameBytes`. Throws `FRAME_TOO_LARGE` if that is not even possible with compression, and `MESSAGE_INVALID`
 * like `encodeNetstring`.
 */
export function packFrame(message: Message, authenticator: Authenticator, options: PackOptions): Uint8Array {
  const classic = options.innerSignature;
  return pack(message, options, classic, {
    whole: (ready) => sealPlain(ready, authenticator, options),
    wrapped: (ready) =>
      sealPlain(wrapPayload(classic ? signInside(ready, authenticator) : ready, classic), authenticator, {
        ...options,
        innerSignature: false,
      }),
  });
}

/** Like `packFrame` without a signature, to be sealed. Always uses the netstring form. */
export function packMessage(
  message: Message,
  options: Omit<PackOptions, "innerSignature" | "stringForm">,
): Uint8Array {
  return pack(message, options, false, {
    whole: encodeNetstring,
    wrapped: (ready) => encodeNetstring(wrapPayload(ready, false)),
  });
}

/** How a message is encoded directly, and how it is encoded before it is compressed. */
interface Forms {
  readonly whole: (ready: Message) => Uint8Array;
  readonly wrapped: (ready: Message) => Uint8Array;
}

function pack(
  message: Message,
  {
    wholeAboveBytes,
    maxFrameBytes,
    maxPlainBytes = Infinity,
  }: Omit<PackOptions, "innerSignature" | "stringForm">,
  classic: boolean,
  forms: Forms,
): Uint8Array {
  const ready = wholeAboveBytes === undefined ? compressFields(message, classic) : message;
  const isSmall = wholeAboveBytes === undefined || encodeNetstring(ready).length <= wholeAboveBytes;
  const whole = isSmall
    ? fitting(Math.min(maxFrameBytes, maxPlainBytes), () => forms.whole(ready))
    : undefined;
  if (whole !== undefined) return whole;
  const plainBytes = encodeNetstring(ready).length;
  if (plainBytes > MAX_UNCOMPRESSED_BYTES) throw tooLarge(plainBytes, MAX_UNCOMPRESSED_BYTES);
  const frame = fitting(maxFrameBytes, () => forms.wrapped(ready));
  if (frame === undefined) throw tooLarge(plainBytes, maxFrameBytes);
  return frame;
}

function sealPlain(message: Message, authenticator: Authenticator, options: PackOptions): Uint8Array {
  return options.stringForm && hasStringForm(message)
    ? sealStringFrame(message, authenticator)
    : sealFrame(message, authenticator, options);
}

/** The frame that `seal` returns. Undefined: it is too large. */
function fitting(maxBytes: number, seal: () => Uint8Array): Uint8Array | undefined {
  try {
    const frame = seal();
    return frame.length <= maxBytes ? frame : undefined;
  } catch (error) {
    if (error instanceof SystoleError && error.code === "FRAME_TOO_LARGE") return undefined;
    throw error;
  }
}

function tooLarge(bytes: number, maxBytes: number): SystoleError {
  return new SystoleError(
    "FRAME_TOO_LARGE",
    `A message of ${bytes} bytes is too large for the ${maxBytes} that every medium can carry; send less at once.`,
    { details: { messageBytes: bytes, maxFrameBytes: maxBytes } },
  );
}

export interface SealOptions {
  /** Also sign the fields themselves in a field `auth`, if the message has a string form (`msgfmt classic`). */
  readonly innerSignature: boolean;
}

/**
 * Returns the netstring form with a signed trailer. Replaces an existing `auth` field. Throws `MESSAGE_INVALID` like `encodeNetstring`, and
 * `FRAME_TOO_LARGE` beyond `MAX_FRAME_BYTES`.
 */
export function sealFrame(message: Message, authenticator: Authenticator, options: SealOptions): Uint8Array {
  const bare = withoutSignature(message);
  const inner = options.innerSignature && hasStringForm(bare);
  const writer = netstringOf(inner ? withSignature(bare, authenticator) : bare);
  writeList(writer, [authenticator.sign(writer.written())]);
  return bounded(writer.written());
}

/**
 * Returns the string form with a line `auth`, without a final NUL. Replaces an existing `auth` field. Throws `MESSAGE_INVALID` if the message has no
 * string form, and `FRAME_TOO_LARGE` beyond `MAX_FRAME_BYTES`.
 */
export function sealStringFrame(message: Message, authenticator: Authenticator): Uint8Array {
  const bare = withoutSignature(message);
  if (!hasStringForm(bare)) {
    throw invalid("A message with nested or compressed fields has no string form; send a netstring.");
  }
  return bounded(encodeString(withSignature(bare, authenticator)));
}

/** Adds the inner signature if the message can have one. */
function signInside(message: Message, authenticator: Authenticator): Message {
  const bare = withoutSignature(message);
  return hasStringForm(bare) ? withSignature(bare, authenticator) : bare;
}

function withSignature(bare: Message, authenticator: Authenticator): Message {
  const value = authenticator.sign(signedLines(bare));
  return { fields: [...bare.fields, { name: SIGNATURE_FIELD, type: "string", value }] };
}

function withoutSignature(message: Message): Message {
  return { fields: message.fields.filter((field) => field.name !== SIGNATURE_FIELD) };
}

function bounded(frame: Uint8Array): Uint8Array {
  if (frame.length <= MAX_FRAME_BYTES) return frame;
  throw new SystoleError(
    "FRAME_TOO_LARGE",
    `A message of ${frame.length} bytes is larger than the ${MAX_FRAME_BYTES} that a frame can have; send less at once.`,
    { details: { frameBytes: frame.length, maxFrameBytes: MAX_FRAME_BYTES } },
  );
}

const ALGORITHM = "zlib";

/** heartbeat's compression of single fields, those of type `uncompressed`. `classic` as for `msgfmt classic`. */
function compressFields(message: Message, classic: boolean): Message {
  if (message.fields.every(({ type }) => type !== "uncompressed")) return message;
  const named = textField(message, ALGORITHM_FIELD);
  // The name of the algorithm applies to all fields. If another one was used already, the remaining fields stay uncompressed.
  if (named !== undefined && named !== ALGORITHM) return message;
  const fields = message.fields.map((field): Field => {
    if (field.type !== "uncompressed") return field;
    return { name: field.name, type: "compressed", value: deflate(serialised(field.value, classic)) };
  });
  return { fields: named === ALGORITHM ? fields : [...fields, algorithmField] };
}

/** heartbeat's compression of whole messages: the result only contains the compressed message. */
function wrapPayload(message: Message, classic: boolean): Message {
  const value = deflate(serialised(message, classic));
  return { fields: [{ name: PAYLOAD_FIELD, type: "binary", value }, algorithmField] };
}

const algorithmField: Field = { name: ALGORITHM_FIELD, type: "string", value: ALGORITHM };

/** The string form as a C string if possible. heartbeat accepts both forms. */
function serialised(message: Message, classic: boolean): Uint8Array {
  if (!classic || !hasStringForm(message)) return encodeNetstring(message);
  const text = encodeString(message);
  const terminated = new Uint8Array(text.length + 1);
  terminated.set(text);
  return terminated;
}
