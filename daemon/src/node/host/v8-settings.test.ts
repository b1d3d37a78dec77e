import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, it } from "vitest";

const BUILT = new URL("../../../dist/node/host/v8-settings.js", import.meta.url).href;

/** Makes garbage without a pause. The program ends each interval itself, so that the speed of the machine does not matter. */
const PROGRAM = `
  import v8 from "node:v8";
  import { adaptV8ToLoad, prepareV8, resetV8 } from "${BUILT}";
  let endInterval;
  globalThis.setInterval = (callback) => ((endInterval = callback), { unref() {} });
  function heapAfterWork() {
    const kept = [];
    for (let index = 0; index < 1e6; index += 1) kept[index % 1e5] = { index };
    endInterval();
    return v8.getHeapSpaceStatistics().find(({ space_name }) => space_name === "new_space").space_size;
  }
  prepareV8();
  adaptV8ToLoad(1);
  await new Promise(setImmediate);
  const tag = v8.cachedDataVersionTag();
  const heaps = [heapAfterWork(), heapAfterWork(), heapAfterWork()];
  resetV8();
  console.log(JSON.stringify({ heaps, acceptsSavedCode: tag === v8.cachedDataVersionTag() }));
`;

it("lets the heap grow only when the daemon is busy after its start, and ends with the flags of the start", async () => {
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [
    "--input-type=module",
    "-e",
    PROGRAM,
  ]);
  const { heaps, acceptsSavedCode } = JSON.parse(stdout);
  expect(stderr).toBe("");
  expect(heaps[1]).toBe(heaps[0]);
  expect(heaps[2]).toBeGreaterThan(heaps[1]);
  expect(acceptsSavedCode).toBe(true);
});
