// Random lives in which daemons are killed and replaced far more often than in others, in the middle of all other faults.
import { type LifeInit, live, Random } from "@systole/sim";
import { lifeOfSeed } from "./lives/life-of-seed.js";
import { expect, it } from "vitest";
import { firstSeeds, seeds } from "../seeds.js";
import { AUTHENTICATOR } from "./simulated-cluster.js";

/** Adds a replaced daemon before half of the faults. */
function withRestarts(life: LifeInit, seed: number): LifeInit {
  const random = new Random(seed);
  const { nodes, deadMs, heartbeats = [] } = life.scene;
  const able = nodes.filter((name) => !heartbeats.includes(name));
  const schedule = life.schedule.flatMap((timedFault) => {
    if (able.length === 0 || random.chance(0.5)) return [timedFault];
    const afterMs = random.pick([1, 50, deadMs / 4, deadMs / 2, deadMs]);
    const fault = { kind: "replace", node: random.pick(able), afterMs } as const;
    return [{ afterMs: Math.round(random.next() * deadMs), fault }, timedFault];
  });
  return { ...life, schedule };
}

// Lives with placement rules take ten times as long.
it.each([
  // In the last life, a new daemon has no quorum at first.
  ["clusters whose groups have a home node", undefined, [...firstSeeds(5), 456_755_926]],
  ["clusters with placement rules", "placed", firstSeeds(1)],
] as const)("%s keep their promises", (_what, kind, fixed) => {
  for (const seed of seeds(fixed)) {
    const life = lifeOfSeed(seed, AUTHENTICATOR, kind);
    expect(live(withRestarts(life, seed)).complaints, `seed ${seed}`).toEqual([]);
  }
});
