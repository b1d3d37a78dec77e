// Where secrets are on a machine: in its files, and in the environment.
import { type Files, LOCAL_FILES, utf8Text } from "@systole/core/files";
import type { SecretPlaces } from "../secrets.js";

/** `LOCAL_SECRETS` and `LOCAL_KEYS` with other files and variables. */
export function secretsOn(
  files: Files,
  env: SecretPlaces["env"],
): Readonly<Record<"passwords" | "keys", SecretPlaces>> {
  const placesWith = (textOf: (bytes: Buffer) => string): SecretPlaces => ({
    env,
    read: async (path) => ({ mode: (await files.info(path)).mode, text: textOf(await files.read(path)) }),
  });
  return {
    passwords: placesWith((bytes) =>
      utf8Text(bytes)
        .replace(/^\uFEFF/, "")
        .replace(/(?<![\r\n])[\r\n]+$/, "\n"),
    ),
    keys: placesWith((bytes) => bytes.toString("utf8")),
  };
}

/** For passwords, whose files must be UTF-8. A byte order mark and empty lines at the end are no part of the secret. */
export const LOCAL_SECRETS: SecretPlaces = secretsOn(LOCAL_FILES, process.env).passwords;

/** For a key whose file is copied to the other side. It is read as UTF-8 and not tidied, so that every release gets the same key from it. */
export const LOCAL_KEYS: SecretPlaces = secretsOn(LOCAL_FILES, process.env).keys;
