// Keeps secrets out of a report. A secret is recognised by the name of its key, by a pattern, or because the configuration has the same text as a secret.
import { isIP } from "node:net";
import { join, resolve } from "node:path";
import { SECRET_WORDS } from "@systole/core";
import type { Files } from "@systole/core/files";
import { isSecretName } from "@systole/core/ports";
import { blockText, type Machine, orUndefined, readYaml, secretNames } from "@systole/daemon/internal/host";

const MASK = "***";
const MAX_FILE_BYTES = 10 * 1024 * 1024;
const MAX_SECRET_BYTES = 65_536;
/** A shorter secret is masked only where it is a word of its own. */
const SHORT_SECRET = 8;

/** Everything below these keys of systole.yaml counts as secret as well. */
const SECRET_SETTINGS = /^(?:webhook|headers)$/i;
const PATTERNS = [
  /(?<=:\/\/)[^\s/]{1,500}(?=@)/g,
  /(?<=\b(?:Bearer|Basic) )[\w+/=.~-]{8,}/g,
  /-----BEGIN [A-Z ]{0,20}PRIVATE KEY-----[^]{0,20000}?-----END [A-Z ]{0,20}PRIVATE KEY-----/g,
];
/** In quotes, or up to a space or the `::` between the arguments of a resource. */
const VALUE = String.raw`\\?"[^"\n]{0,500}"|'[^'\n]{0,500}'|(?:(?!::)[^\s{])(?:(?!::)\S){0,4000}`;

export interface MaskOptions {
  /** Further parts of the names of secret keys. */
  readonly maskKey?: readonly string[] | undefined;
  /** Regular expressions. */
  readonly mask?: readonly string[] | undefined;
}

export class Masks {
  private readonly secretName: RegExp;
  private readonly assignment: RegExp;
  private readonly patterns: readonly RegExp[];
  private readonly secrets = new Set<string>();
  private known: RegExp | undefined;

  /** `names`: of nodes and groups. They stay readable even if they stand among secret parameters. */
  constructor(
    private readonly machine: Machine,
    private readonly haDirectory: string,
    { maskKey = [], mask = [] }: MaskOptions,
    private readonly names: readonly string[] = [],
  ) {
    const keys = [SECRET_WORDS, ...maskKey.map(escaped)].join("|");
    this.secretName = new RegExp(keys, "i");
    const name = String.raw`(?:${keys})[\w-]{0,40}`;
    this.assignment = new RegExp(
      String.raw`(${name}\\?["']? ?(?:=|:(?!:))[ \t]{0,20}|--[\w-]{0,40}${name} )(${VALUE})`,
      "gi",
    );
    this.patterns = [...PATTERNS, ...mask.map((source) => new RegExp(source, "gm"))];
  }

  /** Learns the secrets of the configuration, so call it first. Returns its files without secrets, and without comments, which often hold old ones. */
  configuration(): Record<string, string> {
    const read = (name: string): string | undefined =>
      textOf(this.machine.files, join(this.haDirectory, name), MAX_FILE_BYTES);
    for (const [, key = ""] of (read("authkeys") ?? "").matchAll(/(?:md5|sha1)[ \t](.+)/gi)) this.learn(key);
    const files = ["ha.cf", "haresources", "systole.yaml", "systole.yaml.agreed"].flatMap((name) => {
      const text = read(name);
      if (text === undefined) return [];
      return { name, content: name.startsWith("ha") ? this.heartbeatFile(text) : this.yamlFile(text) };
    });
    const written = (content: unknown): string =>
      typeof content === "string" ? this.text(content) : blockText(this.value(content));
    return Object.fromEntries(files.map(({ name, content }) => [name, written(content)]));
  }

  text(text: string): string {
    this.known ??= patternOf(this.secrets);
    const masked = [this.known, ...this.patterns].reduce(
      (rest, pattern) => rest.replace(pattern, (found) => (found === "" ? "" : MASK)),
      secretNames(this.machine).masked(text),
    );
    return masked.replace(this.assignment, `$1${MASK}`);
  }

  /** Masks a JSON value, which keeps its form. */
  value<Value>(value: Value): Value {
    if (typeof value === "string") return this.text(value) as Value;
    if (Array.isArray(value)) return value.map((one: unknown) => this.value(one)) as Value;
    if (typeof value !== "object" || value === null) return value;
    const entries = Object.entries(value).map(([key, one]: [string, unknown]) => [
      // A resource with its arguments may be a key.
      /^\w*$/.test(key) ? key : this.text(key),
      this.secretName.test(key) && !isPlace(one) ? MASK : this.value(one),
    ]);
    return Object.fromEntries(entries) as Value;
  }

  private heartbeatFile(text: string): string {
    const lines = text
      .replaceAll(/\\\r?\n/g, " ")
      .split(/\r\n|\n|\r/)
      .map((line) => {
        const [directive = "", ...words] = line.trim().split(/\s+/);
        if (/^stonith$/i.test(directive))
          this.learnParameters(textOf(this.machine.files, words[1] ?? "", MAX_SECRET_BYTES) ?? "");
        if (!/^stonith_host$/i.test(directive)) return this.learnAssigned(line.replace(/(?:^|\s)#.*/, ""));
        return [directive, ...words.slice(0, 2), this.learnParameters(words.slice(2).join(" "))].join(" ");
      });
    return lines.join("\n");
  }

  private yamlFile(text: string): unknown {
    const { value } = readYaml(text);
    if (value !== undefined) return this.setting(value, []);
    this.learnAssigned(text);
    for (const [, file = ""] of text.matchAll(/key:[\s{]{1,80}file: ["']?([^\s"'}]+)/g))
      this.learn(this.secretAt({ file }));
    return "# Left out: the file is not valid YAML, so its secrets cannot be found.\n";
  }

  private setting(value: unknown, path: readonly string[]): unknown {
    if (Array.isArray(value)) return value.map((one) => this.setting(one, path));
    if (isPlace(value) && path[0] !== "logging") {
      this.learn(this.secretAt(value));
      return value;
    }
    if (typeof value === "object" && value !== null)
      return Object.fromEntries(
        Object.entries(value).map(([key, one]) => [key, this.setting(one, [...path, key])]),
      );
    if (typeof value !== "string" && typeof value !== "number") return value;
    const [text, key] = [String(value), path.at(-1) ?? ""];
    secretNames(this.machine).learn([text]);
    if (key === "parameters") return this.learnParameters(text);
    if (key === "file" && path.includes("stonith")) this.learnParameters(this.secretAt({ file: text }));
    const isSecret = (one: string): boolean =>
      !this.names.includes(one) &&
      (isSecretName(one) || this.secretName.test(one) || SECRET_SETTINGS.test(one));
    const isOfAlert =
      path[0] === "alerts" && (path.includes("with") || path.includes("headers") || text.includes("://"));
    if (!isOfAlert && !path.some(isSecret))
      return typeof value === "string" ? this.learnAssigned(value) : value;
    this.learn(/file$/i.test(key) ? this.secretAt({ file: text }) : text);
    return MASK;
  }

  private secretAt({ file, env, credential = "" }: Place): string {
    if (env !== undefined) return this.machine.process.env[env] ?? "";
    const path = file ?? join(this.machine.process.env["CREDENTIALS_DIRECTORY"] ?? "", credential);
    return textOf(this.machine.files, resolve(this.haDirectory, path), MAX_SECRET_BYTES) ?? "";
  }

  /** The parameters of a stonith device have no names, so any of them may be the password. */
  private learnParameters(text: string): string {
    for (const word of text.split(/\s+/)) if (isIP(word) === 0) this.learn(word);
    return MASK;
  }

  private learnAssigned(text: string): string {
    for (const [, , value = ""] of text.matchAll(this.assignment))
      this.learn(value.replaceAll(/^["']|["']$/g, ""));
    return text;
  }

  private learn(text: string): void {
    for (const secret of text.split("\n").map((line) => line.trim())) {
      // Masking every `1` or `on` would make the report useless.
      if (secret.length < 3 || this.names.includes(secret)) continue;
      this.secrets.add(secret).add(JSON.stringify(secret).slice(1, -1));
    }
    this.known = undefined;
  }
}

/** Says where a secret is kept. */
type Place = Partial<Record<"file" | "env" | "credential", string>>;

function isPlace(value: unknown): value is Place {
  const entries = typeof value === "object" && value !== null ? Object.entries(value) : [];
  return (
    entries.length === 1 &&
    entries.every(([key, one]) => /^(?:file|env|credential)$/.test(key) && typeof one === "string")
  );
}

function patternOf(secrets: ReadonlySet<string>): RegExp {
  const sources = [...secrets]
    .toSorted((one, other) => other.length - one.length)
    .map((one) =>
      one.length < SHORT_SECRET ? `(?<![A-Za-z0-9])${escaped(one)}(?![A-Za-z0-9])` : escaped(one),
    );
  return new RegExp(sources.join("|") || "^$", "g");
}

function escaped(text: string): string {
  return text.replaceAll(/[$()*+.?[\\\]^{|}]/g, "\\$&");
}

/** Undefined: it is missing, unreadable, too long, or no regular file. */
function textOf(files: Files, path: string, maxBytes: number): string | undefined {
  const stats = orUndefined(() => files.blocking.info(path));
  if (stats?.isFile() !== true || stats.size > maxBytes) return undefined;
  return orUndefined(() => files.blocking.text(path))?.replace(/^\uFEFF/, "");
}
