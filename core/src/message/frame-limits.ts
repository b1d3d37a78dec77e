// Limits of frames and messages, all reasons for which bytes are refused, and the counters that enforce the limits. A frame beyond a limit is
// refused, never truncated.

/** Largest frame including its signature, as in heartbeat. */
export const MAX_FRAME_BYTES = 256 * 1024;

/** @limit Messages: Size of a message before compression, as in heartbeat. */
export const MAX_UNCOMPRESSED_BYTES = 2 * 1024 * 1024;

/** Number of digits of the longest possible length prefix. */
export const MAX_LENGTH_DIGITS = 7;

/** Maximum number of fields and items of lists in a frame, nested ones included. */
export const MAX_PIECES = 4096;

/** Maximum depth of nested messages. A child of the outermost message has depth 1. The string form has only this many substitutes for newlines. */
export const MAX_DEPTH = 16;

export const MAX_NAME_BYTES = 255;

/** Length of the signature text `<key index> <digest>`. */
export const MAX_SIGNATURE_BYTES = 512;

/** Reasons for which bytes are refused. */
export type DecodeReason =
  /** A binary value is not base64 in its canonical form. */
  | "bad-base64"
  /** The compressed bytes are damaged or incomplete, or are followed by others. */
  | "bad-compression"
  /** The content of a field, list or nested message does not fit its type. */
  | "malformed-field"
  /** A length prefix is not a decimal number, or there is no comma where the length ends. */
  | "malformed-length"
  /** The name of a field is empty, too long, or contains invalid bytes. */
  | "malformed-name"
  /** The compression is not specified, or is neither zlib nor bz2. */
  | "unknown-compression"
  /** The decompressed content of the message exceeds `MAX_UNCOMPRESSED_BYTES`. */
  | "uncompressed-too-large"
  | "no-signature"
  | "not-a-frame"
  | "oversized"
  | "repeated-signature"
  | "too-deep"
  /** There are more fields and items of lists than `MAX_PIECES`. */
  | "too-many-fields"
  /** A frame in string form is followed by bytes other than a single NUL. */
  | "trailing-bytes"
  | "truncated"
  | "unknown-field-type";

/** Counts the fields and items of a frame, so that nesting cannot multiply the work. */
export class PieceBudget {
  #left: number;

  constructor(pieces: number) {
    this.#left = pieces;
  }

  /** Takes one piece. Returns false when there is none left. */
  take(): boolean {
    this.#left -= 1;
    return this.#left >= 0;
  }
}

/** Thrown to stop a decompressor. Never leaves this folder. */
export class Refused extends Error {
  constructor(readonly reason: DecodeReason) {
    super(reason);
  }
}

/** Limits the total size of everything that is decompressed in a message, so that nesting cannot multiply it. */
export class ExpansionBudget {
  #bytesLeft: number;

  constructor(maxBytes: number) {
    this.#bytesLeft = maxBytes;
  }

  /** Reserves this many bytes. Throws `Refused` when there are not enough left. */
  take(bytes: number): void {
    this.#bytesLeft -= bytes;
    if (this.#bytesLeft < 0) throw new Refused("uncompressed-too-large");
  }
}
