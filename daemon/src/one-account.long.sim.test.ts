// Tests that the history, explanations and metrics give one outage the same length.
import { lengthOf, spansIn } from "@systole/core/spans";
import type { SimulatedCluster } from "@systole/sim";
import { expect, it } from "vitest";
import { explain } from "../../plugins/explain/src/explanation.js";
import { MoveCounters } from "../../plugins/web/src/move-counters.js";
import { SimulatedJournals } from "../../test/src/sim/journaled-clusters.js";

const TWO = "cluster alpha bravo, around nothing, deadtime 1s, keepalive 100ms, auto_failback off";
const THREE = "cluster alpha bravo charlie, around majority, deadtime 5s, keepalive 500ms, auto_failback off";

/** What the views of the living nodes say after `faults`, which begin when alpha serves. */
function account(faults: (cluster: SimulatedCluster) => unknown, scene = THREE) {
  const journals = SimulatedJournals.ofScene(scene);
  const { cluster, recorders } = journals;
  for (const name of cluster.names) cluster.start(name);
  cluster.run(scene === TWO ? 5000 : 30_000);
  const fromMs = journals.wallMs;
  faults(cluster);
  cluster.run(30_000);
  const living = [...recorders].filter(([name]) => cluster.node(name).alive);
  const tracks = new Map(living.map(([name, one]) => [name, one.tracks]));
  const spans = spansIn(tracks, { fromMs: fromMs - 1000, toMs: journals.wallMs })("web", false);
  const entries = living.map(([name]) => journals.of(name));
  const { timelines = [] } = explain(entries, { name: "web" }) ?? {};
  const counted = (node: string, sinceMs = fromMs) => {
    const counters = new MoveCounters();
    for (const entry of journals.of(node)) if (Date.parse(entry.time) >= sinceMs) counters.take(entry);
    return counters.families(["web"])[0]?.samples[0]?.value;
  };
  const explainedMs = timelines.flatMap(({ unserved }) => unserved.map(({ ms }) => ms));
  const faultsSeen = spans.flatMap(({ fault }) => fault ?? []);
  return {
    faultsSeen,
    historyMs: lengthOf(spans, "unserved"),
    explainedMs: [...new Set(explainedMs)],
    counted,
  };
}

it.each<[string, (cluster: SimulatedCluster) => unknown, string]>([
  ["a lost machine", (cluster) => cluster.kill("alpha", true), "bravo"],
  ["a service that has crashed", (cluster) => cluster.crash("alpha"), "alpha"],
  ["a move that interrupts", (cluster) => cluster.request("alpha", "standby"), "bravo"],
])("after %s", (_, fault, node) => {
  const { historyMs, explainedMs, counted } = account(fault, TWO);
  expect(historyMs).toBeGreaterThan(0);
  expect(explainedMs).toEqual([historyMs]);
  // A node hears of a stop on another one a moment later.
  expect(Math.abs(1000 * Number(counted(node, 0)) - historyMs)).toBeLessThan(2);
});

it("the loss of a ping node is a fault", () => {
  const scene =
    "cluster alpha bravo, around ping, deadtime 1s, keepalive 100ms, auto_failback off, special ipfail";
  const { faultsSeen } = account((cluster) => cluster.cut("alpha", "gateway"), scene);
  expect(faultsSeen).toEqual([expect.stringContaining("bravo reached more ping nodes than alpha")]);
});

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
