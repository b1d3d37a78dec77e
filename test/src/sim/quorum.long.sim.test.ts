import { describe, expect, it } from "vitest";
import type { QuorumAnswer, QuorumQuestion } from "@systole/core/ports";
import {
  bootServing,
  DEAD_MS,
  longestMs,
  notOneServes,
  type SimOptions,
  SimulatedCluster,
  twoServe,
} from "./simulated-cluster.js";

let cluster: SimulatedCluster;

function boot(options: SimOptions): void {
  cluster = bootServing(options);
}

function runs(node: string): boolean {
  return cluster.serving().join() === node;
}

const watch = (durationMs: number, wrong: (serving: number) => boolean): number =>
  longestMs(cluster, durationMs, wrong);

describe("isolation: fence", () => {
  it("takes over no group before the missing node is fenced, also after its own start", () => {
    cluster = new SimulatedCluster({ isolation: "fence", fencing: true });
    cluster.switches.set("master", "fails");
    cluster.start("cluster1");
    cluster.run(8000);
    expect(cluster.holders()).toEqual([]);
    cluster.switches.clear();
  });

  it("takes over when the missing node is fenced", () => {
    boot({ isolation: "fence", fencing: true });
    cluster.kill("master", true);
    cluster.until(() => runs("cluster1"), DEAD_MS + 500, "cluster1 serves");
    expect(cluster.events.map(({ event }) => event.name)).toContain("fence.done");
  });
});

function majority({ nodes, alive }: QuorumQuestion): QuorumAnswer {
  return alive.length * 2 > nodes.length ? { kind: "granted" } : { kind: "denied" };
}

const THREE: SimOptions = {
  nodes: ["master", "cluster1", "cluster2"],
  isolation: "release",
  quorum: majority,
  failback: "off",
};

describe("a majority of three", () => {
  it("a node that is cut off stops its groups before the other two take over", () => {
    boot(THREE);
    cluster.isolate("master");
    expect(watch(3 * DEAD_MS, twoServe)).toBe(0);
    expect(runs("cluster1")).toBe(true);
    expect(cluster.view("master").isolation).toMatchObject({ rule: "denied" });
    cluster.heal();
    expect(watch(1000, notOneServes)).toBe(0);
  });

  it("with one node dead, the other two serve on while a few frames are lost", () => {
    boot(THREE);
    cluster.kill("cluster2", true);
    cluster.run(3 * DEAD_MS);
    cluster.cut("master", "cluster1");
    expect(watch(0.3 * DEAD_MS, notOneServes)).toBe(0);
    cluster.heal();
    expect(watch(2 * DEAD_MS, notOneServes)).toBe(0);
    expect(runs("master")).toBe(true);
  });

  it("of four: neither half serves when the cluster is cut in the middle", () => {
    boot({ ...THREE, nodes: ["master", "cluster1", "cluster2", "cluster3"] });
    for (const left of ["master", "cluster1"])
      for (const right of ["cluster2", "cluster3"]) cluster.cut(left, right);
    expect(watch(3 * DEAD_MS, twoServe)).toBe(0);
    expect(cluster.serving()).toEqual([]);
    cluster.heal();
    cluster.until(() => cluster.serving().length === 1, 1000, "one serves");
  });
});

describe("three nodes that have all lost contact", () => {
  const PAIRS = [
    ["master", "cluster1"],
    ["cluster1", "cluster2"],
    ["master", "cluster2"],
  ] as const;
  const resources = [{ name: "nginx", agent: "nginx" }];

  /** The last node is the home node of the group, so the first two take it soon after they hear each other. */
  function fallApart(seed: number): void {
    cluster = new SimulatedCluster({
      ...THREE,
      seed,
      failback: "on",
      groups: [{ key: "nginx", home: "cluster2", resources }],
    });
    for (const name of cluster.names) cluster.start(name);
    cluster.until(() => runs("cluster2") && cluster.stable(), 2000, "cluster2 serves");
    cluster.operationMs = 2; // Adding an address is faster than the next message of the third node.
    for (const [left, right] of PAIRS) cluster.cut(left, right);
    cluster.run(3 * DEAD_MS);
    expect(cluster.serving()).toEqual([]);
  }

  function mend([left, right]: (typeof PAIRS)[number]): void {
    cluster.cuts.delete(`${left}>${right}`);
    cluster.cuts.delete(`${right}>${left}`);
  }

  it.each(Array.from({ length: 20 }, (_, index) => index + 1))(
    "never serve a group twice when they hear each other again (seed %i)",
    (seed) => {
      fallApart(seed);
      let worstMs = 0;
      for (const pair of PAIRS) {
        mend(pair);
        worstMs = Math.max(worstMs, watch(Math.floor(cluster.random() * 40), twoServe));
      }
      expect(Math.max(worstMs, watch(3 * DEAD_MS, twoServe))).toBe(0);
      expect(runs("cluster2")).toBe(true);
    },
  );

  it("two that hear each other serve once they have waited for the third", () => {
    fallApart(1);
    mend(["master", "cluster1"]);
    cluster.run(DEAD_MS);
    expect(cluster.serving()).toEqual([]);
    cluster.until(() => cluster.serving().length === 1, 1500, "one of them serves");
  });
});

describe("a witness that grants to one node", () => {
  it("makes the denied owner stop its group, and the granted node serves it", () => {
    let holder = "cluster1";
    const quorum = ({ self }: QuorumQuestion): QuorumAnswer =>
      self === holder ? { kind: "granted", forMs: 2000 } : { kind: "denied", holder };
    boot({ isolation: "hold", quorum, failback: "off" });
    cluster.cut("master", "cluster1");
    expect(watch(3 * DEAD_MS, twoServe)).toBe(0);
    expect(runs("cluster1")).toBe(true);
    holder = "master";
    cluster.run(3000);
    expect(runs("master")).toBe(true);
  });

  it("makes an owner stop when its grant ends", () => {
    let silent = false;
    const quorum = (): QuorumAnswer | undefined =>
      silent ? { kind: "unreachable", reason: "gone" } : { kind: "granted", forMs: 1500 };
    boot({ isolation: "release", quorum });
    cluster.kill("cluster1", true);
    cluster.run(5000);
    expect(runs("master")).toBe(true);
    silent = true;
    cluster.until(() => cluster.serving().length === 0, 1600, "the groups to be stopped");
  });

  it("that never answers lets no isolated node serve", () => {
    boot({ isolation: "release", quorum: () => undefined });
    cluster.isolate("master");
    cluster.run(3 * DEAD_MS);
    expect(cluster.serving()).toEqual([]);
  });
});
