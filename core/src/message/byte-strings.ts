// Byte strings, in which each character is one byte, and their conversion from and to text. The fields of a `Message` hold text, and a frame holds
// bytes. Only this module makes a `ByteString`, and `ByteWriter` takes no other string.
import { parsedJson } from "../ports/index.js";

declare const BYTES: unique symbol;

/** A string whose characters are all at most U+00FF. */
export type ByteString = string & { readonly [BYTES]: true };

const CHUNK_BYTES = 4096;
const SHORT_BYTES = 16;
const WIDE = /[\u0100-\uffff]/g;
/** Begins a text that is written as a string of JSON. */
const ESCAPED = "json:";

/** Whether the text has a character beyond U+00FF. */
export function isWide(text: string): boolean {
  return text.search(WIDE) >= 0;
}

/** JSON in which the characters beyond U+00FF are escaped. */
export function byteJson(value: unknown): ByteString {
  return JSON.stringify(value).replaceAll(
    WIDE,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  ) as ByteString;
}

/**
 * Latin-1, or `ESCAPED` and JSON for a text that Latin-1 cannot hold or that would be read as another one. `decodeText` is the
 * inverse in both directions: each text arrives as it was sent, and a received message is written with the bytes that were signed.
 */
export function encodeText(text: string): ByteString {
  return (needsEscape(text) ? ESCAPED + byteJson(text) : text) as ByteString;
}

/** The text of the bytes from `start` to `end`. */
export function decodeText(bytes: Uint8Array, start: number, end: number): string {
  const written = byteStringOf(bytes, start, end);
  return escapedIn(written) ?? written;
}

function needsEscape(text: string): boolean {
  return isWide(text) || escapedIn(text) !== undefined;
}

/** Undefined: `encodeText` writes no other text like this. Each level of escapes doubles the backslashes, which bounds the recursion. */
function escapedIn(written: string): string | undefined {
  if (!written.startsWith(ESCAPED)) return undefined;
  const text = parsedJson(written.slice(ESCAPED.length));
  const isCanonical = typeof text === "string" && ESCAPED + byteJson(text) === written;
  return isCanonical && needsEscape(text) ? text : undefined;
}

/** For heartbeat, which compares the bytes of a field with those of its files. */
export function utf8Of(text: string): ByteString {
  return byteStringOf(new TextEncoder().encode(text));
}

/** The bytes from `start` to `end`. TextDecoder cannot do this, because its latin1 is windows-1252. */
export function byteStringOf(bytes: Uint8Array, start = 0, end = bytes.length): ByteString {
  let text = "";
  if (end - start <= SHORT_BYTES) {
    for (let at = start; at < end; at += 1) text += String.fromCharCode(bytes[at] ?? 0);
    return text as ByteString;
  }
  for (let at = start; at < end; at += CHUNK_BYTES) {
    const chunk = bytes.subarray(at, Math.min(end, at + CHUNK_BYTES));
    text += String.fromCharCode.apply(null, chunk as unknown as number[]);
  }
  return text as ByteString;
}

/** A template whose values must be byte strings or numbers. Its own characters must be ASCII. */
export function joined(parts: TemplateStringsArray, ...values: readonly (ByteString | number)[]): ByteString {
  return parts.reduce((text, part, index) => `${text}${values[index - 1]}${part}`) as ByteString;
}

/** Copies the bytes from `start` to `end`. `slice` of a Buffer would share them. */
export function copyBytes(bytes: Uint8Array, start: number, end: number): Uint8Array {
  return new Uint8Array(bytes.subarray(start, end));
}

/** Whether `mark` is at position `at`. */
export function standsAt(bytes: Uint8Array, at: number, mark: string): boolean {
  for (let offset = 0; offset < mark.length; offset += 1) {
    if (bytes[at + offset] !== mark.charCodeAt(offset)) return false;
  }
  return true;
}

const FIRST_BYTES = 512;

/** Collects the bytes of a message. Doubles its buffer when necessary, so that writing takes linear time. */
export class ByteWriter {
  #bytes = new Uint8Array(FIRST_BYTES);
  #length = 0;

  get length(): number {
    return this.#length;
  }

  bytes(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#bytes.set(bytes, this.#length);
    this.#length += bytes.length;
  }

  write(text: ByteString): void {
    this.#reserve(text.length);
    const bytes = this.#bytes;
    const start = this.#length;
    for (let index = 0; index < text.length; index += 1) bytes[start + index] = text.charCodeAt(index);
    this.#length += text.length;
  }

  /** Returns a view of the written bytes, which is valid until the next write. */
  written(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  /** Replaces every byte `from` that was written at or after `start` by `to`. */
  replaceFrom(start: number, from: number, to: number): void {
    for (let at = start; at < this.#length; at += 1) if (this.#bytes[at] === from) this.#bytes[at] = to;
  }

  #reserve(more: number): void {
    const wanted = this.#length + more;
    if (wanted <= this.#bytes.length) return;
    const larger = new Uint8Array(Math.max(wanted, this.#bytes.length * 2));
    larger.set(this.written());
    this.#bytes = larger;
  }
}
