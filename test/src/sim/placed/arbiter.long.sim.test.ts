// Two nodes and an arbiter: any one of the three may fail, and no cut lets two nodes run a group.
import { SeededRandom } from "@systole/core/engine";
import { expect, it } from "vitest";
import { DEAD_MS, type SimOptions, type SimulatedCluster } from "../simulated-cluster.js";
import { booted, configured } from "./placed-cluster.js";
import { firstSeeds, seeds } from "../../seeds.js";

const MACHINES = ["alpha", "bravo"];
const NODES = [...MACHINES, "arbiter"];
const WEB = { name: "web", prefer: MACHINES };
const GROUPS = [WEB, { name: "copies", clone: {} }];

function trio(options: Pick<SimOptions, "seed" | "fencing"> = {}): SimulatedCluster {
  const cluster = booted({ nodes: NODES, arbiter: "arbiter", groups: GROUPS, ...options });
  cluster.until(() => cluster.view("alpha").agreement?.voters.length === 3, 5000, "all three vote");
  return cluster;
}

function runSafely(cluster: SimulatedCluster, forMs: number, group = "web"): void {
  cluster.run(forMs, () => {
    if (cluster.holders(group).length > 1) throw new Error(`two nodes run ${group} at ${cluster.nowMs}`);
  });
}

it.for(NODES)("survives the loss of %s, takes a change without it, and fences only a machine", (lost) => {
  const cluster = trio({ fencing: true });
  expect(cluster.holders("copies")).toEqual(MACHINES);
  cluster.kill(lost, true);
  runSafely(cluster, 3 * DEAD_MS);
  const left = lost === "alpha" ? "bravo" : "alpha";
  expect(cluster.holders("web")).toEqual([left]);
  const fences = cluster.events.filter(({ event }) => event.name.startsWith("fence."));
  expect(fences.length > 0).toBe(lost !== "arbiter");
  cluster.ask(left, { kind: "record", change: { kind: "disable", group: "web", on: true } });
  cluster.until(() => cluster.holders("web").length === 0, DEAD_MS, "web is disabled");
});

it("an isolated node stops its group before the other starts it", () => {
  const cluster = trio();
  cluster.isolate("alpha");
  runSafely(cluster, 3 * DEAD_MS);
  expect(cluster.holders("web")).toEqual(["bravo"]);
});

it("nodes that hear each other only through the arbiter keep their group, and only one starts a new one", () => {
  const cluster = trio();
  cluster.cut("alpha", "bravo");
  runSafely(cluster, 3 * DEAD_MS);
  const groups = [...GROUPS, { name: "mail" }];
  for (const name of MACHINES)
    cluster.offer(cluster.node(name), {
      kind: "reconfigured",
      ...configured({ nodes: MACHINES, groups }),
      former: {},
    });
  runSafely(cluster, 3 * DEAD_MS, "mail");
  expect([cluster.holders("web"), cluster.holders("mail").length]).toEqual([["alpha"], 1]);
});

it.for(MACHINES)("%s does not put the serving node in standby while the other cannot be reached", (asker) => {
  const cluster = trio();
  cluster.cut("alpha", "bravo");
  runSafely(cluster, 3 * DEAD_MS);
  const id = cluster.ask(asker, { kind: "record", change: { kind: "mode", node: "alpha", mode: "standby" } });
  cluster.until(() => cluster.answers.has(id), 150_000, "an answer");
  expect([cluster.answers.get(id)?.ok, cluster.holders("web")]).toEqual([false, ["alpha"]]);
});

it("a node that does not get the arbiter's answers does not keep the other from taking over", () => {
  const cluster = trio();
  cluster.cut("alpha", "bravo");
  cluster.cuts.add("arbiter>alpha");
  runSafely(cluster, 4 * DEAD_MS);
  expect(cluster.holders("web")).toEqual(["bravo"]);
});

it.for(seeds(firstSeeds(4)))("random cuts and restarts, seed %i", (seed) => {
  const [cluster, random] = [trio({ seed }), new SeededRandom(seed)];
  const any = (names = NODES): string => names[Math.floor(random.next() * names.length)] ?? "";
  const faults = [
    () => cluster.cut(any(), any()),
    () => cluster.cuts.add(`${any()}>${any()}`),
    () => cluster.heal(),
    () => cluster.move(any(MACHINES), "web", any(MACHINES)),
    (name = any()) => (cluster.kill(name, true), cluster.start(name)),
  ];
  for (let step = 0; step < 12; step += 1) {
    faults[Math.floor(random.next() * faults.length)]?.();
    runSafely(cluster, random.next() * 2 * DEAD_MS);
  }
  cluster.heal();
  runSafely(cluster, 4 * DEAD_MS);
  expect([cluster.holders("web").length, cluster.stable()]).toEqual([1, true]);
});
