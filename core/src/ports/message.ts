// A message of the cluster as plain data. core/message defines its encoding, core/engine its meaning.
import { token, type Token } from "./plugin.js";

/**
 * A field of a message. `string` and `list` contain any text. A text with no character beyond U+00FF travels as one byte for each character, and so
 * can stand for bytes; heartbeat understands only such texts. `struct` and `uncompressed` contain a message, `compressed`
 * contains the compressed bytes.
 */
export type Field =
  | { readonly name: string; readonly type: "string"; readonly value: string }
  | { readonly name: string; readonly type: "binary"; readonly value: Uint8Array }
  | { readonly name: string; readonly type: "struct"; readonly value: Message }
  | { readonly name: string; readonly type: "list"; readonly value: readonly string[] }
  | { readonly name: string; readonly type: "compressed"; readonly value: Uint8Array }
  | { readonly name: string; readonly type: "uncompressed"; readonly value: Message };

export type FieldType = Field["type"];

/** Fields in order. Names may repeat; the first one counts. */
export interface Message {
  readonly fields: readonly Field[];
}

/** The value of the first string field with this name. */
export function textField(message: Message, name: string): string | undefined {
  const field = message.fields.find((candidate) => candidate.name === name);
  return field?.type === "string" ? field.value : undefined;
}

/** The value of the first binary field with this name. */
export function binaryField(message: Message, name: string): Uint8Array | undefined {
  const field = message.fields.find((candidate) => candidate.name === name);
  return field?.type === "binary" ? field.value : undefined;
}

/** Creates a message with string fields in the order of the record. */
export function textMessage(values: Readonly<Record<string, string>>): Message {
  return {
    fields: Object.entries(values).map(([name, value]) => ({ name, type: "string", value })),
  };
}

/** Encodes and decodes messages without a signature, for programs outside the network that use heartbeat's format. */
export interface MessageCodec {
  /** Uses the string form (`>>>` … `<<<`) if it can represent the message, otherwise the netstring form. Throws `MESSAGE_INVALID` if neither can. */
  encode(message: Message): Uint8Array;
  /** Accepts both forms; the string form may be followed by a NUL byte. Undefined when the bytes are not a message. Never throws. */
  decode(bytes: Uint8Array): Message | undefined;
}

export const MessageCodec: Token<MessageCodec> = token<MessageCodec>("message-codec", 1);

/** Not for secrets, because its time depends on the first difference. */
export function sameBytes(left: Uint8Array, right: Uint8Array): boolean {
  return left.length === right.length && left.every((byte, index) => byte === right[index]);
}
