// One entry of the journal as a line of JSON, and the limits of the journal.
import { type EngineEvent, parsedJson } from "@systole/core/ports";

/** docs/limits.md says what happens when one is reached. */
export const JOURNAL_LIMITS = {
  /** A file is rotated at this size. */
  fileBytes: 2 * 1024 * 1024,
  /** Files, the current one included. */
  files: 5,
  /** A longer entry is kept without its fields. One names all groups and their resources. */
  entryBytes: 256 * 1024,
  /** What may wait for a slow disk; beyond it entries are dropped and counted. */
  waitingBytes: 1024 * 1024,
  /** Entries of one name in ten seconds. */
  perName: 100,
  /** Entries in memory for clients that follow events. */
  recent: 1000,
  /** How long the end of the daemon waits for the disk. */
  flushMs: 2000,
  /** How often a failure of the disk is logged. */
  failureLogEveryMs: 60_000,
} as const;

export interface JournalEntry {
  /** Order on its node, also over restarts. */
  readonly seq: number;
  /** Wall time, UTC. */
  readonly time: string;
  /** Whose journal it is. */
  readonly node: string;
  readonly level: Exclude<EngineEvent["level"], "debug">;
  readonly name: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

const TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/;

/** The entry as a line, with its end. One that is too long goes without its fields. */
export function lineOf(entry: JournalEntry, maxBytes: number): string {
  const line = `${JSON.stringify(entry)}\n`;
  if (Buffer.byteLength(line) <= maxBytes) return line;
  return `${JSON.stringify({ ...entry, fields: { leftOut: "too long" } })}\n`;
}

/** Without a schema library, for speed: a journal may have a million lines. */
export function isEntry(value: unknown): value is JournalEntry {
  const { seq, time, node, level, name, fields } = (value ?? {}) as Partial<
    Record<keyof JournalEntry, unknown>
  >;
  return (
    Number.isInteger(seq) &&
    Number(seq) > 0 &&
    typeof time === "string" &&
    TIME.test(time) &&
    !Number.isNaN(Date.parse(time)) &&
    typeof node === "string" &&
    (level === "info" || level === "warn" || level === "error") &&
    typeof name === "string" &&
    typeof fields === "object" &&
    fields !== null &&
    !Array.isArray(fields)
  );
}

/** The entry of a line; undefined when the line is torn or invalid. Unknown fields are dropped. */
export function entryOf(line: string): JournalEntry | undefined {
  if (line === "") return undefined;
  const value = parsedJson(line);
  if (!isEntry(value)) return undefined;
  const { seq, time, node, level, name, fields } = value;
  return { seq, time, node, level, name, fields };
}

/** The event of the engine that the entry was made from. */
export function eventOf({ name, level, fields }: JournalEntry): EngineEvent {
  return { name, level, fields };
}

export function wallMsOf({ time }: JournalEntry): number {
  return Date.parse(time);
}
