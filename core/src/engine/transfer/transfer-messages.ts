// The messages of a transfer. docs/internals/wire.md describes them. Pieces and requests are not numbered, because the receiver repeats its request.
import { byteJson, type ByteString } from "../../message/index.js";
import { type Message, textField, textMessage } from "../../ports/index.js";
import { TRANSFER_LIMITS } from "../limits.js";
import { hex, numberField } from "../membership/outbox.js";

/** Each node has two series of texts: what its policy publishes, and its long messages. */
export type Series = "report" | "message";

/** The version of the empty text, which every node has. */
export const NO_VERSION = 0;

/** A part of the difference between the texts `base` and `version`. */
export interface Piece {
  readonly version: number;
  readonly base: number;
  /** From 0. */
  readonly index: number;
  /** Number of all pieces. 0: the sender no longer has `base`; or, if that is `NO_VERSION`, `version`. */
  readonly count: number;
  readonly data: string;
}

/** Asks for pieces. */
export interface Request {
  readonly version: number;
  readonly base: number;
  readonly indexes: readonly number[];
  /** Differs from that of the previous request, so that copies from several media get one answer. */
  readonly turn: number;
}

export type TransferMessage =
  | { readonly kind: "piece"; readonly series: Series; readonly piece: Piece }
  | { readonly kind: "request"; readonly series: Series; readonly request: Request }
  /** Stands for a long message, and is delivered as reliably as that would have been. */
  | { readonly kind: "announcement"; readonly version: number }
  | { readonly kind: "invalid" };

const PIECE = "NS_systole_piece";
const REQUEST = "NS_systole_fetch";
const ANNOUNCEMENT = "systole_long";
/** The field of a status message, and of an announcement, that names the text to fetch. */
export const VERSION_FIELD = "text";

const INVALID: TransferMessage = { kind: "invalid" };
const MAX_PIECES = Math.ceil((2 * TRANSFER_LIMITS.characters) / TRANSFER_LIMITS.pieceCharacters);

export function pieceMessage(series: Series, { version, base, index, count, data }: Piece): Message {
  return textMessage({ t: PIECE, of: series, piece: hexList([version, base, index, count]), data });
}

export function requestMessage(series: Series, { version, base, turn, indexes }: Request): Message {
  return textMessage({ t: REQUEST, of: series, want: hexList([version, base, turn, ...indexes]) });
}

export function announcement(version: number): Message {
  return textMessage({ t: ANNOUNCEMENT, [VERSION_FIELD]: hex(version) });
}

/** Undefined: the message does not belong to a transfer. */
export function readTransferMessage(message: Message): TransferMessage | undefined {
  const type = textField(message, "t");
  if (type === ANNOUNCEMENT) {
    const version = numberField(message, VERSION_FIELD, 16);
    return version === undefined ? INVALID : { kind: "announcement", version };
  }
  if (type !== PIECE && type !== REQUEST) return undefined;
  const series = textField(message, "of");
  const [version, base, third, ...rest] = readHexList(textField(message, type === PIECE ? "piece" : "want"));
  if (series !== "report" && series !== "message") return INVALID;
  if (version === undefined || base === undefined || third === undefined) return INVALID;
  if (type === REQUEST)
    return { kind: "request", series, request: { version, base, turn: third, indexes: rest } };
  const [[count], data] = [rest, textField(message, "data") ?? ""];
  if (count === undefined || count > MAX_PIECES || third >= Math.max(1, count)) return INVALID;
  if (data.length > TRANSFER_LIMITS.pieceCharacters) return INVALID;
  return { kind: "piece", series, piece: { version, base, index: third, count, data } };
}

/** The text of a message, or of published fields, with one byte for each character so that a piece fits its datagram. Undefined: it has a field that is not text. */
export function textOf({ fields }: Message): ByteString | undefined {
  if (fields.some(({ type }) => type !== "string")) return undefined;
  return byteJson(fields.map(({ name, value }) => [name, value]));
}

/** The reverse of `textOf`. Undefined: the text is something else. */
export function messageIn(text: string): Message | undefined {
  try {
    const pairs = JSON.parse(text) as readonly (readonly [string, string])[];
    const fields = pairs.map(([name, value]) => ({ name, type: "string", value }) as const);
    const isText = fields.every(({ name, value }) => typeof name === "string" && typeof value === "string");
    return isText ? { fields } : undefined;
  } catch {
    return undefined;
  }
}

function hexList(numbers: readonly number[]): string {
  return numbers.map(hex).join(" ");
}

/** Empty if one of the numbers is invalid. */
function readHexList(text = ""): readonly number[] {
  const words = text.split(" ", 3 + TRANSFER_LIMITS.window);
  return words.every((word) => /^[0-9a-f]{1,13}$/.test(word))
    ? words.map((word) => Number.parseInt(word, 16))
    : [];
}
