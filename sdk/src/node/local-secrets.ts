// Where secrets are on a machine: in its files, and in the environment.
import { type Files, LOCAL_FILES, utf8Text } from "@systole/core/files";
import { readSecret, type SecretPlaces, type SecretSource } from "../secrets.js";
import { isRecord, type StandardSchema } from "@systole/core/ports";
import { schemaOf } from "../schemas.js";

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

/** A password or key. It is not part of this object, so a log of the configuration does not show it. */
export interface Secret {
  /** Reads it again at each call. Throws `SECRET_UNREADABLE`. */
  read(): Promise<string>;
}

/** The schema of a secret, for `fields`. The operator writes `{ file: PATH }`, `{ env: NAME }`, or the secret itself. */
export function secret(): StandardSchema<Secret, SecretSource> {
  return schemaOf((written) => {
    const [only, ...others] = isRecord(written) ? Object.entries(written) : [];
    const [key, place] = others.length === 0 && only !== undefined ? only : [];
    const isPlace = typeof place === "string" && (key === "env" || (key === "file" && place.startsWith("/")));
    if (!isPlace && typeof written !== "string")
      throw new Error("write `{ file: /FULL/PATH }`, `{ env: NAME }`, or the secret itself in quotes");
    return { read: () => readSecret(written as SecretSource, LOCAL_SECRETS) };
  });
}
