// The random lives of `npm test`. The title of a test is the command that repeats its life, and shrinks it if it fails.
import { randomInt } from "node:crypto";
import { expect, it } from "vitest";
import { lived } from "./lived-seed.js";
import { compareLives } from "./recorded-lives.js";

const first = (count: number) => Array.from({ length: count }, (_, index) => index + 1);
const fresh = (count: number) => first(count).map(() => randomInt(1_000_000, 2_000_000_000));

const LIVES = [
  { kind: "init", seeds: [...first(13), 489, 621, ...fresh(15)] },
  { kind: "agreement", seeds: [...first(15), ...fresh(10)] },
  { kind: "placed", seeds: [1, 6, 7, 8, 10] },
  { kind: undefined, seeds: [...first(20), ...fresh(10)] },
] as const;

for (const { kind, seeds } of LIVES)
  it.each(seeds)(`npm run sim -- --seeds 1 --from %i${kind === undefined ? "" : ` --${kind}`}`, (seed) => {
    const life = lived({ seed, kind });
    expect(life.complaints).toEqual([]);
    // docs/testing.md says how to record lives whose decisions are meant to change.
    expect({ withOtherDecisions: compareLives([life], kind).others }).toEqual({ withOtherDecisions: [] });
  });
