// Random cuts in one direction: two nodes serve one group only while neither hears the other, and for a moment after.
import { describe, expect, it } from "vitest";
import { random } from "./random-faults.js";
import { bootServing, DEAD_MS, KEEPALIVE_MS, type SimOptions } from "./simulated-cluster.js";
import { firstSeeds, seeds } from "../seeds.js";

/** Lives for each kind of cluster. */
const SEEDS = seeds(firstSeeds(3));
const MISHAPS = 40;
/** How long two nodes may serve once one hears the other: until the next status message, two keepalives for the answer, and the stops. */
const HALF_HEALED_MS = 3 * KEEPALIVE_MS + 40;

/** Cuts either direction, both or none, again and again. Returns the times at which two nodes served although one heard the other. */
function live(seed: number, options: SimOptions): readonly string[] {
  const next = random(seed);
  const cluster = bootServing({ ...options, seed });
  const complaints: string[] = [];
  let sinceMs = cluster.nowMs;
  const look = (): void => {
    const deaf = cluster.cuts.size === 2;
    if (deaf || cluster.serving().length < 2) sinceMs = cluster.nowMs;
    if (cluster.nowMs - sinceMs > DEAD_MS + HALF_HEALED_MS)
      complaints.push(`${Math.round(cluster.nowMs)} ms`);
  };
  for (let count = 0; count < MISHAPS; count += 1) {
    cluster.heal();
    const which = Math.floor(next() * 4);
    if (which === 1 || which === 3) cluster.cuts.add("master>cluster1");
    if (which === 2 || which === 3) cluster.cuts.add("cluster1>master");
    cluster.run(next() * 3500, look);
  }
  cluster.heal();
  cluster.run(5000, look);
  return [
    ...complaints,
    ...(cluster.serving().length === 1 ? [] : [`ends with ${cluster.serving().join("+")}`]),
  ];
}

describe.each<readonly [string, SimOptions]>([
  ["auto_failback on", { failback: "on" }],
  ["auto_failback off", { failback: "off" }],
])("random cuts in one direction, %s", (_name, options) => {
  it.each(SEEDS)(
    "seed %i: two nodes serve only while neither hears the other, and for a moment after",
    (seed) => {
      expect(live(seed, options)).toEqual([]);
    },
  );
});
