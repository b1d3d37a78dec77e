// One entry of the journal as a line of JSON, and the limits of the journal.
import type { JournalEntry } from "@systole/sdk/daemon";
import { orUndefined } from "../../kit/or-undefined.js";

export const JOURNAL_LIMITS = {
  /** @limit Event log and history: Size of a file of the event log. The next file is begun. */
  fileBytes: 2 * 1024 * 1024,
  /** @limit Event log and history: Files of the event log. The oldest is deleted. */
  files: 5,
  /** @limit Event log and history: Size of an entry, which may list all groups and their resources. It is written without its fields. */
  entryBytes: 256 * 1024,
  /** @limit Event log and history: Entries that wait for a slow disk. Further ones are dropped, and counted in `journal.dropped`. */
  waitingBytes: 1024 * 1024,
  /** @limit Event log and history: Entries of one name in ten seconds. Further ones are counted in `log.suppressed`. */
  perName: 100,
  /** Entries in memory for clients that follow events. */
  recent: 1000,
  /** Time limit for flushing the journal when the daemon ends. */
  flushMs: 2000,
  /** How often a failure of the disk is logged. */
  failureLogEveryMs: 60_000,
} as const;

export type { JournalEntry };

const TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/;

/** The entry as a line with its newline. The fields are omitted if it would be too long. */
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
  const value = orUndefined((): unknown => JSON.parse(line));
  if (!isEntry(value)) return undefined;
  const { seq, time, node, level, name, fields } = value;
  return { seq, time, node, level, name, fields };
}

export function wallMsOf({ time }: JournalEntry): number {
  return Date.parse(time);
}
