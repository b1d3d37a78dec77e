// A log for events of single addresses, which may come by the thousand. Of each name, the first few within a second are written as they come. One more
// line stands for all others.
import { Clock, inject, Logger, type Startable, type Token, token } from "@systole/sdk";

type Fields = Parameters<Logger["info"]>[1];
type Level = "info" | "warn" | "error";

const WINDOW_MS = 1000;
const LINES_PER_WINDOW = 5;
/** Fields that count something, and are added up. */
const COUNTS = ["connections", "ended", "cut"] as const;

interface Window {
  readonly endMs: number;
  events: number;
  /** The fields of the last event that was held back, with the sums of all. */
  held?: { readonly level: Level; readonly fields: NonNullable<Fields> };
  cancelWrite?: () => void;
}

export class SummaryLog implements Logger, Startable {
  readonly #log: Logger;
  readonly #clock: Clock;
  /** By name of the event. */
  readonly #windows = new Map<string, Window>();

  constructor(@inject(Logger) log: Logger, @inject(Clock) clock: Clock) {
    this.#log = log;
    this.#clock = clock;
  }

  debug(event: string, fields?: Fields): void {
    this.#log.debug(event, fields);
  }

  info(event: string, fields?: Fields): void {
    this.#take("info", event, fields);
  }

  warn(event: string, fields?: Fields): void {
    this.#take("warn", event, fields);
  }

  error(event: string, fields?: Fields): void {
    this.#take("error", event, fields);
  }

  child(...args: Parameters<Logger["child"]>): Logger {
    return this.#log.child(...args);
  }

  async start(): Promise<void> {}

  async stop(): Promise<void> {
    for (const event of this.#windows.keys()) this.#close(event);
  }

  #take(level: Level, event: string, fields: Fields = {}): void {
    const nowMs = this.#clock.nowMs();
    if (nowMs >= (this.#windows.get(event)?.endMs ?? nowMs)) this.#close(event);
    const window = this.#windows.get(event) ?? { endMs: nowMs + WINDOW_MS, events: 0 };
    this.#windows.set(event, window);
    window.events += 1;
    if (window.events <= LINES_PER_WINDOW) return this.#log[level](event, fields);
    const sums = COUNTS.filter((name) => name in fields).map((name) => [
      name,
      Number(fields[name]) + Number(window.held?.fields[name] ?? 0),
    ]);
    window.held = { level, fields: { ...fields, ...Object.fromEntries(sums) } };
    window.cancelWrite ??= this.#clock.wakeAt(window.endMs, () => this.#close(event));
  }

  #close(event: string): void {
    const window = this.#windows.get(event);
    this.#windows.delete(event);
    window?.cancelWrite?.();
    if (window?.held === undefined) return;
    const more = window.events - LINES_PER_WINDOW - 1;
    this.#log[window.held.level](event, { ...window.held.fields, ...(more > 0 && { more }) });
  }
}

export const Log: Token<SummaryLog> = token<SummaryLog>("ipaddr-log", 1);
