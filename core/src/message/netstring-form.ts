// Encodes and decodes the netstring form of a message (`###` … `%%%`). Decoding has two steps: locating the fields by their lengths, and reading
// them. The signature is checked in between, so that no content is interpreted before that.
import type { Field, Message } from "../ports/index.js";
import { ByteWriter, copyBytes, decodeText, encodeText, joined, standsAt } from "./byte-strings.js";
import { assertEncodable, readName, readTypePrefix, typedName } from "./field-rules.js";
import { MAX_DEPTH, MAX_LENGTH_DIGITS, type DecodeReason, type PieceBudget } from "./frame-limits.js";

const DIGIT_ZERO = 0x30;
const DIGIT_NINE = 0x39;
const COLON = 0x3a;
const COMMA = 0x2c;

/** Reads items `<n>:<n bytes>,` within a range. Fields, items of lists, and the trailer with the signature have this format. */
export class CountedItems {
  readonly #bytes: Uint8Array;
  readonly #end: number;
  /** Position of the next item. */
  at: number;
  /** Bounds of the last item that `next` has read. */
  start = 0;
  end = 0;

  constructor(bytes: Uint8Array, at: number, end: number) {
    this.#bytes = bytes;
    this.at = at;
    this.#end = end;
  }

  /** Reads the next item. Returns a reason if there is no complete one. */
  next(): DecodeReason | undefined {
    const length = this.#readLength();
    if (typeof length === "string") return length;
    const start = this.at;
    const end = start + length;
    if (end >= this.#end) return "truncated";
    if (this.#bytes[end] !== COMMA) return "malformed-length";
    this.start = start;
    this.end = end;
    this.at = end + 1;
    return undefined;
  }

  /** Reads `<n>:`, a decimal number without leading zeros. */
  #readLength(): number | DecodeReason {
    const first = this.at;
    let length = 0;
    for (let at = first; at < this.#end; at += 1) {
      const byte = this.#bytes[at] ?? 0;
      if (byte === COLON && at > first) {
        this.at = at + 1;
        return length;
      }
      const leadingZero = at === first + 1 && length === 0;
      if (byte < DIGIT_ZERO || byte > DIGIT_NINE || leadingZero || at - first === MAX_LENGTH_DIGITS) {
        return "malformed-length";
      }
      length = length * 10 + (byte - DIGIT_ZERO);
    }
    return "truncated";
  }
}

/** Reads a list of byte strings, which has the same format in both forms: `3:one,5:three,`. */
export function readList(
  bytes: Uint8Array,
  start: number,
  end: number,
  budget: PieceBudget,
): readonly string[] | DecodeReason {
  const items: string[] = [];
  const cursor = new CountedItems(bytes, start, end);
  while (cursor.at < end) {
    if (!budget.take()) return "too-many-fields";
    const problem = cursor.next();
    if (problem !== undefined) return problem;
    items.push(decodeText(bytes, cursor.start, cursor.end));
  }
  return items;
}

export function writeList(writer: ByteWriter, items: readonly string[]): void {
  for (const item of items.map(encodeText)) writer.write(joined`${item.length}:${item},`);
}

export const NETSTRING_START = joined`###\n`;
const NETSTRING_END = joined`%%%\n`;

/** The positions of a message's parts. Nothing is interpreted yet. */
export interface NetstringLayout {
  /** Start and end of each field, alternating. */
  readonly bounds: readonly number[];
  /** Position after `%%%\n`. */
  readonly end: number;
}

/** Locates the fields of the message that starts at `from` and must not extend beyond `to`. */
export function locateFields(
  bytes: Uint8Array,
  from: number,
  to: number,
  budget: PieceBudget,
): NetstringLayout | DecodeReason {
  const bounds: number[] = [];
  const cursor = new CountedItems(bytes, from + NETSTRING_START.length, to);
  while (cursor.at + NETSTRING_END.length > to || !standsAt(bytes, cursor.at, NETSTRING_END)) {
    if (!budget.take()) return "too-many-fields";
    const problem = cursor.next();
    if (problem !== undefined) return problem;
    bounds.push(cursor.start, cursor.end);
  }
  return { bounds, end: cursor.at + NETSTRING_END.length };
}

/** Reads the fields that `locateFields` has located. */
export function readFields(
  bytes: Uint8Array,
  layout: NetstringLayout,
  depth: number,
  budget: PieceBudget,
): Message | DecodeReason {
  const fields: Field[] = [];
  for (let index = 0; index < layout.bounds.length; index += 2) {
    const start = layout.bounds[index] ?? 0;
    const end = layout.bounds[index + 1] ?? 0;
    const field = readField(bytes, start, end, depth, budget);
    if (typeof field === "string") return field;
    fields.push(field);
  }
  return { fields };
}

function readField(
  bytes: Uint8Array,
  start: number,
  end: number,
  depth: number,
  budget: PieceBudget,
): Field | DecodeReason {
  const type = readTypePrefix(bytes, start, end);
  if (type === "malformed-field" || type === "unknown-field-type") return type;
  const head = readName(bytes, start + 3, end, type);
  if (typeof head === "string") return head;
  const { name, valueStart } = head;
  switch (type) {
    case "string":
      return { name, type, value: decodeText(bytes, valueStart, end) };
    case "binary":
    case "compressed":
      return { name, type, value: copyBytes(bytes, valueStart, end) };
    case "list": {
      const value = readList(bytes, valueStart, end, budget);
      return typeof value === "string" ? value : { name, type, value };
    }
    case "struct":
    case "uncompressed": {
      const value = readNested(bytes, valueStart, end, depth + 1, budget);
      return typeof value === "string" ? value : { name, type, value };
    }
  }
}

/** A nested message must be complete, have no trailer, and fill its field. */
function readNested(
  bytes: Uint8Array,
  start: number,
  end: number,
  depth: number,
  budget: PieceBudget,
): Message | DecodeReason {
  if (depth > MAX_DEPTH) return "too-deep";
  if (end - start < NETSTRING_START.length || !standsAt(bytes, start, NETSTRING_START))
    return "malformed-field";
  const layout = locateFields(bytes, start, end, budget);
  if (typeof layout === "string") return layout;
  return layout.end === end ? readFields(bytes, layout, depth, budget) : "malformed-field";
}

/**
 * Returns the netstring form without a signature, which is what a trailer signs. Throws `MESSAGE_INVALID` for a message that no receiver would
 * accept: with an invalid field name, too much nesting, or too many fields.
 */
export function encodeNetstring(message: Message): Uint8Array {
  return netstringOf(message).written();
}

/** Like `encodeNetstring`, but returns the writer so that a trailer can be added. */
export function netstringOf(message: Message): ByteWriter {
  assertEncodable(message);
  const writer = new ByteWriter();
  writeMessage(writer, message);
  return writer;
}

function writeMessage(writer: ByteWriter, message: Message): void {
  writer.write(NETSTRING_START);
  for (const field of message.fields) writeField(writer, field);
  writer.write(NETSTRING_END);
}

function writeField(writer: ByteWriter, field: Field): void {
  const head = typedName(field);
  if (field.type === "string") {
    const value = encodeText(field.value);
    writer.write(joined`${head.length + value.length}:${head}${value},`);
    return;
  }
  const value = valueBytes(field);
  writer.write(joined`${head.length + value.length}:${head}`);
  writer.bytes(value);
  writer.write(joined`,`);
}

function valueBytes(field: Exclude<Field, { type: "string" }>): Uint8Array {
  switch (field.type) {
    case "binary":
    case "compressed":
      return field.value;
    case "list": {
      const writer = new ByteWriter();
      writeList(writer, field.value);
      return writer.written();
    }
    case "struct":
    case "uncompressed": {
      const writer = new ByteWriter();
      writeMessage(writer, field.value);
      return writer.written();
    }
  }
}
