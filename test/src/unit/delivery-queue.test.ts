// Tests that a queue delivers every alert, pauses after failures, and drops alerts that are too old or too many.
import { DELIVERY_LIMITS, DeliveryQueue } from "@systole/core";
import { RecordingLogger, VirtualClock } from "@systole/sdk/testkit";
import { beforeEach, expect, it } from "vitest";

type Queued = { name: string; seq: number; atWallMs: number };

let clock: VirtualClock;
let log: RecordingLogger;
let queue: DeliveryQueue<Queued>;
/** Numbers of the alerts that the receiver was asked to accept. */
let asked: number[];
let accepts: (seq: number) => boolean;

beforeEach(() => {
  clock = new VirtualClock();
  log = new RecordingLogger();
  asked = [];
  accepts = () => true;
  const send = async ({ seq }: Queued) => {
    asked.push(seq);
    return { ok: accepts(seq), answer: "exited with 1" };
  };
  queue = new DeliveryQueue({ kind: "alert", name: "pager", send }, clock, log, () => undefined);
});

const numbers = () => queue.events.map(({ seq }) => seq);

function add(...all: readonly number[]): void {
  for (const seq of all) queue.add({ seq, name: "node.changed", atWallMs: clock.wallMs() });
}

/** Returns the numbers that were sent meanwhile. */
async function pass(ms: number): Promise<readonly number[]> {
  await clock.advanceAsync(ms);
  for (let turn = 0; turn < 3; turn += 1) await new Promise((resolve) => setImmediate(resolve));
  return asked.splice(0);
}

it("sends alerts in order, one at a time", async () => {
  add(1, 2, 3);
  expect(await pass(0)).toEqual([1, 2, 3]);
  expect(numbers()).toEqual([]);
  expect(clock.pending).toBe(0);
});

it("repeats a refused alert after growing pauses, and then sends the others in order", async () => {
  accepts = () => false;
  add(1);
  expect(await pass(0)).toEqual([1]);
  expect(await pass(999)).toEqual([]);
  expect(await pass(1)).toEqual([1]);
  expect(await pass(1999)).toEqual([]);
  expect(await pass(1)).toEqual([1]);
  add(2);
  add(3);
  // A new alert is tried at once; the receiver is not asked for each of many.
  expect(await pass(0)).toEqual([2]);
  accepts = () => true;
  expect(await pass(4000)).toEqual([1, 2, 3]);
  expect(log.of("alert.failed")).toHaveLength(4);
  expect(log.of("alert.failed")[0]?.fields).toEqual({
    receiver: "pager",
    event: "node.changed",
    number: 1,
    attempts: 1,
    reason: "exited with 1",
  });
});

it("an alert that is always refused does not hold up others", async () => {
  accepts = (seq) => seq !== 1;
  add(1, 2, 3);
  expect(await pass(0)).toEqual([1, 2, 3]);
  add(4);
  expect((await pass(0))[0]).toBe(4);
  expect(numbers()).toEqual([1]);
});

it("gives up alerts that are older than a day, and the oldest of too many", async () => {
  accepts = () => false;
  add(1);
  await pass(DELIVERY_LIMITS.ageMs + DELIVERY_LIMITS.longestPauseMs);
  expect(numbers()).toEqual([]);
  add(...Array.from({ length: DELIVERY_LIMITS.waiting + 1 }, (_, index) => index + 2));
  expect(numbers()).toHaveLength(DELIVERY_LIMITS.waiting);
  expect(log.of("alert.dropped").map(({ fields }) => fields["number"])).toEqual([1, 2]);
});

it("sends the waiting alerts before it ends, and keeps refused ones for the next daemon", async () => {
  add(1, 2);
  await queue.close();
  add(3);
  expect(await pass(0)).toEqual([1, 2]);
  expect(numbers()).toEqual([3]);
});

it("an attempt that fails is the last one before the end", async () => {
  accepts = () => false;
  add(1, 2);
  await queue.close();
  expect(await pass(10_000)).toEqual([1]);
  expect(numbers()).toEqual([1, 2]);
  expect(clock.pending).toBe(0);
});
