// Text files are UTF-8. No other encoding is guessed.

/** Follows the name of a file. */
export const NOT_UTF8: string =
  "it is not UTF-8; save it as UTF-8, or convert it with `iconv -f LATIN1 -t UTF-8` (`-f UTF-16` if Windows has saved it)";

const DECODER = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Keeps a byte order mark. Throws an error with the message `NOT_UTF8`. */
export function utf8Text(bytes: Uint8Array): string {
  try {
    return DECODER.decode(bytes);
  } catch (cause) {
    throw new Error(NOT_UTF8, { cause });
  }
}
