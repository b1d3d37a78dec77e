// Most of the time of a random life is left out by the check `spans`. These lives have only faults of which the daemons can know.
import { live } from "@systole/sim";
import { lifeOfSeed } from "./lives/life-of-seed.js";
import { expect, it } from "vitest";
import { AUTHENTICATOR } from "./simulated-cluster.js";
import { withSpanCheck } from "./span-check.js";
import { firstSeeds, seeds } from "../seeds.js";

const KNOWABLE = new Set([
  "power-off",
  "start",
  "stop",
  "standby",
  "takeover",
  "move",
  "record",
  "crash",
  "cleanup",
]);
const SEEDS = seeds(firstSeeds(1));

it.each(SEEDS)("the history agrees with the simulator's measurement, seed %i", (seed) => {
  const life = lifeOfSeed(seed, AUTHENTICATOR, "init");
  const schedule = life.schedule.filter(({ fault }) => KNOWABLE.has(fault.kind));
  expect(live(withSpanCheck({ ...life, schedule })).complaints).toEqual([]);
});

it("the history has the gap of a lost node, also if a second one is lost before it can notice", () => {
  const schedule = [
    { afterMs: 30_000, fault: { kind: "power-off", node: "bravo" } },
    { afterMs: 3100, fault: { kind: "power-off", node: "alpha" } },
  ] as const;
  const life = lifeOfSeed(149, AUTHENTICATOR, "init");
  expect(live(withSpanCheck({ ...life, schedule })).complaints).toEqual([]);
});

it("the history has a gap that begins when a paused node hears of an earlier handover", () => {
  expect(live(withSpanCheck(lifeOfSeed(455, AUTHENTICATOR, "init"))).complaints).toEqual([]);
});
