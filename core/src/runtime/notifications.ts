// Tells the notifiers of plugins of events. A host that keeps a journal queues the events itself; on others they wait in memory.
import type { Clock, EngineEvent, Logger, Notifier } from "../ports/index.js";
import { type Deliverable, DeliveryQueue, type Recipient } from "./delivery-queue.js";
import { aborted, boundedCall, reasonOf } from "./plugin-call.js";

/** Time limit for one notification, and for its end after it was aborted. */
export const NOTIFICATION_LIMITS = { deadlineMs: 10_000, releaseMs: 1000 } as const;

/** In memory an event is kept only briefly, because a function goes on running until none waits. */
const KEPT_MS = 300_000;

const SEVERITY = { info: "info", warn: "warning", error: "critical" } as const;

export interface QueuedEvent extends Deliverable, Pick<EngineEvent, "fields"> {
  readonly level: keyof typeof SEVERITY;
  readonly node: string;
}

export interface NotifierQueue {
  /** The notifiers have started. */
  open(notifiers: readonly Recipient<QueuedEvent>[]): void;
  /** Absent: the queue learns of events by itself. */
  add?(event: EngineEvent): void;
  /** The notifiers are stopped when this resolves. */
  close(): Promise<void>;
}

export function recipientOf(name: string, notifier: Notifier, clock: Clock): Recipient<QueuedEvent> {
  const send: Recipient<QueuedEvent>["send"] = async (
    { name: event, level, atWallMs, node, fields },
    ended,
  ) => {
    let call: Promise<void> | undefined;
    const outcome = await boundedCall(
      clock,
      NOTIFICATION_LIMITS,
      ended,
      (signal) =>
        (call = notifier.notify({ name: event, severity: SEVERITY[level], atWallMs, node, fields }, signal)),
    );
    if (outcome.kind === "done") return { ok: true, answer: "" };
    if (outcome.kind === "failed") return { ok: false, answer: reasonOf(outcome.error) };
    // A call that does not react to its signal delays the next one, because there is only one at a time.
    const late = await Promise.race([
      call?.then(
        () => "done",
        () => "failed",
      ),
      aborted(ended),
    ]);
    return { ok: outcome.ending.kind === "hung" && late === "done", answer: "it did not answer in time" };
  };
  return { kind: "notifier", name, send };
}

export class QueueInMemory implements NotifierQueue {
  private queues: readonly DeliveryQueue<QueuedEvent>[] = [];
  private waitsForEmpty: (() => void)[] = [];

  constructor(
    private readonly node: string,
    private readonly clock: Clock,
    private readonly log: Logger,
  ) {}

  open(notifiers: readonly Recipient<QueuedEvent>[]): void {
    this.queues = notifiers.map(
      (one) => new DeliveryQueue(one, this.clock, this.log, () => this.wakeIfEmpty(), KEPT_MS),
    );
  }

  add({ name, level, fields }: EngineEvent): void {
    if (level === "debug") return;
    for (const queue of this.queues)
      queue.add({ name, level, fields, atWallMs: this.clock.wallMs(), node: this.node });
  }

  /** Resolves when no event waits. */
  emptied(): Promise<void> {
    return new Promise((resolve) => {
      this.waitsForEmpty.push(resolve);
      this.wakeIfEmpty();
    });
  }

  async close(): Promise<void> {
    await Promise.all(this.queues.map((queue) => queue.close()));
    this.open([]);
    this.wakeIfEmpty();
  }

  private wakeIfEmpty(): void {
    if (this.queues.every(({ events }) => events.length === 0))
      for (const resolve of this.waitsForEmpty.splice(0)) resolve();
  }
}
