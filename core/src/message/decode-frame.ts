// Decodes frames from the network: locates the fields and the signature, verifies the signature, and only then reads the fields. Invalid bytes lead
// to a result with a reason, never to an exception.
import type { Authenticator, Message, RefusalReason } from "../ports/index.js";
import { byteStringOf, standsAt } from "./byte-strings.js";
import { SIGNATURE_FIELD } from "./field-rules.js";
import {
  MAX_FRAME_BYTES,
  MAX_PIECES,
  MAX_SIGNATURE_BYTES,
  PieceBudget,
  type DecodeReason,
} from "./frame-limits.js";
import {
  CountedItems,
  locateFields,
  NETSTRING_START,
  readFields,
  type NetstringLayout,
} from "./netstring-form.js";
import { locateLines, readLines, STRING_START, type StringLayout } from "./string-form.js";

/** The two forms of a frame: `###…%%%` with a trailer, and `>>>…<<<` with a line `auth`. */
export type FrameForm = "netstring" | "string";

export interface Failure {
  readonly ok: false;
  readonly reason: DecodeReason;
}

export type MessageResult =
  | { readonly ok: true; readonly form: FrameForm; readonly message: Message }
  | Failure;

export type DecodeResult =
  | {
      readonly ok: true;
      readonly form: FrameForm;
      readonly message: Message;
      /** The signed bytes. May share memory with the frame. */
      readonly signed: Uint8Array;
      /** `<key index> <digest>` as received, not verified yet. */
      readonly signature: string;
    }
  | Failure;

export type OpenResult =
  | {
      readonly ok: true;
      readonly form: FrameForm;
      readonly message: Message;
      /** Index of the key that signed. */ readonly key: number;
    }
  | { readonly ok: false; readonly reason: DecodeReason | RefusalReason };

/**
 * Authenticates a frame in either form, and only then reads its fields. All fields are kept, `auth` included. Never throws. The message shares no
 * memory with `bytes`.
 */
export function openFrame(bytes: Uint8Array, authenticator: Authenticator): OpenResult {
  const envelope = locateEnvelope(bytes);
  if (typeof envelope === "string") return { ok: false, reason: envelope };
  const verdict = authenticator.verify(envelope.signed, envelope.signature);
  if (!verdict.ok) return verdict;
  const message = readBody(envelope.body);
  if (typeof message === "string") return { ok: false, reason: message };
  return { ok: true, form: envelope.body.form, message, key: verdict.key };
}

/** Decodes a signed frame without verifying the signature, for tools that show frames of other clusters. Never throws. */
export function decodeFrame(bytes: Uint8Array): DecodeResult {
  const envelope = locateEnvelope(bytes);
  if (typeof envelope === "string") return { ok: false, reason: envelope };
  const message = readBody(envelope.body);
  if (typeof message === "string") return { ok: false, reason: message };
  const { body, signed, signature } = envelope;
  return { ok: true, form: body.form, message, signed, signature };
}

/** Decodes a message without a signature of its own, for example from the local FIFO or from compressed content. Never throws. */
export function decodeMessage(bytes: Uint8Array): MessageResult {
  const body = locateBody(bytes);
  if (typeof body === "string") return { ok: false, reason: body };
  if (!endsThere(bytes, body.layout.end)) return { ok: false, reason: "trailing-bytes" };
  const message = readBody(body);
  return typeof message === "string"
    ? { ok: false, reason: message }
    : { ok: true, form: body.form, message };
}

/** The unsigned part of a frame, with its fields located. */
type Body = { readonly bytes: Uint8Array; readonly budget: PieceBudget } & (
  | { readonly form: "netstring"; readonly layout: NetstringLayout }
  | { readonly form: "string"; readonly layout: StringLayout }
);

interface Envelope {
  readonly body: Body;
  readonly signed: Uint8Array;
  readonly signature: string;
}

const SIGNATURE_LINE = `${SIGNATURE_FIELD}=`;
const OPEN = 0x28;
const DIGIT_ZERO = 0x30;
const DIGIT_NINE = 0x39;

/** Locates the fields of a frame in either form, only by lengths or lines. */
export function locateBody(
  bytes: Uint8Array,
  maxBytes = MAX_FRAME_BYTES,
  budget = new PieceBudget(MAX_PIECES),
): Body | DecodeReason {
  if (bytes.length > maxBytes) return "oversized";
  const form = formOf(bytes);
  switch (form) {
    case "netstring": {
      const layout = locateFields(bytes, 0, bytes.length, budget);
      return typeof layout === "string" ? layout : { bytes, budget, form, layout };
    }
    case "string": {
      const layout = locateLines(bytes, budget);
      if (typeof layout === "string") return layout;
      return endsThere(bytes, layout.end) ? { bytes, budget, form, layout } : "trailing-bytes";
    }
    case undefined:
      return "not-a-frame";
  }
}

/** Locates the signature and the bytes that it covers. Nothing is verified yet. */
function locateEnvelope(bytes: Uint8Array): Envelope | DecodeReason {
  const body = locateBody(bytes);
  if (typeof body === "string") return body;
  return body.form === "netstring" ? trailerEnvelope(body, body.layout.end) : lineEnvelope(body, body.layout);
}

/** Reads the fields of a body. */
export function readBody(body: Body): Message | DecodeReason {
  return body.form === "netstring"
    ? readFields(body.bytes, body.layout, 0, body.budget)
    : readLines(body.bytes, body.layout, 0, body.budget);
}

function formOf(bytes: Uint8Array): FrameForm | undefined {
  if (standsAt(bytes, 0, NETSTRING_START)) return "netstring";
  return standsAt(bytes, 0, STRING_START) ? "string" : undefined;
}

/** A single NUL may follow the string form, because older installations send the terminator of a C string. */
export function endsThere(bytes: Uint8Array, end: number): boolean {
  return bytes.length === end || (bytes.length === end + 1 && bytes[end] === 0);
}

/** The trailer signs exactly the bytes before it. Anything after it is ignored. */
function trailerEnvelope(body: Body, end: number): Envelope | DecodeReason {
  const { bytes } = body;
  const first = bytes[end] ?? 0;
  if (first < DIGIT_ZERO || first > DIGIT_NINE) return "no-signature";
  const trailer = new CountedItems(bytes, end, bytes.length);
  const problem = trailer.next();
  if (problem !== undefined) return problem;
  if (trailer.end - trailer.start > MAX_SIGNATURE_BYTES) return "malformed-field";
  return { body, signed: bytes.subarray(0, end), signature: byteStringOf(bytes, trailer.start, trailer.end) };
}

/** The line `auth` signs all other lines in their order. */
function lineEnvelope(body: Body, layout: StringLayout): Envelope | DecodeReason {
  const { bytes } = body;
  const { bounds } = layout;
  const signed = new Uint8Array(layout.end);
  let length = 0;
  let signature: string | undefined;
  for (let index = 0; index < bounds.length; index += 2) {
    const start = bounds[index] ?? 0;
    const newline = bounds[index + 1] ?? 0;
    if (isTypedSignature(bytes, start)) return "repeated-signature";
    if (!standsAt(bytes, start, SIGNATURE_LINE)) {
      signed.set(bytes.subarray(start, newline + 1), length);
      length += newline + 1 - start;
      continue;
    }
    if (signature !== undefined) return "repeated-signature";
    const valueStart = start + SIGNATURE_LINE.length;
    if (newline - valueStart > MAX_SIGNATURE_BYTES) return "malformed-field";
    signature = byteStringOf(bytes, valueStart, newline);
  }
  if (signature === undefined) return "no-signature";
  return { body, signed: signed.subarray(0, length), signature };
}

/** An `auth` field with another type than text. No node sends one, and it is undefined whether a signature covers it. */
function isTypedSignature(bytes: Uint8Array, start: number): boolean {
  return bytes[start] === OPEN && standsAt(bytes, start + 3, SIGNATURE_LINE);
}
