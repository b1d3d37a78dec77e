import { beforeEach, expect, it } from "vitest";
import type { Store } from "../ports/index.js";
import { StateWriter } from "./saved-state.js";
import { VirtualClock } from "../host/virtual-clock.js";
import { RecordedLog, untilSettled } from "../testing/test-fixtures.js";

let isFull: boolean;
let written: string[];
let clock: VirtualClock;
let log: RecordedLog;
const store: Pick<Store, "write"> = {
  write: (_name, bytes) => {
    if (isFull) return Promise.reject(new Error("ENOSPC"));
    written.push(new TextDecoder().decode(bytes));
    return Promise.resolve();
  },
};
beforeEach(() => {
  isFull = true;
  written = [];
  clock = new VirtualClock();
  log = new RecordedLog();
});
const writer = () => new StateWriter(store as Store, "policy", log, clock);

it("repeats a failed write when the disk has space again", async () => {
  const state = writer();
  state.save(1);
  await expect.poll(() => log.of("state.write-failed").length).toBe(1);
  isFull = false;
  await untilSettled(clock, expect.poll(() => written).toEqual(["1"]));
  expect(written).toEqual(["1"]);
});

it("never overwrites a newer state with an older one, and stops repeating after the end", async () => {
  const state = writer();
  state.save(1);
  await expect.poll(() => log.of("state.write-failed").length).toBe(1);
  isFull = false;
  state.save(2);
  await expect.poll(() => written).toEqual(["2"]);
  expect(clock.pending).toBe(0);
  isFull = true;
  state.save(3);
  await state.settled();
  expect([clock.pending, written]).toEqual([0, ["2"]]);
});
