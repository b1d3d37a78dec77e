// Where secrets are on a machine: in its files, and in the environment.
import { isUtf8 } from "node:buffer";
import { readFile, stat } from "node:fs/promises";
import type { SecretPlaces } from "../secrets.js";

function placesWith(textOf: (bytes: Buffer) => string): SecretPlaces {
  return {
    env: process.env,
    async read(path) {
      const { mode } = await stat(path);
      return { mode, text: textOf(await readFile(path)) };
    },
  };
}

function encodingOf(bytes: Buffer): string {
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return "utf-16le";
  if (bytes[0] === 0xfe && bytes[1] === 0xff) return "utf-16be";
  return isUtf8(bytes) ? "utf-8" : "latin1";
}

/** For passwords, as editors save them: in UTF-8, UTF-16 or Latin-1. A byte order mark and empty lines at the end are no part of the secret. */
export const LOCAL_SECRETS: SecretPlaces = placesWith((bytes) =>
  new TextDecoder(encodingOf(bytes)).decode(bytes).replace(/(?<![\r\n])[\r\n]+$/, "\n"),
);

/** For a key whose file is copied to the other side. It is read as UTF-8 and not tidied, so that every release gets the same key from it. */
export const LOCAL_KEYS: SecretPlaces = placesWith((bytes) => bytes.toString("utf8"));
