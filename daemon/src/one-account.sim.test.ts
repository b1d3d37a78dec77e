// Tests that the history, explanations and metrics give one outage the same length.
import { lengthOf, spansIn } from "@systole/core/spans";
import type { SimulatedCluster } from "@systole/sim";
import { expect, it } from "vitest";
import { explain } from "./features/explain/explanation.js";
import { MoveCounters } from "./features/web/move-counters.js";
import { SimulatedJournals } from "./testkit/simulated-clusters.js";

const SCENE = "cluster alpha bravo, around nothing, deadtime 1s, keepalive 100ms, auto_failback off";

it.each<[string, (cluster: SimulatedCluster) => unknown, string]>([
  ["a lost machine", (cluster) => cluster.kill("alpha", true), "bravo"],
  ["a service that has crashed", (cluster) => cluster.crash("alpha"), "alpha"],
  ["a move that interrupts", (cluster) => cluster.request("alpha", "standby"), "bravo"],
])("after %s", (_, fault, node) => {
  const journals = SimulatedJournals.ofScene(SCENE);
  const { cluster, recorders } = journals;
  for (const name of cluster.names) cluster.start(name);
  cluster.run(5000);
  const fromMs = journals.wallMs;
  fault(cluster);
  cluster.run(20_000);
  const living = cluster.names.filter((name) => cluster.node(name).alive);
  const tracks = new Map(
    [...recorders].flatMap(([name, one]) => (living.includes(name) ? [[name, one.tracks] as const] : [])),
  );
  const spans = spansIn(tracks, { fromMs: fromMs - 1000, toMs: journals.wallMs })("web", false);
  const historyMs = lengthOf(spans, "unserved");
  expect(historyMs).toBeGreaterThan(0);

  const { stories = [] } =
    explain(
      living.map((name) => journals.of(name)),
      { name: "web" },
    ) ?? {};
  expect(new Set(stories.flatMap(({ unserved }) => unserved.map(({ ms }) => ms)))).toEqual(
    new Set([historyMs]),
  );

  const counters = new MoveCounters();
  for (const entry of journals.of(node)) counters.take(entry);
  const [{ value = 0 } = {}] = counters.families(["web"])[0]?.samples ?? [];
  // A node hears of a stop on another one a moment later.
  expect(Math.abs(1000 * value - historyMs)).toBeLessThan(2);
});
