// Tests the promises of all fuzz targets with fast-check, which makes inputs from random bytes and from pieces of the format, and shrinks failures.
import * as fc from "fast-check";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { bytesOf, type FuzzTarget, TARGETS } from "./targets.js";
import { type ScratchDirectory, useScratchDirectory, tryInput } from "./fuzzer.js";

let scratch: ScratchDirectory;
beforeAll(() => {
  scratch = useScratchDirectory();
});
afterAll(() => scratch.remove());

const RUNS = { fast: 100, slow: 10 } as const;
/** Longer than for `npm run fuzz`, because other tests run at the same time. */
const SLOW_MS = 8000;

function joined(pieces: readonly Uint8Array[]): Uint8Array {
  return new Uint8Array(Buffer.concat(pieces));
}

function inputs({ seeds, words = [] }: FuzzTarget): fc.Arbitrary<Uint8Array> {
  const anything = fc.uint8Array({ maxLength: 200 });
  const word = fc
    .constantFrom("", "\n", "0", "4294967295", ...words)
    .map((text) => Buffer.from(text, "latin1"));
  const whole = fc.constantFrom(...seeds.map(bytesOf));
  const piece = fc
    .tuple(whole, fc.nat(1000), fc.nat(60))
    .map(([bytes, start, length]) => bytes.subarray(start % (bytes.length + 1)).subarray(0, length));
  const edited = fc
    .tuple(whole, fc.nat(1000), fc.nat(6), fc.oneof(word, fc.uint8Array({ maxLength: 6 })))
    .map(([bytes, at, cut, put]) => {
      const start = at % (bytes.length + 1);
      return joined([bytes.subarray(0, start), put, bytes.subarray(start + cut)]);
    });
  return fc.oneof(anything, edited, fc.array(fc.oneof(word, piece), { maxLength: 30 }).map(joined));
}

describe("a fuzz target keeps its promise for every input", () => {
  it.each(TARGETS)("$name: $promise", async (target) => {
    const property = fc.property(inputs(target), async (bytes) => {
      const outcome = await tryInput(target, bytes, SLOW_MS);
      if (!outcome.holds) throw outcome.error;
    });
    const numRuns = target.slow === true ? RUNS.slow : RUNS.fast;
    await expect(fc.assert(property, { numRuns })).resolves.toBeUndefined();
  });
});
