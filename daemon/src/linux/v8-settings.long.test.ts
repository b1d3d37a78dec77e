import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, it } from "vitest";

const BUILT = new URL("../../dist/linux/v8-settings.js", import.meta.url).href;

/** Makes garbage without a pause. The program ends each interval itself, so that the speed of the machine does not matter. */
const programWith = (afterStart: string): string => `
  import v8 from "node:v8";
  import { adaptV8ToLoad, noteEvent, noteResources, prepareV8, resetV8 } from "${BUILT}";
  let endInterval;
  globalThis.setInterval = (callback) => ((endInterval = callback), { unref() {} });
  const kept = [];
  function heapAfterWork(objects = 1e6) {
    for (let index = 0; index < objects; index += 1) kept[index % 1e5] = { index };
    endInterval();
    return v8.getHeapSpaceStatistics().find(({ space_name }) => space_name === "new_space").space_size;
  }
  prepareV8();
  adaptV8ToLoad(1);
  await new Promise(setImmediate);
  const tag = v8.cachedDataVersionTag();
  const heaps = [heapAfterWork()];
  ${afterStart};
  heaps.push(heapAfterWork(), heapAfterWork());
  resetV8();
  console.log(JSON.stringify({ heaps, acceptsSavedCode: tag === v8.cachedDataVersionTag() }));
`;

async function heapsWith(afterStart: string): Promise<readonly number[]> {
  const args = ["--input-type=module", "-e", programWith(afterStart)];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args);
  const { heaps, acceptsSavedCode } = JSON.parse(stdout);
  expect(stderr).toBe("");
  expect(acceptsSavedCode).toBe(true);
  return heaps;
}

it("lets the heap grow only when the daemon is busy after its start, and ends with the flags of the start", async () => {
  const heaps = await heapsWith(`noteEvent("group.claimed")`);
  expect(heaps[1]).toBe(heaps[0]);
  expect(heaps[2]).toBeGreaterThan(heaps[1] ?? 0);
});

it("keeps the heap of a daemon with few resources small, however long it is busy", async () => {
  const heaps = await heapsWith(
    "for (let round = 0; round < 200; round += 1) heaps.push(heapAfterWork(1e5))",
  );
  expect(Math.max(...heaps)).toBeLessThanOrEqual(2 * 8 * 2 ** 20);
});

it("keeps the heap of a daemon with many resources small at rest, and lets it grow before a takeover", async () => {
  const atRest =
    "noteResources(1000); performance.eventLoopUtilization = () => ({ utilization: 0.2 }); endInterval()";
  // In a run that takes some seconds, V8 also shrinks the heap.
  const heaps = await heapsWith(atRest);
  expect(Math.max(...heaps)).toBe(heaps[0]);
  const [before = 0, after] = await heapsWith(`${atRest}; noteEvent("group.claimed")`);
  expect(after).toBeGreaterThan(before);
});
