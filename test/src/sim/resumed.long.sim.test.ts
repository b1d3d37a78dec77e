// An engine that is saved and restored after every step behaves exactly like one that stays in memory, with the same seed and faults. State
// that the engine forgets to save would show here.
import { gzipSync } from "node:zlib";
import { describe, expect, it } from "vitest";
import { causeRandomFault, GROUPS, random } from "./random-faults.js";
import { ResumedEngine, type SimOptions, SimulatedCluster } from "./simulated-cluster.js";
import { firstSeeds, seeds } from "../seeds.js";

const MISHAPS = 10;
/** Lives for each kind of cluster. */
const SEEDS = seeds(firstSeeds(1));

/** Everything that can be observed in a life, in order. */
function transcript(seed: number, options: SimOptions): readonly string[] {
  const next = random(seed);
  const cluster = new SimulatedCluster({ ...options, groups: GROUPS, seed });
  const views: string[] = [];
  for (const name of cluster.names) cluster.start(name);
  for (let count = 0; count < MISHAPS; count += 1) {
    cluster.run(next() * 2500);
    causeRandomFault(cluster, next);
    const first = cluster.names[0] ?? "";
    if (options.fencing === true && next() < 0.2 && cluster.nodes.get(first)?.alive === true)
      cluster.fenceBy(first, next() < 0.5 ? "fence" : "fence-confirm", cluster.names[1] ?? "");
    if (next() < 0.2) cluster.observe(first, { suspendedMs: next() * 5000, carriers: [] });
    for (const name of cluster.names) views.push(JSON.stringify(cluster.view(name)));
  }
  const events = cluster.events.map(({ atMs, node, event }) => `${atMs} ${node} ${JSON.stringify(event)}`);
  return [...events, ...cluster.operations, ...views, JSON.stringify([...cluster.answers])];
}

describe.each<readonly [string, SimOptions]>([
  ["two nodes", { failback: "on" }],
  ["three nodes", { nodes: ["master", "cluster1", "cluster2"], failback: "off" }],
  ["heartbeat's protocol", { asHeartbeats: true }],
  ["fencing", { fencing: true, failback: "on" }],
  ["a ping node and ipfail", { ipfail: true, pingNodes: ["gateway"] }],
  [
    "a quorum",
    {
      nodes: ["master", "cluster1", "cluster2"],
      isolation: "release",
      quorum: ({ alive }) => ({ kind: alive.length > 1 ? "granted" : "denied" }),
    },
  ],
])("engines restored after every step, with %s", (_name, options) => {
  it.each(SEEDS)("seed %i: behave the same", (seed) => {
    const stayed = transcript(seed, options);
    expect(stayed.length).toBeGreaterThan(30);
    expect(transcript(seed, { ...options, resumed: true })).toEqual(stayed);
  });
});

it("saved state fits into every store", () => {
  const bytes = gzipSync(ResumedEngine.longest).length;
  expect(ResumedEngine.longest.length).toBeGreaterThan(1000);
  // A value of a Durable Object has at most 128 KiB, an item of DynamoDB 400 KB. The state compresses well, because stored messages repeat
  // each other.
  expect(bytes).toBeLessThan(60_000);
});
