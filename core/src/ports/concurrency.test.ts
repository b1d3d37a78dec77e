import { setImmediate } from "node:timers/promises";
import { expect, it } from "vitest";
import { Mutex, Semaphore, waitFor } from "./concurrency.js";

const never = new Promise<never>(() => undefined);

it("a mutex runs work in order, also after a failure, and other keys do not wait", async () => {
  const mutex = new Mutex();
  const done: string[] = [];
  const failing = mutex.run(async () => {
    await setImmediate();
    done.push("first");
    throw new Error("failed");
  });
  void mutex.run(async () => done.push("second"));
  void mutex.run(async () => done.push("other"), "other");
  await mutex.idle();
  expect(done).toEqual(["other", "first", "second"]);
  await expect(failing).rejects.toThrow("failed");
});

it("a semaphore limits the concurrency, and keeps the order of the results", async () => {
  let running = 0;
  const counts = await new Semaphore(2).map([0, 1, 2, 3], async (item) => {
    running += 1;
    const seen = running;
    await setImmediate();
    running -= 1;
    return [item, seen];
  });
  expect(counts.map(([item]) => item)).toEqual([0, 1, 2, 3]);
  expect(Math.max(...counts.map(([, seen = 0]) => seen))).toBe(2);
});

it("waitFor ends with the work, the time limit or the signal", async () => {
  expect(await waitFor(Promise.resolve(1), { limitMs: 60_000 })).toBe(1);
  await expect(waitFor(Promise.reject(new Error("failed")), {})).rejects.toThrow("failed");
  expect(await waitFor(never, { limitMs: 1 })).toBeUndefined();
  expect(await waitFor(never, { signal: AbortSignal.abort() })).toBeUndefined();
});
