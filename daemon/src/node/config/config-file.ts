// Reads a configuration file and cuts its lines into words with their places. A path that leads to a pipe or to a huge file is refused.
import { isUtf8 } from "node:buffer";
import { basename, join } from "node:path";
import { errorText, errnoOf } from "@systole/core/errors";
import { type Files, NOT_UTF8, utf8Text } from "@systole/core/files";
import { Problems, WHOLE_FILE, type Position, type Problem } from "./problem.js";

type FileText =
  | { readonly ok: true; readonly text: string; readonly mode: number }
  | { readonly ok: false; readonly missing: boolean; readonly reason: string };

/** @limit Configuration: Size of a configuration file. */
const MAX_FILE_BYTES = 10 * 1024 * 1024;
const TOO_LARGE = `it is larger than ${MAX_FILE_BYTES} bytes`;

function failure(reason: string, missing = false): FileText {
  return { ok: false, missing, reason };
}

/** In authkeys, a `#` within a key begins no comment. */
const UP_TO_KEY = /^[ \t]*\d+[ \t]+(?:md5|sha1)[ \t]+[^ \t]+/;

/** As `utf8Text`, but a comment may be Latin-1, because heartbeat reads bytes and its files are often old. */
export function heartbeatText(bytes: Buffer): string {
  return bytes.toString("latin1").replaceAll(/[^\r\n]+/g, (line) => {
    const raw = Buffer.from(line, "latin1");
    const hash = line.indexOf("#", UP_TO_KEY.exec(line)?.[0].length);
    return hash < 0 || isUtf8(raw) ? utf8Text(raw) : utf8Text(raw.subarray(0, hash)) + line.slice(hash);
  });
}

const HEARTBEAT_FILES: readonly string[] = ["ha.cf", "haresources", "authkeys"];

/** Never throws. Permissions are those of the very file that was read. */
export function readConfigFile(
  files: Files,
  path: string,
  decode: (bytes: Buffer) => string = HEARTBEAT_FILES.includes(basename(path)) ? heartbeatText : utf8Text,
): FileText {
  try {
    using cleanup = new DisposableStack();
    const opened = cleanup.adopt(files.blocking.open(path, "inspect"), (one) => one.close());
    const file = opened.info();
    if (!file.isFile()) return failure("it is not a regular file");
    if (file.size > MAX_FILE_BYTES) return failure(TOO_LARGE);
    return { ok: true, text: decode(opened.readAll()), mode: file.mode };
  } catch (error) {
    const code = errnoOf(error) ?? "";
    if (code === "ENOENT") return failure("the file does not exist", true);
    if (code === "EACCES") return failure("this user is not permitted to read it");
    return failure(errorText(error));
  }
}

const FILE_ADVICE = {
  "ha.cf":
    "copy it from the other node and change its `ucast` line, give its directory with --ha-dir, or create a systole.yaml with `systole init`",
  authkeys:
    "copy it from the other node, or write `auth 1` and `1 sha1 A-LONG-RANDOM-KEY`, and run `chmod 600` on it",
  "systole.yaml": "make it readable, or delete it if it is not needed",
  haresources: "copy it from the other node, or write a line such as `NODE 192.0.2.10/24/eth0 nginx`",
} as const;

type FileName = keyof typeof FILE_ADVICE;

/** A file whose text is given instead of read from its path. */
export interface GivenFile {
  /** Where it is from, for problems. */
  readonly path: string;
  readonly text: string;
}

/** Its text is "" when it cannot be read. */
export class ConfigFile {
  readonly path: string;
  readonly text: string;
  readonly file: FileText;
  private readonly found: Problem[] = [];

  /** `given`: the text, instead of that of the file. */
  constructor(files: Files, directory: string, name: FileName, isOptional = false, given?: GivenFile) {
    this.path = given?.path ?? join(directory, name);
    const read: FileText =
      given === undefined ? readConfigFile(files, this.path) : { ok: true, text: given.text, mode: 0 };
    // UTF-16 without a byte order mark passes as UTF-8, with a NUL beside each letter.
    this.file = read.ok && read.text.slice(0, 2).includes("\0") ? failure(NOT_UTF8) : read;
    this.text = this.file.ok ? this.file.text : "";
    if (this.file.ok || (this.file.missing && isOptional)) return;
    const { reason, missing } = this.file;
    const problems = new Problems(this.path);
    const message = `${name} cannot be read: ${reason}`;
    const advice = reason === TOO_LARGE ? "shorten it" : FILE_ADVICE[name];
    if (reason === NOT_UTF8)
      problems.error(WHOLE_FILE, name === "authkeys" ? "authkeys.encoding" : "file.encoding", message);
    else problems.error(WHOLE_FILE, missing ? "file.missing" : "file.unreadable", `${message}; ${advice}`);
    this.add(problems.found);
  }

  get isThere(): boolean {
    return this.file.ok || !this.file.missing;
  }

  add(problems: readonly Problem[]): void {
    this.found.push(...problems);
  }

  /** Runs a check that reports into this file; skipped when there is nothing to check. */
  check<Value>(run: (problems: Problems) => Value): Value | undefined {
    if (!this.file.ok) return undefined;
    const problems = new Problems(this.path);
    const value = run(problems);
    this.add(problems.found);
    return value;
  }

  problems(): Problem[] {
    return this.found.toSorted((one, other) => one.line - other.line || one.column - other.column);
  }
}

/** A word of a line, with its position. */
export interface Word extends Position {
  readonly text: string;
}

/** @limit Configuration: Characters in a line of heartbeat's files. */
export const MAX_LINE_CHARACTERS = 5120;

// eslint-disable-next-line no-control-regex -- control characters are what it looks for
const CONTROL_CHARACTER = /[\u0000-\u0008\u000b-\u001f\u007f]/;

/** Blanks that a parser takes for letters: a no-break space, a narrow one, an ideographic one. */
const FOREIGN_BLANK = /[\u00a0\u2000-\u200b\u202f\u3000]/;

/** Physical lines without their ends (LF, CR LF or CR) and without a byte order mark. */
export function splitLines(text: string): string[] {
  return (text.startsWith("\uFEFF") ? text.slice(1) : text).split(/\r\n|\n|\r/);
}

/** The line up to the first `#`. */
export function withoutComment(line: string): string {
  const hash = line.indexOf("#");
  return hash < 0 ? line : line.slice(0, hash);
}

/** Words between separators; `offset` columns stand before `text` in its line. */
export function splitWords(text: string, line: number, separators: RegExp, offset = 0): Word[] {
  const words: Word[] = [];
  let start = 0;
  for (const part of text.split(separators)) {
    const at = text.indexOf(part, start);
    if (part !== "") words.push({ text: part, line, column: offset + at + 1 });
    start = at + part.length;
  }
  return words;
}

/** False when the line cannot be read; the reason is reported. */
export function isReadable(line: string, lineNumber: number, problems: Problems): boolean {
  if (line.length > MAX_LINE_CHARACTERS) {
    problems.error(
      { line: lineNumber, column: MAX_LINE_CHARACTERS + 1 },
      "file.line-too-long",
      `the line is longer than ${MAX_LINE_CHARACTERS} characters; split it`,
    );
    return false;
  }
  const foreign = FOREIGN_BLANK.exec(line);
  if (foreign !== null) {
    const message =
      "this is a special space character, as found on web pages; type an ordinary space instead";
    problems.error({ line: lineNumber, column: foreign.index + 1 }, "file.control-character", message);
    return false;
  }
  const bad = CONTROL_CHARACTER.exec(line);
  if (bad === null) return true;
  problems.error(
    { line: lineNumber, column: bad.index + 1 },
    "file.control-character",
    "this is a control character; delete it, and check that this is the right file",
  );
  return false;
}

const TRUE = new Set(["true", "on", "yes", "y", "1"]);
const FALSE = new Set(["false", "off", "no", "n", "0"]);

/** A boolean of ha.cf, as heartbeat spells them, case ignored; undefined when it is none. */
export function parseBoolean(text: string): boolean | undefined {
  const word = text.toLowerCase();
  if (TRUE.has(word)) return true;
  return FALSE.has(word) ? false : undefined;
}

/** A plain decimal number within bounds, or undefined. */
export function parseInteger(text: string, least: number, most: number): number | undefined {
  if (!/^\d{1,9}$/.test(text)) return undefined;
  const value = Number(text);
  return value >= least && value <= most ? value : undefined;
}

export { shownLine } from "@systole/core/text";
