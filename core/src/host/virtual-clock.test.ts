// Tests the clock that a test advances.
import { expect, it } from "vitest";
import { VirtualClock } from "./virtual-clock.js";

it("fires timers at their own time and in order, including timers that are set meanwhile", () => {
  const clock = new VirtualClock();
  const fired: string[] = [];
  const record = (name: string) => () => void fired.push(`${name}@${clock.nowMs()}`);
  clock.wakeAt(20, record("late"));
  clock.wakeAt(10, () => {
    record("early")();
    clock.wakeAt(15, record("nested"));
    clock.wakeAt(5, record("overdue"));
  });
  clock.wakeAt(20, record("later"));
  clock.wakeAt(12, record("never"))();
  clock.wakeAt(30, record("beyond"));
  clock.advance(25);
  expect(fired).toEqual(["early@10", "overdue@10", "nested@15", "late@20", "later@20"]);
  expect([clock.nowMs(), clock.pending, clock.nextAlarmMs]).toEqual([25, 1, 30]);
});

it("lets promises settle between timers", async () => {
  const clock = new VirtualClock();
  const slept: number[] = [];
  const sleep = (ms: number) => new Promise<void>((wake) => void clock.wakeAt(clock.nowMs() + ms, wake));
  const work = async () => {
    for (const ms of [10, 10, 10]) {
      await sleep(ms);
      slept.push(clock.nowMs());
    }
  };
  void work();
  await clock.advanceAsync(25);
  expect(slept).toEqual([10, 20]);
});

it("changes the wall clock without changing monotonic time", () => {
  const clock = new VirtualClock({ nowMs: 5, epochMs: 1000 });
  clock.stepWall(-3_600_000);
  clock.advance(1);
  expect([clock.nowMs(), clock.wallMs()]).toEqual([6, 1006 - 3_600_000]);
});
