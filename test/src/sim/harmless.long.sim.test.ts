// Random disturbances that leave every service and its node healthy. Then nothing may be stopped, demoted or fenced, and no address may go.
import { befall, clusterOf, type Fault, Random, type SimulatedCluster } from "@systole/sim";
import { lifeOfSeed } from "./lives/life-of-seed.js";
import { expect, it } from "vitest";
import { AUTHENTICATOR } from "./simulated-cluster.js";
import { firstSeeds, seeds } from "../seeds.js";

const SEEDS = seeds(firstSeeds(6));
const DISTURBANCES = 10;
/** Long enough for one good check. */
const REST_MS = 11_000;
/** Of deadtime. The address of a daemon that hangs for longer must go, because another node may be about to take it. */
const LONGEST_PAUSE = 0.75;

const WELL = { kind: "agents-well" } as const;
const ERROR = { ok: false, kind: "error", reason: "too many connections" } as const;
const MISSING = { ok: false, kind: "not-here", reason: "its script is being replaced" } as const;
const UNKNOWN = { ok: false, kind: "unknown", reason: "the API answers 503" } as const;

const whatRuns = ({ nodes }: SimulatedCluster): string =>
  [...nodes.values()].map((node) => `${node.name}: ${[...node.running]} ${[...node.promoted]}`).join("; ");

/** `isExclusive`: no group is taken over early. */
function stableCluster(seed: number, isExclusive: boolean) {
  const { scene: drawn, seed: lifeSeed } = lifeOfSeed(seed, AUTHENTICATOR, "init");
  // The preset `fast` has no address guard and permits no witness, which the simulator gives it.
  const times = drawn.deadMs === 100 && { keepaliveMs: 500, deadMs: 5000 };
  const groups = drawn.groups.map((group) => ({
    ...group,
    resources: group.resources.map((member) => ({ ...member, canHandOver: !isExclusive })),
  }));
  const scene = { ...drawn, ...times, groups };
  const { cluster, witness } = clusterOf(scene, lifeSeed, AUTHENTICATOR);
  for (const name of scene.nodes) cluster.start(name);
  cluster.run(4 * scene.deadMs);
  cluster.until(() => cluster.stable(), 20 * scene.deadMs, "stable");
  return { ...scene, cluster, witness };
}

it.each(seeds([1]))("seed %i: a cut that the manual calls tolerated stops nothing", (seed) => {
  const { nodes, keepaliveMs, deadMs, cluster, witness } = stableCluster(seed, true);
  const before = whatRuns(cluster);
  const run = (forMs: number): void => cluster.run(forMs, () => expect(whatRuns(cluster)).toBe(before));
  const node = nodes.find((name) => cluster.node(name).running.size > 0) ?? "";
  const peers = nodes.filter((name) => name !== node);
  const cuts: readonly (readonly Fault[])[] = [
    [{ kind: "isolate", node }],
    peers.map((to) => ({ kind: "half-cut", from: node, to })),
    peers.map((from) => ({ kind: "half-cut", from, to: node })),
  ];
  const cutMs = (deadMs - 3 * keepaliveMs) / 2;
  // Each cut begins a fifth of keepalive later in the round of heartbeats than the one before it.
  const roundMs = keepaliveMs * (Math.ceil((cutMs + deadMs) / keepaliveMs) + 0.2);
  for (const faults of cuts)
    for (let phase = 0; phase < 5; phase += 1) {
      for (const fault of faults) befall(cluster, fault, witness);
      run(cutMs);
      befall(cluster, { kind: "mend" }, witness);
      run(roundMs - cutMs);
    }
});

it.each(SEEDS)("seed %i: the cluster of init goes on serving", (seed) => {
  const isExclusive = seed % 2 === 0;
  const { nodes, groups, deadMs, cluster, witness } = stableCluster(seed, isExclusive);
  const before = whatRuns(cluster);
  const story: string[] = [];
  const random = new Random(seed);
  const run = (forMs: number): void =>
    cluster.run(forMs, () => {
      const now = whatRuns(cluster);
      if (now !== before) throw new Error([before, ...story, now].join("\n"));
    });
  const disturb = (fault: Fault, mostMs: number, end: Fault = WELL): void => {
    const forMs = Math.round(random.next() * mostMs);
    story.push(`${Math.round(cluster.nowMs)}: ${JSON.stringify(fault)} for ${forMs} ms`);
    befall(cluster, fault, witness);
    run(forMs);
    befall(cluster, end, witness);
  };
  // A second error in a row would be a failure.
  cluster.observers.push({
    done: ({ name }, resource, action) => {
      if (cluster.troubleOf(name, resource, action) === ERROR) cluster.failures.clear();
    },
  });
  for (let count = 0; count < DISTURBANCES; count += 1) {
    const node = random.pick(nodes);
    const { name: resource } = random.pick(random.pick(groups).resources);
    const check = { kind: "agent", node, resource, action: "status" } as const;
    random.pick([
      () => disturb({ ...check, trouble: random.pick([ERROR, MISSING]) }, 20_000),
      () => disturb({ ...check, trouble: UNKNOWN }, 60_000),
      // The check that hangs must have ended before the next disturbance.
      () => [disturb({ ...check, trouble: { kind: "hangs" } }, 15_000), run(20_000)],
      () => disturb({ kind: "witness", does: "go" }, 5 * deadMs, { kind: "witness", does: "return" }),
      () =>
        disturb(
          { kind: isExclusive ? random.pick(["hang", "freeze"]) : "hang", node },
          LONGEST_PAUSE * deadMs,
          {
            kind: "thaw",
            node,
          },
        ),
      () =>
        disturb({ kind: "slow", node, slowMs: deadMs / 10 }, 3 * deadMs, { kind: "slow", node, slowMs: 0 }),
      // The peers have reported that they miss it, and are slow to take that back.
      () => {
        const peers = nodes.filter((name) => name !== node);
        for (const peer of peers) befall(cluster, { kind: "slow", node: peer, slowMs: deadMs / 50 }, witness);
        befall(cluster, { kind: "hang", node }, witness);
        run(0.62 * deadMs);
        disturb({ kind: "thaw", node }, deadMs);
        for (const peer of peers) befall(cluster, { kind: "slow", node: peer, slowMs: 0 }, witness);
      },
      () => disturb({ kind: "replace", node, afterMs: (random.next() * deadMs) / 5 }, deadMs),
    ])();
    run(REST_MS);
  }
  const harm = cluster.events.filter(({ event }) => /^(fence\.|resource\.failed)/.test(event.name));
  expect({ harm, story }).toEqual({ harm: [], story });
});
