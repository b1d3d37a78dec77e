// Cuts in one direction: one node hears its peer but is unreachable. It cannot ask the peer to stop, so it stops its own groups. Two nodes
// may serve for a moment, but not until the cut heals.
import { beforeEach, describe, expect, it } from "vitest";
import {
  bootServing,
  DEAD_MS,
  KEEPALIVE_MS,
  longestMs,
  notOneServes,
  type SimOptions,
  SimulatedCluster,
  twoServe,
} from "./simulated-cluster.js";

/** The time to stop both resources and to send the message about it. */
const MOMENT_MS = 40;
/** How long two nodes may serve once one hears the other: until the next status message, two keepalives for the answer, and the stops. */
const HALF_HEALED_MS = 3 * KEEPALIVE_MS + MOMENT_MS;

let cluster: SimulatedCluster;

const runs = (node: string): boolean => cluster.serving().join() === node;
const watch = (durationMs: number, wrong: (serving: number) => boolean): number =>
  longestMs(cluster, durationMs, wrong);

describe.each<readonly [string, SimOptions]>([
  ["auto_failback on", { failback: "on" }],
  ["auto_failback off", { failback: "off" }],
  ["a ping node and ipfail", { failback: "on", ipfail: true, pingNodes: ["gateway"], isolation: "release" }],
])("the active node is unreachable, but hears, %s", (_name, options) => {
  beforeEach(() => {
    cluster = bootServing(options);
    cluster.cuts.add("master>cluster1");
    if (options.pingNodes !== undefined) cluster.cuts.add("master>gateway");
  });

  it("the other node takes over, and the active node stops as soon as it learns that", () => {
    cluster.until(() => cluster.serving().includes("cluster1"), DEAD_MS + KEEPALIVE_MS, "it is taken over");
    expect(watch(10_000, twoServe)).toBeLessThan(MOMENT_MS);
    expect(runs("cluster1")).toBe(true);
  });

  it("after the heal the group is served without a pause, and never twice", () => {
    cluster.until(() => runs("cluster1"), 2 * DEAD_MS, "the group runs on cluster1");
    cluster.heal();
    expect(watch(3000, twoServe)).toBe(0);
    expect(runs(options.failback === "on" ? "master" : "cluster1")).toBe(true);
    expect(cluster.stable()).toBe(true);
  });
});

describe("the idle node does not reach, but is heard", () => {
  it("with a ping node it takes nothing, and nothing moves", () => {
    cluster = bootServing({ failback: "on", pingNodes: ["gateway"], isolation: "release" });
    cluster.cuts.add("master>cluster1").add("cluster1>gateway");
    expect(watch(10_000, notOneServes)).toBe(0);
    expect(runs("master")).toBe(true);
  });
});

describe("two nodes that served on both sides of a cut", () => {
  beforeEach(() => {
    cluster = bootServing({ failback: "on" });
    cluster.cut("master", "cluster1");
    cluster.run(3000);
  });

  it("one direction heals: the node that is unreachable stops its group", () => {
    cluster.cuts.delete("cluster1>master");
    expect(watch(3000, twoServe)).toBeLessThan(HALF_HEALED_MS);
    expect(runs("cluster1")).toBe(true);
  });

  it("the other direction heals: the node that is unreachable stops, even with the newer claim", () => {
    cluster.cuts.delete("master>cluster1");
    expect(watch(3000, twoServe)).toBeLessThan(HALF_HEALED_MS);
    expect(runs("master")).toBe(true);
  });
});

describe("an isolated node that is heard, and hears again just as its peer takes over", () => {
  const TRAVEL_MS = 60;

  it.each(["on", "off"] as const)("never serves beside that peer, auto_failback %s", (failback) => {
    for (let cutMs = DEAD_MS / 2; cutMs < 1.5 * DEAD_MS; cutMs += TRAVEL_MS / 3) {
      cluster = bootServing({ failback, pingNodes: ["gateway"], isolation: "release" });
      cluster.network.travelMs = [TRAVEL_MS, TRAVEL_MS];
      cluster.cuts.add("cluster1>master").add("master>gateway");
      cluster.run(cutMs);
      cluster.cuts.clear();
      expect(watch(DEAD_MS, twoServe), `after a cut of ${cutMs} ms`).toBe(0);
      expect(cluster.serving()).toHaveLength(1);
    }
  });
});
