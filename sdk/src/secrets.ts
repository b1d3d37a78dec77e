// Reads passwords and keys of plugins from files and environment variables, and hides them in output.
import {
  advised,
  SystoleError,
  type Processes,
  errorText,
  isSecretName,
  withoutSecrets,
} from "@systole/core/ports";

/** The secret itself, a file that contains it, or a variable in the daemon's environment. */
export type SecretSource = string | { readonly file: string } | { readonly env: string };

/** Access to environment and files. The SDK has none, because it also runs in functions: a plugin on Node.js passes `process.env` and `node:fs`. */
export interface SecretPlaces {
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Returns the text of a file and its permission bits. Rejects when the file cannot be read. */
  read(path: string): Promise<{ readonly text: string; readonly mode: number }>;
}

export interface ReadParameters {
  /** All values, by the name of their parameter. */
  readonly values: Readonly<Record<string, string>>;
  /** The values that must not appear in logs or messages. */
  readonly secrets: readonly string[];
}

/** Permission bit of a file that every user can read. */
const READABLE_BY_ALL = 0o004;
const MAX_SECRET_CHARACTERS = 65_536;
/** A parameter with such a name is secret even if the configuration contains its value. */

/**
 * Returns the secret, without the newline at the end of a file. Throws `SECRET_UNREADABLE` when the variable is not set, or when the file cannot be
 * read or is readable by every user. The message names the file or variable, never the value.
 */
export async function readSecret(source: SecretSource, places: SecretPlaces): Promise<string> {
  if (typeof source === "string") return source;
  const location = "env" in source ? `the variable ${source.env}` : source.file;
  const value = "env" in source ? places.env[source.env] : await textOf(source.file, places);
  if (value === undefined) throw unreadable(`${location} is not set in the environment of the daemon`);
  if (value.length > MAX_SECRET_CHARACTERS)
    throw unreadable(`${location} holds more than ${MAX_SECRET_CHARACTERS} characters`);
  return value;
}

/** Reads all parameters. Throws `SECRET_UNREADABLE` as `readSecret` does, with the name of the parameter in the message. */
export async function readParameters(
  parameters: Readonly<Record<string, SecretSource>>,
  places: SecretPlaces,
): Promise<ReadParameters> {
  const values: Record<string, string> = {};
  const secrets: string[] = [];
  for (const [name, source] of Object.entries(parameters)) {
    const value = await readSecret(source, places).catch((cause: unknown) => {
      throw unreadable(`parameter ${name}: ${errorText(cause)}`);
    });
    values[name] = value;
    if (typeof source !== "string" || isSecretName(name)) secrets.push(value);
  }
  return { values, secrets };
}

/** Returns a `Processes` that runs the same programs and replaces `secrets` in their output by `***`. */
export function hidingSecrets(processes: Processes, secrets: readonly string[]): Processes {
  return {
    async run(request, signal) {
      const result = await processes.run(request, signal);
      return {
        ...result,
        stdout: withoutSecrets(result.stdout, secrets),
        stderr: withoutSecrets(result.stderr, secrets),
      };
    },
  };
}

async function textOf(path: string, places: SecretPlaces): Promise<string> {
  const { text, mode } = await places.read(path).catch((cause: unknown) => {
    throw unreadable(`${path} cannot be read: ${errorText(cause)}`);
  });
  if ((mode & READABLE_BY_ALL) !== 0)
    throw unreadable(`every user of this machine can read ${path}; run ${advised`chmod 0600 ${path}`}`);
  return text.replace(/\r?\n$/, "");
}

function unreadable(message: string): SystoleError {
  return new SystoleError("SECRET_UNREADABLE", message);
}
