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

const THREE = "cluster alpha bravo charlie, around majority, deadtime 5s, keepalive 500ms, auto_failback off";

/** What the views say after `faults`, which begin when alpha serves. */
function account(faults: (cluster: SimulatedCluster) => void) {
  const journals = SimulatedJournals.ofScene(THREE);
  const { cluster, recorders } = journals;
  for (const name of cluster.names) cluster.start(name);
  cluster.run(30_000);
  const fromMs = journals.wallMs;
  faults(cluster);
  cluster.run(30_000);
  const tracks = new Map([...recorders].map(([name, one]) => [name, one.tracks]));
  const spans = spansIn(tracks, { fromMs: fromMs - 1000, toMs: journals.wallMs })("web", false);
  const { stories = [] } =
    explain(
      cluster.names.map((name) => journals.of(name)),
      { name: "web" },
    ) ?? {};
  const counted = (node: string) => {
    const counters = new MoveCounters();
    for (const entry of journals.of(node)) if (Date.parse(entry.time) >= fromMs) counters.take(entry);
    return counters.families(["web"])[0]?.samples[0]?.value;
  };
  const explainedMs = stories.flatMap(({ unserved }) => unserved.map(({ ms }) => ms));
  return { historyMs: lengthOf(spans, "unserved"), explainedMs: [...new Set(explainedMs)], counted };
}

it("a daemon that wakes after the takeover does not erase the outage", () => {
  const { historyMs } = account((cluster) => {
    cluster.freeze("alpha");
    cluster.run(8000);
    cluster.thaw("alpha");
  });
  expect(historyMs).toBeGreaterThan(4500);
});

it("the failover is still explained when the lost node is back, and that node counts no outage", () => {
  const { historyMs, explainedMs, counted } = account((cluster) => {
    cluster.kill("alpha", true);
    cluster.run(20_000);
    cluster.start("alpha");
  });
  expect(historyMs).toBeGreaterThan(4500);
  expect(explainedMs).toEqual([historyMs]);
  expect(counted("alpha")).toBe(0);
});

it("a node that was cut off counts no outage of a group that others have served", () => {
  const { historyMs, counted } = account((cluster) => {
    cluster.isolate("charlie");
    cluster.run(20_000);
    cluster.heal();
  });
  expect([historyMs, counted("charlie")]).toEqual([0, 0]);
});
