// Ten random lives of each kind, and those that once showed a fault. The title of a test is the command that repeats its life, and shrinks it if it fails.
import { expect, it } from "vitest";
import { firstSeeds } from "../../seeds.js";
import { lived } from "./lived-seed.js";

const LIVES = [
  { kind: "init", found: [489, 621] },
  { kind: "agreement", found: [] },
  { kind: "forecast", found: [43, 46] },
  { kind: "daemons", found: [] },
  { kind: "mixed", found: [1198356806] },
  { kind: "placed", found: [] },
  { kind: "watchdog", found: [] },
  { kind: undefined, found: [] },
] as const;

for (const { kind, found } of LIVES)
  it.each([...firstSeeds(10), ...found])(
    `npm run sim -- --seeds 1 --from %i${kind === undefined ? "" : ` --${kind}`}`,
    async (seed) => expect((await lived({ seed, kind })).complaints).toEqual([]),
  );
