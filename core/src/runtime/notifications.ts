// Reports the events of the cluster to notifiers: one at a time and in order, from a bounded queue that never delays the cluster.
import type { Clock, ClusterEvent, EngineEvent, Logger, Notifier } from "../ports/index.js";
import { boundedCall, reasonOf, type CallOutcome } from "./plugin-call.js";

export const NOTIFICATION_LIMITS = {
  /** Events that wait for one notifier. When there are more, the oldest of the most frequent name is dropped. */
  queue: 256,
  /** Time limit for one notification, and for its end after it was aborted. */
  deadlineMs: 10_000,
  releaseMs: 1000,
  /** Number of attempts for one event, and the pause after the first one, which doubles each time. */
  attempts: 8,
  againMs: 1000,
  /** How long the end of the node waits for the remaining notifications. */
  farewellMs: 2000,
} as const;

interface NamedNotifier {
  readonly name: string;
  readonly notifier: Notifier;
}

interface NotificationsInit {
  readonly clock: Clock;
  readonly log: Logger;
  /** The name of this node. */
  readonly node: string;
  readonly notifiers: readonly NamedNotifier[];
}

const SEVERITY = { info: "info", warn: "warning", error: "critical" } as const;

export class Notifications {
  private readonly lines: readonly Line[];

  constructor(private readonly init: NotificationsInit) {
    this.lines = init.notifiers.map((named) => new Line(named, init.clock, init.log));
  }

  /** Queues an event, except debug events. Returns at once. */
  tell({ name, level, fields }: EngineEvent): void {
    if (level === "debug") return;
    const { node, clock } = this.init;
    const event = { name, severity: SEVERITY[level], atWallMs: clock.wallMs(), node, fields };
    for (const line of this.lines) line.add(event);
  }

  /** Resolves when all queues are empty. */
  async told(): Promise<void> {
    await Promise.all(this.lines.map((line) => line.told()));
  }

  /** Resolves when all queues are empty, or after `farewellMs`. Accepts no further events. */
  async close(): Promise<void> {
    const { clock } = this.init;
    let cancel = (): void => undefined;
    const patienceEnds = new Promise<void>((resolve) => {
      cancel = clock.wakeAt(clock.nowMs() + NOTIFICATION_LIMITS.farewellMs, resolve);
    });
    await Promise.race([Promise.all(this.lines.map((line) => line.close())), patienceEnds]);
    cancel();
    for (const line of this.lines) {
      line.abandon();
      this.init.log.info("notifier.ended", { notifier: line.name, ...line.counters });
    }
  }
}

/** A thousand events about groups must not displace the one that says why they moved. */
function oldestOfMostFrequent(events: readonly ClusterEvent[]): number {
  const counts = new Map<string, number>();
  for (const { name } of events) counts.set(name, (counts.get(name) ?? 0) + 1);
  const most = Math.max(...counts.values());
  return events.findIndex(({ name }) => counts.get(name) === most);
}

/** A notifier and its queue. */
class Line {
  readonly name: string;
  /** `failed`: every attempt was rejected. `dropped`: never attempted, because the queue was full or the node has ended. */
  readonly counters = { delivered: 0, failed: 0, timedOut: 0, dropped: 0 };
  private readonly waiting: ClusterEvent[] = [];
  private readonly ended = new AbortController();
  private isClosed = false;
  private beginClosing: () => void = () => undefined;
  private readonly closing = new Promise<void>((resolve) => (this.beginClosing = resolve));
  private telling: Promise<void> | undefined;

  constructor(
    private readonly named: NamedNotifier,
    private readonly clock: Clock,
    private readonly log: Logger,
  ) {
    this.name = named.name;
  }

  add(event: ClusterEvent): void {
    if (this.isClosed) return;
    if (this.waiting.length >= NOTIFICATION_LIMITS.queue) {
      this.waiting.splice(oldestOfMostFrequent(this.waiting), 1);
      this.counters.dropped += 1;
      if (this.counters.dropped === 1)
        this.log.warn("notifier.falls-behind", { notifier: this.name, queue: NOTIFICATION_LIMITS.queue });
    }
    this.waiting.push(event);
    this.telling ??= this.tellAll();
  }

  async close(): Promise<void> {
    this.isClosed = true;
    this.beginClosing();
    await this.telling;
  }

  async told(): Promise<void> {
    await this.telling;
  }

  /** Aborts the running notification and drops the others. */
  abandon(): void {
    this.counters.dropped += this.waiting.splice(0).length;
    this.ended.abort(new Error("this node has left"));
  }

  private async tellAll(): Promise<void> {
    for (let event = this.waiting.shift(); event !== undefined; event = this.waiting.shift())
      await this.tellOne(event);
    this.telling = undefined;
  }

  /** Repeats an event until it is accepted or has failed too often. After `close` there is one last attempt. */
  private async tellOne(event: ClusterEvent): Promise<void> {
    for (let attempt = 1; ; attempt += 1) {
      let call: Promise<void> | undefined;
      const outcome = await boundedCall(this.clock, NOTIFICATION_LIMITS, this.ended.signal, (signal) => {
        call = this.named.notifier.notify(event, signal);
        return call;
      });
      const isLast = this.isClosed || attempt >= NOTIFICATION_LIMITS.attempts;
      this.count(event, outcome, isLast);
      // A call that does not react to its signal delays the next one, because there is only one at a time.
      const hangs = "ending" in outcome && outcome.ending.kind === "hung";
      const isToldLate = hangs && (await call?.then(() => true).catch(() => false)) === true;
      if (isToldLate && !isLast) this.counters.timedOut += 1;
      if (outcome.kind === "done" || isToldLate || isLast) return;
      await this.pause(NOTIFICATION_LIMITS.againMs * 2 ** (attempt - 1));
    }
  }

  private async pause(durationMs: number): Promise<void> {
    let cancel = (): void => undefined;
    const over = new Promise<void>((resolve) => {
      cancel = this.clock.wakeAt(this.clock.nowMs() + durationMs, resolve);
    });
    await Promise.race([over, this.closing]);
    cancel();
  }

  private count(event: ClusterEvent, outcome: CallOutcome, isLast: boolean): void {
    const fields = { notifier: this.name, event: event.name, ...(!isLast && { again: true }) };
    switch (outcome.kind) {
      case "done":
        this.counters.delivered += 1;
        return;
      case "failed":
        if (isLast) this.counters.failed += 1;
        return this.log.warn("notifier.failed", { ...fields, reason: reasonOf(outcome.error) });
      case "timeout":
      case "aborted":
        if (isLast) this.counters.timedOut += 1;
        return this.log.warn("notifier.timed-out", { ...fields, hangs: outcome.ending.kind === "hung" });
    }
  }
}
