// The random lives of `npm test`. The title of a test is the command that repeats its life, and shrinks it if it fails.
import { expect, it } from "vitest";
import { lived } from "./lived-seed.js";
import { compareLives } from "./recorded-lives.js";

/** A life of each kind, and those that once showed a fault. `npm run verify -- lives` has many more. */
const LIVES = [
  { kind: "init", seeds: [2], found: [489, 621] },
  { kind: "agreement", seeds: [1], found: [] },
  { kind: "forecast", seeds: [43, 46], found: [] },
  { kind: "mixed", seeds: [], found: [1198356806] },
  { kind: "placed", seeds: [1], found: [] },
  { kind: undefined, seeds: [1, 2], found: [] },
] as const;

for (const { kind, seeds, found } of LIVES)
  it.each([...seeds, ...found])(
    `npm run sim -- --seeds 1 --from %i${kind === undefined ? "" : ` --${kind}`}`,
    async (seed) => {
      const life = await lived({ seed, kind });
      expect(life.complaints).toEqual([]);
      // docs/testing.md says how to record lives whose decisions are meant to change.
      expect({ withOtherDecisions: compareLives([life], kind).others }).toEqual({ withOtherDecisions: [] });
    },
  );
