// Tests what a receiver of alerts can say besides yes and no. notifications.test.ts has the rest of the queue.
import { expect, it } from "vitest";
import { VirtualClock } from "../host/virtual-clock.js";
import { RecordedLog, untilSettled } from "../testing/test-fixtures.js";
import { type Deliverable, type Delivered, DeliveryQueue } from "./delivery-queue.js";

/** A queue whose receiver gives these answers, and then accepts everything. */
function queueWith(...answers: Delivered[]) {
  const clock = new VirtualClock();
  const beganMs = clock.nowMs();
  const attempts: string[] = [];
  const queue = new DeliveryQueue<Deliverable>(
    {
      kind: "alert",
      name: "chat",
      isSuperseded: async ({ name }) => name === "stale",
      async send({ name }) {
        attempts.push(`${name} at ${clock.nowMs() - beganMs}`);
        return answers.shift() ?? { ok: true, answer: "" };
      },
    },
    clock,
    new RecordedLog(),
    () => undefined,
  );
  const pass = (ms: number): Promise<unknown> =>
    untilSettled(clock, new Promise<void>((resolve) => clock.wakeAt(clock.nowMs() + ms, resolve)));
  return { pass, queue, attempts, add: (name: string) => queue.add({ name, atWallMs: clock.wallMs() }) };
}

it("a permanent refusal is not repeated, and shows until an event is accepted", async () => {
  const { pass, queue, attempts, add } = queueWith({ ok: false, answer: "answered 404", isPermanent: true });
  add("first");
  await pass(60_000);
  expect([attempts, queue.refusal]).toEqual([["first at 0"], "answered 404"]);
  add("second");
  await pass(1);
  expect(queue.refusal).toBeUndefined();
});

it("a receiver that asks for a pause gets no event during it", async () => {
  const { pass, attempts, add } = queueWith({ ok: false, answer: "answered 429", retryAfterMs: 30_000 });
  add("first");
  await pass(5000);
  add("second");
  await pass(60_000);
  expect(attempts).toEqual(["first at 0", "first at 30000", "second at 30000"]);
});

it("a superseded event is not sent", async () => {
  const { pass, queue, attempts, add } = queueWith();
  add("stale");
  add("fresh");
  await pass(1);
  expect([attempts, queue.events]).toEqual([["fresh at 0"], []]);
});
