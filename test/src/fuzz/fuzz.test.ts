// Tries the whole corpus and some random inputs on every fuzz target.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { targetsWithCorpus, keptInputs } from "./corpus.js";
import { TARGETS } from "./targets.js";
import { Fuzzer, type ScratchDirectory, useScratchDirectory, tryInput } from "./fuzzer.js";
import { SEED } from "../seeds.js";

let scratch: ScratchDirectory;
beforeAll(() => {
  scratch = useScratchDirectory();
});
afterAll(() => scratch.remove());

/** Random inputs for each target. */
const NEW_INPUTS = { fast: 60, slow: 6 } as const;
/** Longer than for `npm run fuzz`, because other tests run at the same time. */
const SLOW_MS = 8000;

describe("fuzz", () => {
  it.each(TARGETS)("$name: $promise", async (target) => {
    for (const [index, { bytes, note }] of keptInputs(target.name).entries()) {
      const outcome = await tryInput(target, bytes, SLOW_MS);
      if (!outcome.holds) throw new Error(`kept input ${index + 1} (${note})`, { cause: outcome.error });
    }
    const fuzzer = new Fuzzer(target, SEED, SLOW_MS);
    const count = target.slow === true ? NEW_INPUTS.slow : NEW_INPUTS.fast;
    for (let left = count; left > 0; left -= 1) {
      const finding = await fuzzer.step();
      if (finding === undefined) continue;
      const input = JSON.stringify(Buffer.from(finding.bytes).toString("latin1"));
      throw new Error(`input ${input}`, { cause: finding.error });
    }
    // Valid and damaged inputs must have different results, or the target tests nothing.
    expect(fuzzer.outcomes.length).toBeGreaterThan(1);
  });

  it("has a unique name for each target, and a target for each corpus", () => {
    const names = TARGETS.map(({ name }) => name);
    expect(new Set(names).size).toBe(names.length);
    expect(names.filter((name) => !/^[a-z0-9-]+$/.test(name))).toEqual([]);
    expect(targetsWithCorpus().filter((name) => !names.includes(name))).toEqual([]);
  });
});
