// Random faults in clusters whose power switches fail, hang, answer late or are caught claiming success: no resource ever runs on two
// nodes, not even during a partition.
import { describe, expect, it } from "vitest";
import type { SwitchBehaviour } from "@systole/sim";
import { ADDRESS_GROUPS, random } from "./random-faults.js";
import { SimulatedCluster, type SimOptions } from "./simulated-cluster.js";
import { firstSeeds, seeds } from "../seeds.js";

const RULES = { delayMs: {}, priorityDelayMs: 800, retryMs: 500, longestRetryMs: 4000, attempts: 0 };
const MISHAPS = 30;
/** Lives for each kind of cluster. */
const SEEDS = seeds(firstSeeds(3));
const PEACE_MS = 50_000;
const SWITCHES: readonly SwitchBehaviour[] = ["works", "works", "fails", "hangs", "late", "caught"];

function mishap(cluster: SimulatedCluster, next: () => number): void {
  const name = cluster.names[Math.floor(next() * cluster.names.length)] ?? "";
  const other = cluster.names.find((candidate) => candidate !== name) ?? "";
  const node = cluster.nodes.get(name);
  const isUp = node?.alive === true;
  const actions: readonly (() => void)[] = [
    () => cluster.cut(name, other),
    () => cluster.cut(name, other),
    () => void cluster.cuts.add(`${name}>${other}`),
    () => cluster.heal(),
    () => isUp && cluster.freeze(name),
    () => node?.frozen === true && cluster.thaw(name),
    () => isUp && cluster.kill(name, next() < 0.3),
    () => node?.alive === false && cluster.start(name),
    () => node?.alive === false && cluster.start(name),
    () => isUp && cluster.request(name, "standby"),
    () => isUp && cluster.request(name, "takeover"),
    () => isUp && cluster.fenceBy(name, "fence", other),
    () => void cluster.switches.set(name, SWITCHES[Math.floor(next() * SWITCHES.length)] ?? "works"),
    () => void cluster.switches.set(name, SWITCHES[Math.floor(next() * SWITCHES.length)] ?? "works"),
    () => (cluster.loss = next() < 0.5 ? 0 : 0.3),
  ];
  actions[Math.floor(next() * actions.length)]?.();
}

/** Runs one life, and returns everything that was wrong. */
function live(seed: number, options: SimOptions): readonly string[] {
  const next = random(seed);
  const cluster = new SimulatedCluster({
    ...options,
    fencing: true,
    fencingRules: RULES,
    groups: ADDRESS_GROUPS,
    seed,
  });
  const complaints = new Set<string>();
  const look = (): void => {
    for (const { key } of ADDRESS_GROUPS) {
      const holders = cluster.holders(key);
      if (holders.length > 1)
        complaints.add(`${key} runs on ${holders.join(" and ")} (${Math.round(cluster.nowMs)} ms)`);
    }
  };
  for (const name of cluster.names) cluster.start(name);
  for (let count = 0; count < MISHAPS; count += 1) {
    cluster.run(next() * 2500, look);
    mishap(cluster, next);
  }
  cluster.heal();
  cluster.loss = 0;
  cluster.switches.clear();
  for (const node of cluster.nodes.values()) if (node.frozen) cluster.thaw(node.name);
  cluster.run(8000, look);
  for (const name of cluster.names) if (cluster.nodes.get(name)?.alive === false) cluster.start(name);
  cluster.run(PEACE_MS, look);
  const served = ADDRESS_GROUPS.map(({ key }) => `${key} is served ${cluster.holders(key).length} times`);
  const left = cluster.names.flatMap((name) => cluster.view(name).fencing ?? []);
  return [
    ...[...complaints].slice(0, 3),
    ...served.filter((line) => !line.includes("served 1 times")),
    ...left.map(({ node }) => `${node} is still to be fenced`),
  ];
}

describe.each<readonly [string, SimOptions]>([
  ["two nodes", { failback: "on" }],
  ["two nodes, auto_failback off", { failback: "off" }],
  ["three nodes", { nodes: ["master", "cluster1", "cluster2"] }],
])("power switches with every fault that can be noticed, %s", (_name, options) => {
  it.each(SEEDS)("seed %i: no resource runs twice, and in the end each runs once", (seed) => {
    expect(live(seed, options)).toEqual([]);
  });
});
