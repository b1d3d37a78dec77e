// Sends the daemon's log to systemd's journal with fields, by journald's native protocol, so that `journalctl SYSTOLE_GROUP=web` finds the events of
// a group. Used when stderr leads to that journal; what journald does not take goes to stderr as before.
import { fstatSync, realpathSync } from "node:fs";
import { dirname } from "node:path";
import { facilityNumber } from "@systole/sdk/internal/syslog-facility";
import { orUndefined } from "../kit/or-undefined.js";
import { sanitize } from "../kit/terminal.js";
import { entrySentence } from "@systole/sdk/daemon";
import type { JournalEntry } from "../node/journal/journal-entry.js";
import { openDatagramSocket } from "./datagram-socket.js";
import { formatLogRecord, SEVERITY, type LogRecord } from "./log-line.js";

export const JOURNALD_LIMITS = {
  /** A longer value is cut. */
  valueCharacters: 8000,
  /** Fields that do not fit into an entry are left out and counted. */
  entryBytes: 64 * 1024,
  fields: 100,
} as const;

export interface JournaldOptions {
  readonly node: string;
  /** `JOURNAL_STREAM`: device and inode of the stream that systemd has connected to its journal. */
  readonly stream: string | undefined;
  /** Adds the group to an event that names only a resource. */
  readonly named: (entry: JournalEntry) => JournalEntry;
  /** Where journald listens. */
  readonly socket?: string;
  /** Where programs send what is meant for syslog. */
  readonly syslogSocket?: string;
}

export interface Journald {
  /** True: this replaces syslog, because journald receives what is sent there, and would keep each line twice. */
  readonly servesSyslog: boolean;
  /** Returns false when journald did not accept the record. Never blocks. */
  write(record: LogRecord): boolean;
  close(): void;
}

/** Undefined if `descriptor` does not lead to the journal of systemd. `facility`: that of syslog, if it gets the log too. */
export function openJournald(
  options: JournaldOptions,
  descriptor: number,
  facility: string | undefined,
): Journald | undefined {
  const { stream, socket: path = "/run/systemd/journal/socket" } = options;
  if (stream === undefined || stream !== identityOf(descriptor)) return undefined;
  const socket = orUndefined(() => openDatagramSocket(path));
  if (socket === undefined) return undefined;
  const servesSyslog = facility !== undefined && isBeside(options.syslogSocket ?? "/dev/log", path);
  const facilityField = servesSyslog ? { SYSLOG_FACILITY: String(facilityNumber(facility) / 8) } : {};
  return {
    servesSyslog,
    write: (record) => {
      const entry = options.named(entryOf(record, options.node));
      const fields = {
        // Rules of a syslog server may match the text of a line, so the message keeps the format that syslog would get.
        MESSAGE: servesSyslog ? formatLogRecord(record) : sentenceOf(entry),
        PRIORITY: String(SEVERITY.get(record.level) ?? 6),
        SYSLOG_IDENTIFIER: "systole",
        ...facilityField,
        ...fieldsOf(entry),
      };
      return socket.send(datagramOf(fields)) === undefined;
    },
    close: () => socket.close(),
  };
}

/** As in `JOURNAL_STREAM`. */
function identityOf(descriptor: number): string | undefined {
  const file = orUndefined(() => fstatSync(descriptor, { bigint: true }));
  return file && `${file.dev}:${file.ino}`;
}

/** /dev/log is usually a link to a socket of journald, which is in the same directory as the one for fields. */
function isBeside(syslogSocket: string, socket: string): boolean {
  return orUndefined(() => dirname(realpathSync(syslogSocket)) === dirname(realpathSync(socket))) ?? false;
}

/** The longest name of a field; journald ignores fields with longer names. */
const LONGEST_NAME = 64;

function entryOf({ time, msg: name, fields }: LogRecord, node: string): JournalEntry {
  return { seq: 0, time, node, level: "info", name, fields };
}

/** What `systole events` shows, without time and level. */
function sentenceOf(entry: JournalEntry): string {
  const words = entrySentence(entry).slice(entry.node.length + 1);
  return sanitize(`${entry.node} ${words}${words.includes(entry.name) ? "" : ` (${entry.name})`}`);
}

/** `silentMs` becomes SYSTOLE_SILENT_MS. Fields without a value are left out, and so is one that is named `event`. */
function fieldsOf({ name: event, fields }: JournalEntry): Readonly<Record<string, string>> {
  const others = Object.entries(fields).flatMap(([name, value]) => {
    const words = name.replaceAll(/([a-z0-9])([A-Z])/g, "$1_$2").replaceAll(/[^A-Za-z0-9]/g, "_");
    const field = `SYSTOLE_${words}`.slice(0, LONGEST_NAME).toUpperCase();
    if (value === null || value === undefined || field === "SYSTOLE_EVENT") return [];
    return [[field, typeof value === "string" ? value : JSON.stringify(value)]];
  });
  return { SYSTOLE_EVENT: event, ...(Object.fromEntries(others) as Record<string, string>) };
}

/** Each field with the length of its value, so that no value can be read as another field. */
function datagramOf(fields: Readonly<Record<string, string>>): Uint8Array {
  const { entryBytes, fields: most } = JOURNALD_LIMITS;
  const parts: Uint8Array[] = [];
  let bytes = 0;
  let leftOut = 0;
  for (const [name, text] of Object.entries(fields)) {
    const part = fieldBytes(name, cut(text));
    if (parts.length >= most || bytes + part.length > entryBytes) {
      leftOut += 1;
      continue;
    }
    parts.push(part);
    bytes += part.length;
  }
  if (leftOut > 0) parts.push(fieldBytes("SYSTOLE_FIELDS_LEFT_OUT", String(leftOut)));
  return Buffer.concat(parts);
}

function cut(text: string): string {
  const most = JOURNALD_LIMITS.valueCharacters;
  return text.length <= most ? text : `${text.slice(0, most)}… (cut, ${text.length} characters)`;
}

function fieldBytes(name: string, text: string): Uint8Array {
  const value = Buffer.from(text);
  const length = Buffer.alloc(8);
  length.writeBigUInt64LE(BigInt(value.length));
  return Buffer.concat([Buffer.from(`${name}\n`), length, value, Buffer.from("\n")]);
}
