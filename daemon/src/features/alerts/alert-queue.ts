// The alerts that wait for one receiver: sent one at a time, the oldest first, and again after growing pauses until the receiver has accepted them.
import type { Clock, LogFields, Logger } from "@systole/core/ports";
import { wallMsOf, type JournalEntry } from "../../node/journal/journal-entry.js";
import type { AlertAnswer } from "./send-alert.js";

/** docs/limits.md says what happens when one is reached. */
export const ALERT_LIMITS = {
  /** Alerts that wait for one receiver. */
  waiting: 256,
  /** An older alert is no longer sent. */
  ageMs: 24 * 3_600_000,
  /** Pause after the first failed attempt, which doubles each time, and the longest one. */
  firstPauseMs: 1000,
  longestPauseMs: 3_600_000,
  /** Receivers to which this node sends at the same time. */
  atOnce: 4,
  /** How long the end of the daemon waits for alerts. The next daemon sends the others. */
  farewellMs: 2000,
} as const;

interface Waiting {
  readonly entry: JournalEntry;
  attempts: number;
}

interface AlertQueueInit {
  readonly clock: Clock;
  readonly log: Logger;
  /** Its name in the log. */
  readonly receiver: string;
  /** Makes one attempt. Never rejects. */
  readonly send: (entry: JournalEntry, signal: AbortSignal) => Promise<AlertAnswer>;
  /** Called after an alert was sent or dropped. */
  readonly changed: () => void;
}

export class AlertQueue {
  private waiting: readonly Waiting[] = [];
  private sending: Promise<void> | undefined;
  private cancelPause: (() => void) | undefined;
  private isClosed = false;
  private readonly ended = new AbortController();

  constructor(private readonly init: AlertQueueInit) {}

  /** The numbers of the alerts that wait. */
  get numbers(): readonly number[] {
    return this.waiting.map(({ entry }) => entry.seq);
  }

  /** Returns at once. */
  add(entry: JournalEntry): void {
    if (this.isClosed) return;
    this.waiting = [...this.waiting, { entry, attempts: 0 }];
    const [oldest] = this.waiting;
    if (oldest !== undefined && this.waiting.length > ALERT_LIMITS.waiting)
      this.drop(oldest, `more than ${ALERT_LIMITS.waiting} alerts wait`);
    // While others wait for a pause to end, the receiver has failed already.
    this.begin(this.cancelPause === undefined ? 0 : 1);
  }

  /** Accepts nothing more. Resolves when everything was sent, or an attempt has failed: then the rest waits for the next daemon. */
  async close(): Promise<void> {
    this.isClosed = true;
    this.cancelPause?.();
    await this.sending;
  }

  /** Ends the present attempt, and begins no other. */
  abandon(): void {
    this.ended.abort(new Error("the daemon stops"));
  }

  private begin(failures: number): void {
    this.sending ??= this.sendDue(failures);
  }

  /**
   * Begins with the oldest alert, goes on after a failure with those that were tried least, and ends at the second failure. So a receiver that is away
   * is not asked for each alert, and one alert that is always refused does not hold up the others.
   */
  private async sendDue(failed: number): Promise<void> {
    await new Promise((resolve) => setImmediate(resolve));
    const tried = new Set<Waiting>();
    let failures = failed;
    for (let next = this.due(tried, failures); next !== undefined; next = this.due(tried, failures)) {
      tried.add(next);
      if (!(await this.sendOne(next))) failures += 1;
    }
    this.sending = undefined;
    this.pause();
  }

  private due(tried: ReadonlySet<Waiting>, failures: number): Waiting | undefined {
    if (this.ended.signal.aborted || failures > (this.isClosed ? 0 : 1)) return undefined;
    const left = this.waiting.filter((one) => !tried.has(one));
    return failures === 0 ? left[0] : left.toSorted((one, other) => one.attempts - other.attempts)[0];
  }

  /** Resolves to whether the receiver works, as far as this alert tells. */
  private async sendOne(one: Waiting): Promise<boolean> {
    const { clock, log, send } = this.init;
    if (clock.wallMs() - wallMsOf(one.entry) > ALERT_LIMITS.ageMs) {
      this.drop(one, "it is older than a day");
      return true;
    }
    one.attempts += 1;
    const { ok, answer } = await send(one.entry, this.ended.signal);
    const fields = { ...this.fieldsOf(one), attempts: one.attempts };
    if (ok) {
      this.remove(one);
      if (one.attempts > 1) log.info("alert.sent-late", fields);
    } else if (!this.ended.signal.aborted) log.warn("alert.failed", { ...fields, reason: answer });
    return ok;
  }

  private pause(): void {
    const [oldest] = this.waiting;
    if (oldest === undefined || this.isClosed || this.cancelPause !== undefined) return;
    const { clock } = this.init;
    const { firstPauseMs, longestPauseMs } = ALERT_LIMITS;
    const pauseMs = Math.min(firstPauseMs * 2 ** Math.max(0, oldest.attempts - 1), longestPauseMs);
    this.cancelPause = clock.wakeAt(clock.nowMs() + pauseMs, () => {
      this.cancelPause = undefined;
      this.begin(0);
    });
  }

  private drop(one: Waiting, reason: string): void {
    this.init.log.warn("alert.dropped", { ...this.fieldsOf(one), reason });
    this.remove(one);
  }

  private fieldsOf({ entry }: Waiting): LogFields {
    return { receiver: this.init.receiver, event: entry.name, number: entry.seq };
  }

  private remove(one: Waiting): void {
    this.waiting = this.waiting.filter((other) => other !== one);
    this.init.changed();
  }
}
