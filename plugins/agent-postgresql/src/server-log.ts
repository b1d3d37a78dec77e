// What the server has written into its log about a failure.
import { join, resolve } from "node:path";
import type { Installation } from "./installation.js";

const END_BYTES = 32 * 1024;
/** A message of the server in a plain log, in csvlog and in jsonlog. The level may be in any language. */
const FORMATS = [
  /(\p{Lu}{2,20}) ?: {2}(.*)/u,
  /,(\p{Lu}+),[\dA-Z]{5},"((?:[^"]|"")*)"/u,
  /"error_severity":"(\w+)".*?"message":"((?:[^"\\]|\\.)*)"/,
];
/** These only follow from another failure, or concern one client. */
const NO_CAUSE =
  /^(?:the database system is|terminating |connection to client|password authentication|no pg_hba)/;

interface Entry {
  /** Empty: another program has printed the line. */
  readonly level: string;
  readonly text: string;
}

/** Why the server has ended. `wasOpen`: it had accepted connections. */
export async function lastComplaint(here: Installation, wasOpen = false): Promise<string> {
  const { path, entries } = await readLog(here);
  const cause = causeAmong(entries, wasOpen);
  return cause === undefined ? `${path} shows no cause` : `${cause} (see ${path})`;
}

/** The last message that matches, after what a program has printed just before. */
export async function lastMessage(here: Installation, pattern: RegExp): Promise<string | undefined> {
  const { entries } = await readLog(here);
  const index = entries.findLastIndex(({ level, text }) => level !== "" && pattern.test(text));
  const printed = entries.slice(Math.max(0, index - 3), Math.max(0, index));
  const own = printed.slice(printed.findLastIndex(({ level }) => level !== "") + 1);
  const words = own.find(({ text }) => /error/i.test(text)) ?? own.at(-1);
  return entries[index] && entries[index].text + (words === undefined ? "" : `: ${words.text}`);
}

export function causeAmong(entries: readonly Entry[], wasOpen = false): string | undefined {
  // A server that refuses its settings may not begin its log, so all before is of an earlier one.
  const refusal = /^postgres: (.+)/.exec(entries.at(-1)?.text ?? "")?.[1];
  if (refusal !== undefined) return refusal;
  // In an open server FATAL ends only one session, unless it comes from the process that replays the log.
  const replayEnded = entries.findLastIndex(({ text }) => /^startup process .* exited/.test(text));
  const ofServer = wasOpen ? entries.slice(0, replayEnded + 1) : entries;
  const index =
    [
      entries.findIndex(({ level }) => level === "PANIC"),
      entries.findIndex(({ level, text }) => level === "LOG" && text.includes(" was terminated by signal")),
      ofServer.findLastIndex(({ level, text }) => level === "FATAL" && !NO_CAUSE.test(text)),
    ].find((one) => one >= 0) ?? -1;
  const [{ level, text } = {}, next] = [entries[index], entries[index + 1]];
  if (text === undefined) return undefined;
  // Such a message only sums up the one before.
  const isSummary = /contains errors$|^could not (?:load \S+$|create any)/.test(text);
  const before = isSummary ? entries.slice(0, index).findLast((one) => one.level === "LOG") : undefined;
  // The detail of a crash is a query, which may contain secrets.
  const detail =
    before ?? (level !== "LOG" && /^(?:DETAIL|HINT)$/.test(next?.level ?? "") ? next : undefined);
  return detail === undefined ? text : `${text}: ${detail.text}`;
}

/** Those since the last start. */
export function entriesOf(log: string): readonly Entry[] {
  const lines = (log.split(/starting PostgreSQL.*/).at(-1) ?? "")
    .split("\n")
    .filter((line) => /^\S/.test(line));
  return lines.map((line) => {
    const [, level = "", text = line] =
      FORMATS.map((format) => format.exec(line)).find((one) => one !== null) ?? [];
    return { level, text };
  });
}

/** A server with a logging collector writes to its own output only at first. */
async function readLog({
  account,
  paths,
}: Installation): Promise<{ readonly path: string; readonly entries: readonly Entry[] }> {
  const collected = /^\w+ (.+)/.exec((await account.textOf(join(paths.data, "current_logfiles"))) ?? "")?.[1];
  const other = resolve(paths.data, collected ?? paths.log);
  const [ofOutput, ofOther] = await Promise.all([paths.log, other].map((path) => account.stat(path)));
  const path = (ofOther?.mtimeMs ?? -1) >= (ofOutput?.mtimeMs ?? 0) ? other : paths.log;
  return { path, entries: entriesOf(await account.endOf(path, END_BYTES)) };
}
