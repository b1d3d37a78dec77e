// Reads HAProxy's configuration as lines of words, and finds the files that HAProxy loads with it.
import { existsSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { join, resolve } from "node:path";
import { readRegularFile } from "@systole/sdk/node";

const MAX_FILES = 10_000;
const MAX_FILE_BYTES = 16_777_216;
const VISIBLE = /^[^.]/;
/** Keywords before the path of a file, and those whose path is relative to `ca-base`. */
const BEFORE_FILE = [
  "-f",
  "config",
  "file",
  "lf-file",
  "errorfile",
  "lua-load",
  "lua-load-per-thread",
  "ssl-dh-param-file",
  "tls-ticket-keys",
  "issuers-chain-path",
  "ca-sign-file",
];
const BEFORE_AUTHORITY = ["ca-file", "ca-verify-file", "crl-file"];
/** What HAProxy loads beside a certificate without being told. */
const EXTRAS = [".key", ".ocsp", ".issuer", ".sctl"];
/** Each machine has its own trusted authorities. */
const OF_MACHINE = /^\/etc\/(ssl|pki\/tls)\/certs\/?$/;

export type Lines = readonly (readonly string[])[];

export async function linesOf(files: readonly string[]): Promise<Lines> {
  return (await Promise.all(files.map(textOf))).flatMap((text) => text.split("\n").map(wordsOf));
}

/** `directory`: where a relative path leads if the configuration has no base for it. */
export async function filesNamedIn(configuration: Lines, directory: string): Promise<readonly string[]> {
  const below = (base: string) => (path: string) =>
    resolve(settingOf(configuration, base) ?? directory, path);
  const after = (keywords: readonly string[], lines: Lines): readonly string[] =>
    lines.flatMap((words) => words.filter((_, at) => keywords.includes(words[at - 1] ?? "")));
  const lists = after(["crt-list"], configuration).map(below("crt-base"));
  // An entry of a list has its options in brackets.
  const entries = (await linesOf(lists)).map((words) => words.map((word) => word.replaceAll(/^\[|\]$/g, "")));
  const lines = [...configuration, ...entries];
  const stored = configuration.filter(([first]) => first === "load");
  const certificates = [
    ...after(["crt", "default-crt"], configuration),
    ...after(["ocsp", "issuer", "sctl"], stored),
    ...entries.flatMap((words) => words.slice(0, 1)),
  ].map(below("crt-base"));
  const others = [
    ...after(["key"], stored).map(below("key-base")),
    ...after(BEFORE_AUTHORITY, lines).map(below("ca-base")),
    ...after(BEFORE_FILE, lines).filter((word) => word.startsWith("/")),
    ...lines.flatMap((words) => (words[0] === "errorfile" ? words.slice(2) : [])),
    ...lines.flat().flatMap((word) => /\bmap\w{0,12}\((\/[^,)]{1,4096})/.exec(word)?.[1] ?? []),
  ];
  const paths = [...lists, ...certificates.flatMap(withExtras), ...others];
  return filesAt(
    paths.filter((path) => !OF_MACHINE.test(path)),
    VISIBLE,
  );
}

/** With `ssl-load-extra-del-ext`, an extra replaces `.crt`. */
function withExtras(certificate: string): readonly string[] {
  const stems = [certificate, certificate.replace(/\.crt$/, "")];
  return [certificate, ...stems.flatMap((stem) => EXTRAS.map((extra) => stem + extra))];
}

/** The word after each occurrence of `option`. */
export function valuesOf(words: readonly string[], option: string): readonly string[] {
  return words.filter((_, index) => words[index - 1] === option);
}

/** Splits a line at blanks, without its comment and its quotation marks. */
export function wordsOf(line: string): readonly string[] {
  const [code = ""] = line.split(/(?:^|\s)#/, 1);
  return code.split(/["'\s]+/).filter((word) => word !== "");
}

export function settingOf(lines: Lines, keyword: string): string | undefined {
  return lines.find(([first]) => first === keyword)?.[1];
}

/** A directory stands for its files with a matching name. Paths that do not exist are left out; HAProxy itself reports them. */
export async function filesAt(paths: readonly string[], names: RegExp): Promise<readonly string[]> {
  const lists = [...new Set(paths)]
    .filter((path) => existsSync(path))
    .slice(0, MAX_FILES)
    .map(async (path) => {
      const inside = await readdir(path).catch(() => undefined);
      if (inside === undefined) return [path];
      return inside.flatMap((name) => (names.test(name) ? join(path, name) : [])).toSorted();
    });
  return (await Promise.all(lists)).flat().slice(0, MAX_FILES);
}

/** Empty for a file that is missing, too large, or no regular file. */
export async function textOf(path: string): Promise<string> {
  return (await readRegularFile(path, MAX_FILE_BYTES)) ?? "";
}
