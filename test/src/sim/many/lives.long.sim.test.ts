// Up to ten random lives of each kind, and the lives that once showed a fault. The title of a test is the command that repeats its life, and shrinks it if it fails.
import { expect, it } from "vitest";
import { firstSeeds } from "../../seeds.js";
import { lived } from "./lived-seed.js";

/** Some lives take a hundred times as long as others, and are left to `npm run soak`. */
const LIVES = [
  { kind: "init", seeds: firstSeeds(10), found: [489, 621] },
  { kind: "agreement", seeds: firstSeeds(10), found: [] },
  { kind: "forecast", seeds: [1, 2, 3, 5, 6, 7, 8, 10, 43, 46], found: [] },
  { kind: "daemons", seeds: [3, 6, 7, 8, 9, 10], found: [] },
  { kind: "mixed", seeds: firstSeeds(10), found: [1198356806] },
  { kind: "placed", seeds: [1, 2, 7, 8], found: [] },
  { kind: "watchdog", seeds: [1, 2, 4, 5, 6, 10], found: [] },
  { kind: undefined, seeds: [1, 2, 3, 4, 6, 7, 8, 9, 10], found: [] },
] as const;

for (const { kind, seeds, found } of LIVES)
  it.each([...seeds, ...found])(
    `npm run sim -- --seeds 1 --from %i${kind === undefined ? "" : ` --${kind}`}`,
    async (seed) => expect((await lived({ seed, kind })).complaints).toEqual([]),
  );
