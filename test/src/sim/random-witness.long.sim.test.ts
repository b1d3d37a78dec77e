// Random cuts between the nodes and to the witness, in one or both directions, with freezes, deaths, moves and a witness that loses its
// records: no group is ever served twice, and each is served as soon as a node may.
import { describe, expect, it } from "vitest";
import type { SimulatedWitness } from "@systole/sim";
import { ADDRESS_GROUPS, OverlapWatch, random } from "./random-faults.js";
import { DEAD_MS, newWitness, SimulatedCluster, TTL_MS, type SimOptions } from "./simulated-cluster.js";
import { firstSeeds, seeds } from "../seeds.js";

const RESOURCES = ["one", "two"];
const ROUNDS = 6;
const MISHAPS = 5;
/** Lives for each kind of cluster. */
const SEEDS = seeds(firstSeeds(3));
/** Long enough for the wait after lost records, the end of a lease, and the death of a node. */
const QUIET_MS = 2 * TTL_MS + 4 * DEAD_MS;

function mishap(cluster: SimulatedCluster, witness: SimulatedWitness, next: () => number): void {
  const name = cluster.names[Math.floor(next() * cluster.names.length)] ?? "";
  const other = cluster.names.find((candidate) => candidate !== name) ?? "";
  const node = cluster.nodes.get(name);
  const awake = node?.alive === true && !node.frozen;
  const actions: readonly (() => unknown)[] = [
    () => cluster.cut(name, other),
    () => cluster.cut(name, other),
    () => cluster.cuts.add(`${name}>${other}`),
    () => cluster.cut(name, "witness"),
    () => cluster.cuts.add(`${name}>witness`),
    () => cluster.cuts.add(`witness>${name}`),
    () => cluster.heal(),
    () => awake && cluster.freeze(name),
    () => node?.frozen === true && cluster.thaw(name),
    () => node?.alive === true && cluster.kill(name, true),
    () => node?.alive === false && cluster.start(name),
    () => awake && cluster.stop(name),
    () => awake && cluster.request(name, "standby"),
    () => witness.wipe(),
  ];
  actions[Math.floor(next() * actions.length)]?.();
}

/** True when the node has stored its promise to serve nothing until it hears `other`, which it left when it stopped. */
function hasGivenWay(cluster: SimulatedCluster, name: string, other: string): boolean {
  const written = cluster.nodes.get(name)?.disk.read("policy") as
    | { gaveWayTo?: readonly string[] }
    | undefined;
  return written?.gaveWayTo?.includes(other) === true;
}

/** Continues frozen nodes and cuts every connection in both directions. Returns how many nodes must and how many may serve then. */
function settle(cluster: SimulatedCluster): { readonly least: number; readonly most: number } {
  for (const node of cluster.nodes.values()) if (node.alive && node.frozen) cluster.thaw(node.name);
  for (const cut of Array.from(cluster.cuts)) cluster.cuts.add(cut.split(">").toReversed().join(">"));
  const living = cluster.names.filter((name) => cluster.nodes.get(name)?.alive === true);
  const together = living.length === 2 && !cluster.cuts.has(living.join(">"));
  const otherOf = (name: string): string => cluster.names.find((candidate) => candidate !== name) ?? "";
  const free = living.filter((name) => !hasGivenWay(cluster, name, otherOf(name)));
  const must = together || free.some((name) => !cluster.cuts.has(`${name}>witness`));
  // The node serves without the witness if it has heard that promise and has not restarted since.
  const may = must || free.some((name) => hasGivenWay(cluster, otherOf(name), name));
  return { least: must ? 1 : 0, most: may ? 1 : 0 };
}

function live(seed: number, options: SimOptions): readonly string[] {
  const next = random(seed);
  const witness = newWitness();
  const cluster = new SimulatedCluster({
    isolation: "release",
    ...options,
    witness,
    groups: ADDRESS_GROUPS,
    seed,
  });
  const watch = new OverlapWatch(cluster);
  const run = (durationMs: number): void => cluster.run(durationMs, () => watch.look());
  for (const name of cluster.names) cluster.start(name);
  run(5000);
  const wrong: string[] = [];
  for (let round = 0; round < ROUNDS; round += 1) {
    for (let count = 0; count < MISHAPS; count += 1) {
      mishap(cluster, witness, next);
      run(next() * 3000);
    }
    const { least, most } = settle(cluster);
    run(QUIET_MS);
    for (const resource of RESOURCES) {
      const serving = cluster.serving(resource);
      if (serving.length < least || serving.length > most)
        wrong.push(
          `${Math.round(cluster.nowMs)} ms: ${resource} on ${serving.join("+") || "nobody"}, cut ${[...cluster.cuts].join(" ")}`,
        );
    }
  }
  return [...watch.complaints, ...wrong];
}

describe.each<readonly [string, SimOptions]>([
  ["auto_failback on", {}],
  ["auto_failback off", { failback: "off" }],
])("a witness, after random cuts, %s", (_name, options) => {
  it.each(SEEDS)("seed %i: never two nodes serve, and one does if it may", (seed) => {
    expect(live(seed, options)).toEqual([]);
  });
});
