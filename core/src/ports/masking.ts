// Keeps secrets and terminal escapes out of text that comes from programs, plugins and peers.
import type { ResourceSpec } from "./resource-agent.js";

const HIDDEN = "***";
/** A shorter value, such as that of `use_key: 1`, would mask half of each sentence. */
const SHORTEST_SECRET = 4;

/** A regular expression for the words that mark the name of a secret, even in running text. */
export const SECRET_WORDS =
  "pass(?!e[ds]|ing|ive)|pwd|secret|token|community|cred|authorization|(?:api|access|auth|private)[_-]?key";
const SECRET_NAME = new RegExp(`${SECRET_WORDS}|key(?!words?|space|map|board)`, "i");
// oxlint-disable-next-line no-control-regex -- they are what it finds
const TERMINAL_ESCAPE = /\x1b\[[\d;?]*[ -/]*[@-~]|\x1b\][^\p{Cc}]{0,500}(?:\x07|\x1b\\)|[^\P{Cc}\n\t]/gu;
const URL_PASSWORD = /(:\/\/[^\s/:@]{0,200}:)([^\s/]{1,500})(?=@)/g;
/** A path or a mapping says where a secret is, and is none itself. */
const VALUE = String.raw`"[^"\n]{1,500}"|'[^'\n]{1,500}'|[^\s"'/{][^\s"']{0,499}`;
const NAME = String.raw`(?:${SECRET_WORDS})[\w-]{0,40}`;
const ASSIGNMENT = new RegExp(`(${NAME}=)(${VALUE})`, "gi");
/** Also as YAML and as an option. In a message that would be too much: "wrong password: try again". */
const SETTING = new RegExp(String.raw`(${NAME}(?:=|: {1,20})|--[\w-]{0,40}${NAME} )(${VALUE})`, "gi");

/** Whether a parameter of this name is taken for a secret. */
export function isSecretName(name: string): boolean {
  return SECRET_NAME.test(name);
}

/** Replaces `secrets`, passwords in URLs and values such as that of `passwd=…` by `***`, and removes terminal escapes. */
export function withoutSecrets(text: string, secrets: readonly string[] = []): string {
  const longestFirst = secrets.filter((secret) => secret !== "").toSorted((a, b) => b.length - a.length);
  const hidden = (all: string): string =>
    longestFirst.reduce((rest, secret) => rest.replaceAll(secret, HIDDEN), all);
  // Twice, because a secret may contain a control character, or be interrupted by one.
  return hidden(hidden(text).replace(TERMINAL_ESCAPE, ""))
    .replace(URL_PASSWORD, `$1${HIDDEN}`)
    .replace(ASSIGNMENT, `$1${HIDDEN}`);
}

/** The secrets that a command line, the value of a parameter or a configuration file spells out. */
export function secretsIn(text: string): readonly string[] {
  return [...text.matchAll(URL_PASSWORD), ...text.matchAll(SETTING)]
    .map(([, , value = ""]) => value.replaceAll(/^["']|["',;]$/g, ""))
    .filter(mayBeSecret);
}

/** The secrets of a resource: parameters with secret names, arguments such as `passwd=…`, and those within commands and URLs. */
export function secretsOfResource({ parameters, args }: ResourceSpec): readonly string[] {
  const named = [...Object.entries(parameters), ...args.map((arg) => arg.split(/=(.*)/s))];
  const secrets = named.flatMap(([name = "", value = ""]) =>
    isSecretName(name) && mayBeSecret(value) ? value : [],
  );
  return [...secrets, ...[...Object.values(parameters), args.join(" ")].flatMap(secretsIn)];
}

function mayBeSecret(value: string): boolean {
  return value.length >= SHORTEST_SECRET && !value.startsWith("/");
}
