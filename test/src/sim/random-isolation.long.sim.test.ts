// Random isolations, freezes and deaths with a quorum that grants to one side only: two nodes never serve one group, and without faults
// every group is served once.
import { describe, expect, it } from "vitest";
import type { QuorumAnswer, QuorumQuestion } from "@systole/core/ports";
import { ADDRESS_GROUPS, OverlapWatch, random } from "./random-faults.js";
import { SimulatedCluster, type SimOptions } from "./simulated-cluster.js";
import { firstSeeds, seeds } from "../seeds.js";

const MISHAPS = 25;
/** Lives for each kind of cluster. */
const SEEDS = seeds(firstSeeds(3));
const PEACE_MS = 10_000;

function mishap(cluster: SimulatedCluster, next: () => number): void {
  const name = cluster.names[Math.floor(next() * cluster.names.length)] ?? "";
  const node = cluster.nodes.get(name);
  const others = [...cluster.nodes.values()].filter((other) => other.name !== name);
  const lastAwake = others.every(({ alive, frozen }) => !alive || frozen);
  const actions: readonly (() => void)[] = [
    // Only one node is isolated at a time: two groups of nodes that both reach the ping node would both serve.
    () => cluster.cuts.size === 0 && cluster.isolate(name),
    () => cluster.cuts.size === 0 && cluster.isolate(name),
    () => cluster.heal(),
    () => node?.alive === true && !lastAwake && cluster.freeze(name),
    () => node?.frozen === true && cluster.thaw(name),
    () => node?.alive === true && cluster.kill(name, true),
    () => node?.alive === false && cluster.start(name),
    () => node?.alive === true && !node.frozen && cluster.stop(name),
  ];
  actions[Math.floor(next() * actions.length)]?.();
}

function live(seed: number, options: SimOptions): readonly string[] {
  const next = random(seed);
  const cluster = new SimulatedCluster({ ...options, groups: ADDRESS_GROUPS, seed });
  const watch = new OverlapWatch(cluster);
  const run = (durationMs: number): void => cluster.run(durationMs, () => watch.look());
  for (const name of cluster.names) cluster.start(name);
  for (let count = 0; count < MISHAPS; count += 1) {
    run(next() * 3000);
    mishap(cluster, next);
  }
  cluster.heal();
  for (const node of cluster.nodes.values()) if (node.frozen) cluster.thaw(node.name);
  run(2000);
  for (const name of cluster.names) if (cluster.nodes.get(name)?.alive === false) cluster.start(name);
  run(PEACE_MS);
  const served = ["one", "two"].map((resource) => `${resource}: ${cluster.holders(resource).length}`);
  return [...watch.complaints, ...served.filter((line) => !line.endsWith(": 1"))];
}

function majority({ nodes, alive }: QuorumQuestion): QuorumAnswer {
  return alive.length * 2 > nodes.length ? { kind: "granted" } : { kind: "denied" };
}

/** The first node that asks has the lease, until two seconds after it last asked. */
function witness(): NonNullable<SimOptions["quorum"]> {
  const forMs = 2000;
  let lease = { holder: "", untilMs: Number.NEGATIVE_INFINITY };
  return ({ self }, nowMs) => {
    if (lease.holder !== self && nowMs < lease.untilMs) return { kind: "denied", holder: lease.holder };
    lease = { holder: self, untilMs: nowMs + forMs };
    return { kind: "granted", forMs };
  };
}

describe.each<readonly [string, () => SimOptions]>([
  ["a ping node", () => ({ isolation: "release", pingNodes: ["gateway"] })],
  [
    "a ping node, auto_failback off",
    () => ({ isolation: "release", pingNodes: ["gateway"], failback: "off" }),
  ],
  [
    "a majority of three",
    () => ({ isolation: "release", quorum: majority, nodes: ["master", "cluster1", "cluster2"] }),
  ],
  ["a witness", () => ({ isolation: "release", quorum: witness() })],
])("after random isolations, with %s", (_name, options) => {
  it.each(SEEDS)("seed %i: no group is served twice", (seed) => {
    expect(live(seed, options())).toEqual([]);
  });
});
