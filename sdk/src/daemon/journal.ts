// The events in the journal of a node: how to read them, and how to have them delivered.
import { sentenceOf, typed } from "@systole/core/events";
import { type EngineEvent, type Token, token, withoutSecrets, type Delivered } from "@systole/core/ports";
import { clockText, dayText } from "@systole/core/text";

export {
  adviceOf,
  type EventName,
  isOfPlugin,
  isResourceFailure,
  PUBLIC_EVENTS,
  typed,
} from "@systole/core/events";

export interface JournalEntry {
  /** The sequence number on its node. It continues across restarts. */
  readonly seq: number;
  /** Wall time, UTC. */
  readonly time: string;
  /** The node that wrote the entry. */
  readonly node: string;
  readonly level: Exclude<EngineEvent["level"], "debug">;
  readonly name: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

/** The entry as a sentence that begins with its node. Secrets in it are masked. */
export function entrySentence(entry: JournalEntry): string {
  const { name, fields } = typed(entry);
  const atMs = name === "daemon.died" ? Date.parse(fields.lastSignAt ?? "") : Number.NaN;
  const local = Number.isNaN(atMs) ? {} : { lastSignAt: `${dayText(atMs)} ${clockText(atMs)}` };
  return `${entry.node} ${withoutSecrets(sentenceOf({ name, fields: { ...entry.fields, ...local } }, entry.node))}`;
}

/**
 * Unlike a `Notifier`, a receiver hears only once of what all nodes notice. The daemon queues its entries on disk, and repeats those that fail. It is
 * created in the daemon's own process before the node starts, so it can inject only `Machine`, `Clock`, `Processes` and `Configuration`.
 */
export interface Receivers {
  /** Asked again after each change of the configuration. */
  list(): readonly Receiver[];
}

export const Receivers: Token<Receivers> = token<Receivers>("daemon/receivers", 1);

export interface Receiver {
  /** For the log and the status. */
  readonly name: string;
  /** What is configured for it, as JSON. The next daemon recognises the receiver by this. */
  readonly settings: unknown;
  /** What an earlier release has made of the same configuration, if that differs. */
  readonly formerSettings?: unknown;
  wants(entry: JournalEntry): boolean;
  /** Makes one attempt. Never rejects, and ends soon after `signal` aborts. */
  send(entry: JournalEntry, signal: AbortSignal): Promise<Delivered>;
  /** Asked before each attempt. True: a later entry has replaced this one, which is not sent. */
  isSuperseded?(entry: JournalEntry, signal: AbortSignal): Promise<boolean>;
}
