// Rules that both forms of a message share: the digits of field types, valid names, and size limits.
import { SystoleError, type Field, type FieldType, type Message } from "../ports/index.js";
import { type ByteString, byteStringOf, encodeText, joined } from "./byte-strings.js";
import { MAX_DEPTH, MAX_NAME_BYTES, MAX_PIECES, PieceBudget, type DecodeReason } from "./frame-limits.js";

/** Name of the field with the inner signature, which does not cover this field. */
export const SIGNATURE_FIELD = "auth";
/** A compressed message. A message with this field contains only this one and the next. */
export const PAYLOAD_FIELD = "_compressed_payload";
/** The algorithm of compressed content: `zlib` or `bz2`. */
export const ALGORITHM_FIELD = "_compression_algorithm";

/** The index of a type is its digit. */
const TYPES: readonly FieldType[] = ["string", "binary", "struct", "list", "compressed", "uncompressed"];

const DIGIT_ZERO = 0x30;
const DIGIT_NINE = 0x39;
const OPEN = 0x28;
const CLOSE = 0x29;
const EQUALS = 0x3d;

/** The parts of a field whose value was not read yet. The value extends from `valueStart` to the end of the field. */
export interface FieldHead {
  readonly name: string;
  readonly type: FieldType;
  readonly valueStart: number;
}

/** What precedes the value, for example `(1)srcuuid=`. */
export function typedName({ type, name }: Field): ByteString {
  return joined`(${TYPES.indexOf(type)})${encodeText(name)}=`;
}

/** Reads the type `(<digit>)` at this position. */
export function readTypePrefix(
  bytes: Uint8Array,
  at: number,
  end: number,
): FieldType | "malformed-field" | "unknown-field-type" {
  const digit = bytes[at + 1] ?? 0;
  if (at + 3 > end || bytes[at] !== OPEN || bytes[at + 2] !== CLOSE) return "malformed-field";
  if (digit < DIGIT_ZERO || digit > DIGIT_NINE) return "malformed-field";
  return TYPES[digit - DIGIT_ZERO] ?? "unknown-field-type";
}

/** Reads `name=` at this position. */
export function readName(
  bytes: Uint8Array,
  at: number,
  end: number,
  type: FieldType,
): FieldHead | DecodeReason {
  const limit = Math.min(end, at + MAX_NAME_BYTES + 1);
  let equals = at;
  while (equals < limit && bytes[equals] !== EQUALS) {
    if (!isNameByte(bytes[equals] ?? 0)) return "malformed-name";
    equals += 1;
  }
  if (equals === end) return "malformed-field";
  if (equals === limit || equals === at || bytes[at] === OPEN) return "malformed-name";
  return { name: byteStringOf(bytes, at, equals), type, valueStart: equals + 1 };
}

/** Whether both forms can represent the name without ambiguity. */
function isFieldName(name: string): boolean {
  if (name.length === 0 || name.length > MAX_NAME_BYTES || name.charCodeAt(0) === OPEN) return false;
  for (let index = 0; index < name.length; index += 1) {
    const code = name.charCodeAt(index);
    if (!isNameByte(code) || code === EQUALS) return false;
  }
  return true;
}

/** Printable ASCII. */
function isNameByte(byte: number): boolean {
  return byte >= 0x20 && byte < 0x7f;
}

/**
 * Throws `MESSAGE_INVALID` for a message that a receiver would refuse, before anything is written: with an invalid field name, too much nesting, or
 * too many fields.
 */
export function assertEncodable(message: Message): void {
  checkFields(message, 0, new PieceBudget(MAX_PIECES));
}

/**
 * Whether the message has a string form, and can therefore have an inner signature. heartbeat permits no nested or compressed fields in it, and a
 * newline in an item of a list would end the line.
 */
export function hasStringForm(message: Message): boolean {
  return message.fields.every((field) => {
    switch (field.type) {
      case "string":
      case "binary":
        return true;
      case "list":
        return !field.value.some((item) => item.includes("\n"));
      case "struct":
      case "compressed":
      case "uncompressed":
        return false;
    }
  });
}

function checkFields(message: Message, depth: number, budget: PieceBudget): void {
  if (depth > MAX_DEPTH) throw invalid(`A message is nested more than ${MAX_DEPTH} deep; flatten it.`);
  for (const field of message.fields) {
    takePieces(field, budget);
    if (!isFieldName(field.name)) {
      throw invalid(
        `${JSON.stringify(field.name)} cannot be the name of a field: use printable ASCII without "=".`,
      );
    }
    if (field.type === "struct" || field.type === "uncompressed") checkFields(field.value, depth + 1, budget);
  }
}

function takePieces(field: Field, budget: PieceBudget): void {
  const pieces = field.type === "list" ? 1 + field.value.length : 1;
  for (let taken = 0; taken < pieces; taken += 1) {
    if (!budget.take())
      throw invalid(`A message has more than ${MAX_PIECES} fields and list items; send several.`);
  }
}

export function invalid(message: string): SystoleError {
  return new SystoleError("MESSAGE_INVALID", message);
}
