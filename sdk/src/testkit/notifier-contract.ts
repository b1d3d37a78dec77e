// The contract of notifiers: `notify` succeeds only if the event was delivered, and events arrive in order.
import { type ClusterEvent, type Notifier, timeLimit } from "@systole/core/ports";
import type { ContractCase } from "./contract.js";
import { expectEqual, expectSettled, expectThat } from "./expectations.js";

/** The fields of an event that arrive unchanged at the receiver. A notifier that writes sentences leaves out the fields that it rewords. */
export type ToldEvent = Pick<ClusterEvent, "name"> & Partial<ClusterEvent>;

export interface NotifierSubject {
  readonly notifier: Notifier;
  /** All events that have arrived at the receiver, in the order of arrival. */
  readonly told: () => Promise<readonly ToldEvent[]>;
  /** From now on, the receiver refuses events. */
  readonly break?: () => Promise<void>;
  /** The receiver works again. */
  readonly mend?: () => Promise<void>;
  /** From now on, the receiver accepts events but never answers. */
  readonly stall?: () => Promise<void>;
}

/** The names of the optional fields that the subject has. */
export function notifierOffers(subject: NotifierSubject): readonly string[] {
  return (["break", "mend", "stall"] as const).filter((part) => subject[part] !== undefined);
}

const live = (): AbortSignal => new AbortController().signal;
const EVENT: ClusterEvent = {
  name: "group.started",
  severity: "info",
  atWallMs: 1_700_000_000_123,
  node: "master",
  fields: { group: "10.0.0.1/24", epoch: 3 },
};

function event(name: string, changes: Partial<ClusterEvent> = {}): ClusterEvent {
  return { ...EVENT, name, ...changes };
}

async function notify({ notifier }: NotifierSubject, ...events: readonly ClusterEvent[]): Promise<void> {
  for (const one of events) await notifier.notify(one, live());
}

/** Whether a call rejects. An aborted one must end soon. With `Infinity`, it may take as long as its case, for example to try again. */
function rejects(call: Promise<void>, what: string, withinMs?: number): Promise<boolean> {
  const outcome = call.then(
    () => false,
    () => true,
  );
  return expectSettled(outcome, what, withinMs);
}

async function expectDelivered({ told }: NotifierSubject, events: readonly ClusterEvent[]): Promise<void> {
  const delivered = await told();
  expectEqual(
    delivered.map(({ name }) => name),
    events.map(({ name }) => name),
    "delivered events",
  );
  for (const [index, one] of delivered.entries())
    for (const key of Object.keys(one) as (keyof ClusterEvent)[])
      expectEqual(one[key], events[index]?.[key], `${key} of ${one.name}`);
}

/** Events with values that are easily damaged in mail, JSON, command lines or headers. */
const SPECIAL_VALUES: readonly ClusterEvent[] = [
  event("agent.failed", { fields: { reason: 'exit 1: "no\nsuch\r\n\r\nfile"; $(reboot) `x` <b> é 💥 \\' } }),
  event("agent.failed", { severity: "critical", fields: { nested: { list: [1, "two", null, true] } } }),
  event("agent.failed", { severity: "warning", fields: {} }),
  event("agent.failed", { fields: { output: "x".repeat(60_000) } }),
];

export const notifierContract: readonly ContractCase<NotifierSubject>[] = [
  {
    id: "tells",
    name: "has delivered the event when notify resolves",
    async run(subject) {
      await notify(subject, EVENT);
      await expectDelivered(subject, [EVENT]);
    },
  },
  {
    id: "in-order",
    name: "delivers events in the order of the calls",
    async run(subject) {
      const events = Array.from({ length: 12 }, (_, index) => event(`group.event-${index}`));
      await notify(subject, ...events);
      await expectDelivered(subject, events);
    },
  },
  {
    id: "awkward-fields",
    name: "delivers quotes, line breaks, nested and long values unchanged",
    async run(subject) {
      await notify(subject, ...SPECIAL_VALUES);
      await expectDelivered(subject, SPECIAL_VALUES);
    },
  },
  {
    id: "leaves-the-event",
    name: "does not change the event",
    async run(subject) {
      const given = structuredClone(EVENT);
      await notify(subject, given);
      expectEqual(given, EVENT, "the event after notify");
    },
  },
  {
    id: "aborted",
    name: "rejects and delivers nothing when the signal has aborted before the call",
    async run(subject) {
      const call = subject.notifier.notify(EVENT, AbortSignal.abort());
      expectThat(await rejects(call, "an aborted notify"), "an aborted notify resolved");
      await expectDelivered(subject, []);
    },
  },
  {
    id: "broken",
    name: "rejects when the receiver refuses the event",
    needs: "break",
    async run(subject) {
      await subject.break?.();
      const call = subject.notifier.notify(EVENT, live());
      expectThat(
        await rejects(call, "notify to a broken receiver", Infinity),
        "notify resolved, but the receiver has refused the event",
      );
    },
  },
  {
    id: "recovers",
    name: "delivers later events after the receiver has refused one",
    needs: ["break", "mend"],
    async run(subject) {
      await subject.break?.();
      await rejects(
        subject.notifier.notify(event("group.lost"), live()),
        "notify to a broken receiver",
        Infinity,
      );
      await subject.mend?.();
      await notify(subject, EVENT);
      const delivered = await subject.told();
      expectEqual(delivered.at(-1)?.name, EVENT.name, "the last delivered event");
    },
  },
  {
    id: "stalled",
    name: "rejects soon after the signal aborts when the receiver does not answer",
    needs: "stall",
    async run(subject) {
      await subject.stall?.();
      const call = subject.notifier.notify(EVENT, timeLimit(30));
      expectThat(await rejects(call, "a notify that is not answered"), "notify resolved without an answer");
    },
  },
];
