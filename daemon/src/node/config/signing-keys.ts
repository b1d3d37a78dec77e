// Reads the keys that sign messages, from authkeys or from the places that `authentication` in systole.yaml names. Problems never quote authkeys,
// because any word of a mistyped line may be a key.
import { isAbsolute, join } from "node:path";
import { advised } from "@systole/core/command-lines";
import { type Files, NOT_UTF8 } from "@systole/core/files";
import { SystoleError } from "@systole/core/ports";
import {
  isReadable,
  heartbeatText,
  readConfigFile,
  splitLines,
  splitWords,
  type ConfigFile,
  type Word,
} from "./config-file.js";
import { errorsAmong, Problems, sentenceOf, WHOLE_FILE, type Parsed, type Position } from "./problem.js";
import type { AuthenticationYaml, SecretYaml } from "./systole-yaml/cluster-schema.js";
import type { SystoleSettings } from "./systole-yaml/parse-systole-yaml.js";

type AuthMethod = "crc" | "md5" | "sha1";

interface AuthKey {
  readonly index: number;
  readonly method: AuthMethod;
  /** Missing for crc. */
  readonly key?: string;
}

export interface AuthKeys {
  /** Index of the key that signs; undefined after an error. */
  readonly sign: number | undefined;
  readonly keys: readonly AuthKey[];
}

export const NO_KEYS: AuthKeys = { sign: undefined, keys: [] };

const MAX_INDEX = 15;

function parseIndex(word: Word | undefined): number | undefined {
  if (word === undefined || !/^\d{1,2}$/.test(word.text)) return undefined;
  const index = Number(word.text);
  return index <= MAX_INDEX ? index : undefined;
}

function isMethod(text: string): text is AuthMethod {
  return text === "crc" || text === "md5" || text === "sha1";
}

interface AuthDraft {
  sign: (Word & { index: number }) | undefined;
  keys: (AuthKey & { line: number })[];
}

function readAuth(words: readonly Word[], draft: AuthDraft, problems: Problems): void {
  const [auth, number] = words;
  if (auth === undefined) return;
  const index = parseIndex(number);
  if (auth.text !== "auth" || index === undefined) {
    problems.error(
      auth,
      "authkeys.auth-invalid",
      "write `auth N`, with the number (0 to 15) of the key that signs",
    );
  } else if (draft.sign !== undefined) {
    const message = `\`auth\` is already in line ${draft.sign.line}; delete one of the two`;
    problems.error(auth, "authkeys.auth-repeated", message);
  } else {
    draft.sign = { ...auth, index };
  }
}

function readKey(words: readonly Word[], draft: AuthDraft, problems: Problems): void {
  const [number, methodWord, keyWord, surplus] = words;
  if (number === undefined) return;
  const index = parseIndex(number);
  const method = methodWord?.text ?? "";
  if (index === undefined) {
    const message =
      "a line must begin with `auth`, or with the number of a key from 0 to 15; write e.g. `1 sha1 KEY`";
    problems.error(number, "authkeys.index-invalid", message);
  } else if (methodWord === undefined || !isMethod(method)) {
    const message = `the method of key ${index} is missing or unknown; write crc, md5 or sha1 after the number`;
    problems.error(methodWord ?? number, "authkeys.method-invalid", message);
  } else if (method === "crc" && keyWord !== undefined) {
    const message = `crc has no key; write only \`${index} crc\`, or use sha1, which is better`;
    problems.error(keyWord, "authkeys.crc-with-key", message);
  } else if (method !== "crc" && keyWord === undefined) {
    const message = `key ${index} is missing; write \`${index} ${method} KEY\``;
    problems.error(methodWord, "authkeys.key-missing", message);
  } else {
    addKey(
      { index, method, line: number.line, ...(keyWord && { key: keyWord.text }) },
      number,
      draft,
      problems,
    );
    if (method === "crc") {
      const message =
        "crc stops no attacker, because everybody on the network can forge it; write sha1 and a key";
      problems.warning(methodWord, "authkeys.crc", message);
    }
    if (surplus !== undefined && !surplus.text.startsWith("#")) {
      const message = `only the first word of key ${index} counts, as in heartbeat; delete the text after it`;
      problems.warning(surplus, "authkeys.surplus", message);
    }
  }
}

function addKey(key: AuthKey & { line: number }, at: Word, draft: AuthDraft, problems: Problems): void {
  const earlier = draft.keys.find((other) => other.index === key.index);
  if (earlier === undefined) draft.keys.push(key);
  else {
    const message = `key ${key.index} is already in line ${earlier.line}; change the number of one of the two`;
    problems.error(at, "authkeys.index-repeated", message);
  }
}

function checkSigner(draft: AuthDraft, problems: Problems): void {
  const { sign } = draft;
  if (sign === undefined) {
    if (!problems.found.some((problem) => problem.code === "authkeys.auth-invalid")) {
      const message = "the file does not say which key signs; write `auth N` as its first line";
      problems.error(WHOLE_FILE, "authkeys.auth-missing", message);
    }
    return;
  }
  const signer = draft.keys.find((key) => key.index === sign.index);
  if (signer === undefined) {
    const message = `key ${sign.index}, which is to sign, is not in the file; add its line, or write the number of another key`;
    problems.error(sign, "authkeys.signer-missing", message);
  } else if (signer.line < sign.line) {
    const message = "heartbeat only accepts this line above the key that it names; move it to the top";
    problems.warning(sign, "authkeys.auth-below-key", message);
  }
}

/** Never throws. */
export function parseAuthKeys(text: string, file: string): Parsed<AuthKeys> {
  const problems = new Problems(file);
  const draft: AuthDraft = { sign: undefined, keys: [] };
  for (const [index, line] of splitLines(text).entries()) {
    if (/^[ \t]*(#|$)/.test(line) || !isReadable(line, index + 1, problems)) continue;
    const words = splitWords(line, index + 1, /[ \t]+/);
    if (words[0]?.text.startsWith("a")) readAuth(words, draft, problems);
    else readKey(words, draft, problems);
  }
  checkSigner(draft, problems);
  const keys = draft.keys.map(({ line: _line, ...key }) => key);
  const signer = keys.find((key) => key.index === draft.sign?.index);
  return { value: { sign: signer?.index, keys }, problems: problems.found };
}

/** Checks the mode bits of the key file: any user who can read the key can control the cluster. */
export function checkAuthKeysMode(mode: number, file: string): Parsed<undefined> {
  const problems = new Problems(file);
  const octal = (mode & 0o777).toString(8).padStart(4, "0");
  if ((mode & 0o044) !== 0) {
    const message = `other users can read the keys (mode ${octal}); run ${advised`chmod 600 ${file}`}`;
    problems.error(WHOLE_FILE, "authkeys.readable-by-others", message);
  } else if ((mode & 0o022) !== 0) {
    const message = `other users can replace the keys (mode ${octal}); run ${advised`chmod 600 ${file}`}`;
    problems.warning(WHOLE_FILE, "authkeys.writable-by-others", message);
  }
  return { value: undefined, problems: problems.found };
}

/** Reads authkeys as a part of the configuration. Reports all problems to the file. */
export function keysInAuthkeys(file: ConfigFile): AuthKeys {
  if (file.file.ok) file.add(checkAuthKeysMode(file.file.mode, file.path).problems);
  const { value, problems } = parseAuthKeys(file.text, file.path);
  if (file.file.ok) file.add(problems);
  return value;
}

export interface UsableKeys {
  /** Index of the key that signs. */
  readonly sign: number;
  readonly keys: readonly AuthKey[];
}

/**
 * Reads only authkeys: for keys that change while the daemon runs, and for tools that inspect packets. `daemon` refuses a file that other users can
 * read; `tool` accepts it, because it may be a copy. Throws `AUTHKEYS_INVALID` or `AUTHKEYS_PERMISSIONS` with the position.
 */
export function readAuthKeys(files: Files, path: string, reader: "daemon" | "tool"): UsableKeys {
  const file = readConfigFile(files, path, heartbeatText);
  if (!file.ok) throw invalid(`${path} cannot be read: ${file.reason}`);
  if (reader === "daemon") {
    const [problem] = errorsAmong(checkAuthKeysMode(file.mode, path).problems);
    if (problem !== undefined) throw new SystoleError("AUTHKEYS_PERMISSIONS", sentenceOf(problem));
  }
  const { value, problems } = parseAuthKeys(file.text, path);
  const [problem] = errorsAmong(problems);
  if (problem !== undefined) throw invalid(sentenceOf(problem));
  if (value.sign === undefined) throw invalid(`${path}: the file does not say which key signs`);
  return { sign: value.sign, keys: value.keys };
}

function invalid(message: string): SystoleError {
  return new SystoleError("AUTHKEYS_INVALID", message);
}

interface KeyPlaces {
  /** Base of relative paths. */
  readonly directory: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Directory with the systemd credentials of this service. Undefined: it has none. */
  readonly credentialsDirectory: string | undefined;
}

/** Reads the keys that `authentication` in systole.yaml names. */
export function keysOf(
  files: Files,
  { settings, place }: SystoleSettings,
  places: KeyPlaces,
  problems: Problems,
): AuthKeys {
  const { authentication } = settings;
  if (authentication === undefined)
    return missing(
      settings.security?.mode === "enforce" || settings.authenticator !== undefined,
      place,
      problems,
    );
  const read: AuthKey[] = [];
  for (const { id, method, key, path } of entries(authentication)) {
    const at = place("authentication", ...path);
    if (method === "crc") reportCrc(at, problems);
    const text = key === undefined ? undefined : secretOf(files, key, places, at, problems);
    if (key === undefined || text !== undefined)
      read.push({ index: id, method, ...(text !== undefined && { key: text }) });
  }
  const sign = authentication.sign ?? entries(authentication)[0]?.id;
  return { sign: read.some(({ index }) => index === sign) ? sign : undefined, keys: read };
}

function missing(hasOtherKeys: boolean, place: SystoleSettings["place"], problems: Problems): AuthKeys {
  const message =
    "the cluster has no key for its messages; write `authentication: { method: sha1, key: { file: cluster.key } }`, or `security: { mode: enforce }` with the keys of the nodes";
  if (!hasOtherKeys) problems.error(place("authentication"), "yaml.missing-key", message);
  return NO_KEYS;
}

function reportCrc(at: Position, problems: Problems): void {
  const message =
    "crc stops no attacker, because everybody on the network can forge it; write sha1 and a key";
  problems.warning(at, "authkeys.crc", message);
}

type Entry = NonNullable<AuthenticationYaml["keys"]>[number] & { readonly path: readonly PropertyKey[] };

function entries({ method, key, keys = [] }: AuthenticationYaml): readonly Entry[] {
  if (method !== undefined) return [{ id: 1, method, key, path: key === undefined ? ["method"] : ["key"] }];
  return keys.map((entry, position) => ({
    ...entry,
    path: ["keys", position, entry.key === undefined ? "method" : "key"],
  }));
}

function secretOf(
  files: Files,
  source: SecretYaml,
  places: KeyPlaces,
  at: Position,
  problems: Problems,
): string | undefined {
  const text =
    "env" in source
      ? ofEnvironment(source.env, places, at, problems)
      : ofFile(files, source, places, at, problems);
  if (text === undefined) return undefined;
  // The same limits as in authkeys, because other nodes may read the key from there.
  const key = text.replace(/\r?\n$/, "");
  if (/^[^\s\p{Cc}]+$/u.test(key)) return key;
  const message =
    "the key is empty, or has spaces or several lines; write one word, e.g. from `openssl rand -hex 32`";
  problems.error(at, "authkeys.key-missing", message);
  return undefined;
}

function ofEnvironment(
  name: string,
  { environment }: KeyPlaces,
  at: Position,
  problems: Problems,
): string | undefined {
  const value = environment[name];
  const message = `the environment variable ${name} is not set; set it for the daemon, e.g. by \`EnvironmentFile=\` of systemd, or write \`{ file: … }\``;
  if (value === undefined) problems.error(at, "authkeys.key-missing", message);
  return value;
}

function ofFile(
  files: Files,
  source: Exclude<SecretYaml, { readonly env: string }>,
  { directory, credentialsDirectory }: KeyPlaces,
  at: Position,
  problems: Problems,
): string | undefined {
  if ("credential" in source && credentialsDirectory === undefined) {
    const message = `this process has no credentials of systemd; write \`LoadCredential=${source.credential}:/path\` into the unit, or \`{ file: … }\``;
    problems.error(at, "authkeys.key-missing", message);
    return undefined;
  }
  const path =
    "credential" in source
      ? join(credentialsDirectory ?? "", source.credential)
      : isAbsolute(source.file)
        ? source.file
        : join(directory, source.file);
  const file = readConfigFile(files, path);
  if (!file.ok && file.reason === NOT_UTF8) {
    problems.error(at, "authkeys.encoding", `${path} cannot be read: ${NOT_UTF8}`);
    return undefined;
  }
  if (!file.ok) {
    const message = `${path} cannot be read (${file.reason}); copy it from the other node, or create it with \`openssl rand -hex 32\``;
    problems.error(at, "authkeys.key-missing", message);
    return undefined;
  }
  // systemd protects its credentials itself.
  if ("file" in source)
    for (const { severity, code, message } of checkAuthKeysMode(file.mode, path).problems)
      problems[severity](at, code, message);
  return file.text;
}
