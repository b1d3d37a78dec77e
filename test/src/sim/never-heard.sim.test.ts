// A node that has never heard its peer asks the network for the group's address before it serves: with another key or a closed firewall, a
// running peer looks like a dead one. In these tests the daemons do not reach each other, but their hosts do.
import { beforeEach, describe, expect, it } from "vitest";
import type { GroupSpec } from "@systole/core/ports";
import { longestMs, notOneServes, SimulatedCluster, twoServe } from "./simulated-cluster.js";

const GROUPS: readonly GroupSpec[] = [
  {
    key: "10.0.0.1",
    home: "master",
    resources: [
      { name: "10.0.0.1", agent: "ipaddr", tellsElsewhere: true },
      { name: "nginx", agent: "nginx" },
    ],
  },
  { key: "disk", home: "cluster1", resources: [{ name: "disk", agent: "disk" }] },
];
/** Longer than initdead, and long enough for several questions. */
const LONG_ENOUGH_MS = 20_000;

let cluster: SimulatedCluster;
const serves = (node: string): boolean =>
  ["nginx", "disk"].every((name) => cluster.serving(name).join() === node);
const why = (name: string): string =>
  cluster
    .view(name)
    .groups.map((group) => group.why)
    .join("; ");
const asked = (): number =>
  cluster.operations.filter((line) => line === "cluster1 elsewhere 10.0.0.1").length;

function bootAlone(): void {
  cluster = new SimulatedCluster({ groups: GROUPS });
  cluster.start("master");
  cluster.until(() => serves("master"), 5000, "master serves alone");
}

/** Messages from before the cut have arrived. */
function startUnheard(): void {
  cluster.cut("master", "cluster1");
  cluster.run(1);
  cluster.start("cluster1");
}

describe("a node that has never heard its peer", () => {
  beforeEach(bootAlone);

  it("serves when no host answers for its address, after it has asked once", () => {
    expect(cluster.operations.filter((line) => line.includes("elsewhere"))).toEqual([
      "master elsewhere 10.0.0.1",
    ]);
  });

  it("starts nothing while another host answers, names it, and asks again every few seconds", () => {
    startUnheard();
    expect(longestMs(cluster, LONG_ENOUGH_MS, twoServe)).toBe(0);
    expect(serves("master")).toBe(true);
    expect(cluster.view("cluster1").why).toContain("master answers for 10.0.0.1");
    expect(why("cluster1").match(/master answers for 10.0.0.1/g)).toHaveLength(2);
    expect(asked()).toBeGreaterThan(3);
    expect(asked()).toBeLessThan(8);
    const told = cluster.events.filter(({ event }) => event.name === "group.elsewhere");
    expect(told).toHaveLength(1);
  });

  it("serves when that host no longer answers", () => {
    startUnheard();
    cluster.run(LONG_ENOUGH_MS);
    cluster.kill("master", true);
    cluster.until(() => serves("cluster1"), 6000, "cluster1 serves");
  });

  it("needs no answer once it hears its peer, and groups move only to their home node", () => {
    startUnheard();
    cluster.run(LONG_ENOUGH_MS);
    cluster.heal();
    expect(longestMs(cluster, 3000, notOneServes)).toBe(0);
    expect(cluster.serving()).toEqual(["master"]);
    expect(cluster.serving("disk")).toEqual(["cluster1"]);
    expect(cluster.stable()).toBe(true);
  });

  it("serves when an operator requests a takeover", () => {
    startUnheard();
    cluster.run(LONG_ENOUGH_MS);
    cluster.request("cluster1", "takeover");
    cluster.run(500);
    expect(cluster.serving()).toEqual(["master", "cluster1"]);
  });

  it("serves when the question fails", () => {
    cluster.failures.set("cluster1 10.0.0.1 elsewhere", { ok: false, kind: "timeout", reason: "no answer" });
    startUnheard();
    cluster.until(() => cluster.serving().includes("cluster1"), 5000, "cluster1 serves");
  });
});

describe("two nodes that start at once and do not reach each other", () => {
  it("only one of them ever serves", () => {
    cluster = new SimulatedCluster({ groups: GROUPS });
    cluster.cut("master", "cluster1");
    for (const name of cluster.names) {
      cluster.start(name);
      cluster.run(50);
    }
    expect(longestMs(cluster, LONG_ENOUGH_MS, twoServe)).toBe(0);
    expect(cluster.serving()).toHaveLength(1);
  });
});

it("a node that has heard its peer does not ask", () => {
  cluster = new SimulatedCluster({ groups: GROUPS });
  for (const name of cluster.names) cluster.start(name);
  cluster.until(() => cluster.serving().join() === "master" && cluster.stable(), 2000, "master serves");
  cluster.kill("master", true);
  cluster.until(() => serves("cluster1"), 2000, "cluster1 has taken over");
  expect(cluster.operations.filter((line) => line.includes("elsewhere"))).toEqual([]);
});
