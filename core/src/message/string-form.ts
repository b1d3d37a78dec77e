// Encodes and decodes the string form of a message (`>>>` … `<<<`), with one line for each field. It is used on serial lines and for the inner
// signature. Decoding has two steps, locating the lines and reading them, with the verification of the signature in between. Only canonical lines are
// accepted, so encoding a decoded message results in the same lines.
import type { Field, Message } from "../ports/index.js";
import { ByteWriter, decodeText, encodeText, joined, standsAt } from "./byte-strings.js";
import {
  assertEncodable,
  invalid,
  readName,
  readTypePrefix,
  SIGNATURE_FIELD,
  typedName,
  type FieldHead,
} from "./field-rules.js";
import type { DecodeReason, PieceBudget } from "./frame-limits.js";
import { readList, writeList } from "./netstring-form.js";

export const STRING_START = joined`>>>\n`;
const STRING_END = joined`<<<\n`;
const NEWLINE = 0x0a;

/** Represents a newline in a text. */
const TEXT_NEWLINE = 0x13;

/** Represent the newlines of nested messages, by depth, starting with a child of the outermost message. */
const NESTED_NEWLINES = [20, 21, 22, 23, 24, 25, 26, 27, 28, 29, 30, 31, 15, 16, 17, 18];

/** The substitute for newlines of a message at `depth`, which is 1 for a child of the outermost message. Undefined beyond `MAX_DEPTH`. */
function nestedNewline(depth: number): number | undefined {
  return NESTED_NEWLINES[depth - 1];
}

const OPEN = 0x28;

/** The positions of a message's lines. Nothing is interpreted yet. */
export interface StringLayout {
  /** Start of each line and position of its newline, alternating. Empty lines are left out, but count for the limit. */
  readonly bounds: readonly number[];
  /** Position after `<<<\n`. */
  readonly end: number;
}

/** Locates the lines of the message that starts with `>>>\n` at the first byte. */
export function locateLines(bytes: Uint8Array, budget: PieceBudget): StringLayout | DecodeReason {
  const bounds: number[] = [];
  let start = STRING_START.length;
  for (;;) {
    const newline = bytes.indexOf(NEWLINE, start);
    if (newline < 0) return "truncated";
    if (newline - start === 3 && standsAt(bytes, start, STRING_END)) return { bounds, end: newline + 1 };
    if (!budget.take()) return "too-many-fields";
    if (newline > start) bounds.push(start, newline);
    start = newline + 1;
  }
}

/** Reads the lines that `locateLines` has located. */
export function readLines(
  bytes: Uint8Array,
  layout: StringLayout,
  depth: number,
  budget: PieceBudget,
): Message | DecodeReason {
  const fields: Field[] = [];
  for (let index = 0; index < layout.bounds.length; index += 2) {
    const field = readLine(bytes, layout.bounds[index] ?? 0, layout.bounds[index + 1] ?? 0, depth, budget);
    if (typeof field === "string") return field;
    fields.push(field);
  }
  return { fields };
}

function readLine(
  bytes: Uint8Array,
  start: number,
  end: number,
  depth: number,
  budget: PieceBudget,
): Field | DecodeReason {
  const head = readHead(bytes, start, end);
  if (typeof head === "string") return head;
  const { name, type, valueStart } = head;
  switch (type) {
    case "string":
      return { name, type, value: readText(bytes, valueStart, end) };
    case "binary":
    case "compressed": {
      const value = decodeBase64(bytes, valueStart, end);
      return value === undefined ? "bad-base64" : { name, type, value };
    }
    case "list": {
      const value = readList(bytes, valueStart, end, budget);
      return typeof value === "string" ? value : { name, type, value };
    }
    case "struct": {
      const value = readNested(bytes, valueStart, end, depth + 1, budget);
      return typeof value === "string" ? value : { name, type, value };
    }
    case "uncompressed":
      return "unknown-field-type";
  }
}

function readHead(bytes: Uint8Array, start: number, end: number): FieldHead | DecodeReason {
  if (bytes[start] !== OPEN) return readName(bytes, start, end, "string");
  const type = readTypePrefix(bytes, start, end);
  if (type === "malformed-field" || type === "unknown-field-type") return type;
  // Text has no prefix here. Otherwise the same signature would cover two representations of a field.
  return type === "string" ? "malformed-field" : readName(bytes, start + 3, end, type);
}

function readText(bytes: Uint8Array, start: number, end: number): string {
  const line = bytes.subarray(start, end);
  const value = line.includes(TEXT_NEWLINE)
    ? line.map((byte) => (byte === TEXT_NEWLINE ? NEWLINE : byte))
    : line;
  return decodeText(value, 0, value.length);
}

/** A nested message must be complete and fill its line. */
function readNested(
  bytes: Uint8Array,
  start: number,
  end: number,
  depth: number,
  budget: PieceBudget,
): Message | DecodeReason {
  const substitute = nestedNewline(depth);
  if (substitute === undefined) return "too-deep";
  const child = new Uint8Array(bytes.subarray(start, end));
  for (let at = child.indexOf(substitute); at >= 0; at = child.indexOf(substitute, at + 1))
    child[at] = NEWLINE;
  if (child.length < STRING_START.length || !standsAt(child, 0, STRING_START)) return "malformed-field";
  const layout = locateLines(child, budget);
  if (typeof layout === "string") return layout;
  return layout.end === child.length ? readLines(child, layout, depth, budget) : "malformed-field";
}

/**
 * Returns the string form of a message, including its `auth` field if there is one. A newline in a text becomes 0x13, so a 0x13 is decoded as a
 * newline. Throws `MESSAGE_INVALID` like `encodeNetstring`, and for content that this form cannot represent: a field of type `uncompressed`, a
 * newline in a list, and in a nested message the substitute for its newlines.
 */
export function encodeString(message: Message): Uint8Array {
  assertEncodable(message);
  const writer = new ByteWriter();
  writeMessage(writer, message, 0);
  return writer.written();
}

/** The bytes that the inner signature covers: the lines of all fields except `auth`, without the first and last line. Throws like `encodeString`. */
export function signedLines(message: Message): Uint8Array {
  assertEncodable(message);
  const writer = new ByteWriter();
  for (const field of message.fields) {
    if (field.name !== SIGNATURE_FIELD) writeLine(writer, field, 0);
  }
  return writer.written();
}

function writeMessage(writer: ByteWriter, message: Message, depth: number): void {
  writer.write(STRING_START);
  for (const field of message.fields) writeLine(writer, field, depth);
  writer.write(STRING_END);
}

function writeLine(writer: ByteWriter, field: Field, depth: number): void {
  writer.write(field.type === "string" ? joined`${encodeText(field.name)}=` : typedName(field));
  const start = writer.length;
  switch (field.type) {
    case "string":
      writer.write(encodeText(field.value));
      writer.replaceFrom(start, NEWLINE, TEXT_NEWLINE);
      break;
    case "binary":
    case "compressed":
      writer.write(encodeText(field.value.toBase64()));
      break;
    case "list":
      writeList(writer, field.value);
      refuseByte(writer, start, NEWLINE);
      break;
    case "struct":
      writeNested(writer, field.value, depth + 1);
      break;
    case "uncompressed":
      throw invalid(
        `The field "${field.name}" waits for compression and has no string form; send a netstring.`,
      );
  }
  writer.write(joined`\n`);
}

function writeNested(writer: ByteWriter, child: Message, depth: number): void {
  const substitute = nestedNewline(depth) ?? NEWLINE;
  const start = writer.length;
  writeMessage(writer, child, depth);
  refuseByte(writer, start, substitute);
  writer.replaceFrom(start, NEWLINE, substitute);
}

function refuseByte(writer: ByteWriter, start: number, byte: number): void {
  if (writer.written().indexOf(byte, start) >= 0) {
    throw invalid(`The string form cannot hold the byte ${byte} there; send a netstring.`);
  }
}

const ARMOUR_START = `${STRING_START}sealed=`;
const ARMOUR_END = `\n${STRING_END}`;

/** The size of `length` bytes when they are written as text. */
export function armouredBytes(length: number): number {
  return ARMOUR_START.length + Math.ceil(length / 3) * 4 + ARMOUR_END.length;
}

/** A sealed frame as lines of text, for serial lines, where the last line marks the end of a frame. */
export function armour(frame: Uint8Array): Uint8Array {
  const writer = new ByteWriter();
  writer.write(encodeText(`${ARMOUR_START}${frame.toBase64()}${ARMOUR_END}`));
  return writer.written();
}

/** Reverses `armour`. Undefined when the bytes do not have this format, or not in its canonical form. */
export function withoutArmour(bytes: Uint8Array): Uint8Array | undefined {
  const end = bytes.length - ARMOUR_END.length;
  if (end < ARMOUR_START.length) return undefined;
  if (!standsAt(bytes, 0, ARMOUR_START) || !standsAt(bytes, end, ARMOUR_END)) return undefined;
  return decodeBase64(bytes, ARMOUR_START.length, end);
}

/**
 * Decodes the bytes from `start` to `end`. Undefined unless they are in heartbeat's canonical form: standard alphabet, with padding, without white space,
 * and with unused bits zero. Equal values then have equal lines.
 */
function decodeBase64(bytes: Uint8Array, start: number, end: number): Uint8Array | undefined {
  const text = ASCII.decode(bytes.subarray(start, end));
  if (/\s/.test(text)) return undefined;
  try {
    return Uint8Array.fromBase64(text, { lastChunkHandling: "strict" });
  } catch {
    return undefined;
  }
}

/** Any other byte becomes a character that base64 does not have. */
const ASCII = new TextDecoder("utf-8", { ignoreBOM: true });
