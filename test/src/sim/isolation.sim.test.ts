import { beforeEach, describe, expect, it } from "vitest";
import {
  bootServing,
  DEAD_MS,
  KEEPALIVE_MS,
  longestMs,
  nobodyServes,
  notOneServes,
  type SimOptions,
  SimulatedCluster,
  twoServe,
} from "./simulated-cluster.js";

const PING: SimOptions = { isolation: "release", pingNodes: ["gateway"], failback: "off" };
const CUT_OFF = { carriers: [{ interface: "eth0", state: "lost" }] } as const;
const CONNECTED = { carriers: [{ interface: "eth0", state: "up" }] } as const;
let cluster: SimulatedCluster;

function boot(options: SimOptions): void {
  cluster = bootServing(options);
}

function runs(node: string): boolean {
  return cluster.serving().join() === node;
}

const watch = (durationMs: number, wrong: (serving: number) => boolean): number =>
  longestMs(cluster, durationMs, wrong);

function operationsOf(node: string, action: string): readonly string[] {
  return cluster.operations.filter((line) => line.startsWith(`${node} ${action} `));
}

describe("an isolated node, with a ping node", () => {
  beforeEach(() => boot(PING));

  it("stops its groups before its peer takes over, and two nodes never serve", () => {
    cluster.isolate("master");
    cluster.until(() => !cluster.serving().includes("master"), DEAD_MS, "master to stop its groups");
    expect(cluster.serving()).toEqual([]);
    expect(watch(2 * DEAD_MS, twoServe)).toBe(0);
    expect(runs("cluster1")).toBe(true);
    expect(cluster.view("master").isolation).toMatchObject({ rule: "released", serves: false });
    expect(cluster.view("cluster1").isolation).toMatchObject({ rule: "granted", serves: true });
  });

  it("is not isolated while it hears its peer, whether it reaches the ping node or not", () => {
    cluster.cut("master", "gateway");
    cluster.cut("cluster1", "gateway");
    expect(watch(5000, notOneServes)).toBe(0);
    expect(operationsOf("master", "stop")).toEqual([]);
  });

  it("after the heal there is one owner within a second, without a restart or a pause", () => {
    cluster.isolate("master");
    cluster.until(() => runs("cluster1"), 2 * DEAD_MS, "cluster1 serves");
    cluster.run(3000);
    const starts = cluster.operations.filter((line) => line.includes(" start ")).length;
    cluster.heal();
    expect(watch(1000, notOneServes)).toBe(0);
    expect(cluster.stable()).toBe(true);
    expect(cluster.view("master").groups[0]?.owner).toBe("cluster1");
    expect(cluster.operations.filter((line) => line.includes(" start "))).toHaveLength(starts);
  });

  it("after a partial heal it waits to hear its peer, although the ping node answers earlier", () => {
    cluster.isolate("master");
    cluster.until(() => runs("cluster1"), 2 * DEAD_MS, "cluster1 serves");
    cluster.run(3000);
    cluster.cuts.delete("master>gateway");
    cluster.cuts.delete("gateway>master");
    expect(watch(DEAD_MS, notOneServes)).toBe(0);
    cluster.heal();
    expect(watch(2 * DEAD_MS, notOneServes)).toBe(0);
    expect(runs("cluster1")).toBe(true);
  });

  it("after the heal its group returns with auto_failback on, and is never served twice", () => {
    boot({ ...PING, failback: "on" });
    cluster.isolate("master");
    cluster.until(() => runs("cluster1"), 2 * DEAD_MS, "cluster1 serves");
    cluster.heal();
    expect(watch(1000, twoServe)).toBe(0);
    expect(runs("master")).toBe(true);
  });

  it("serves on after its peer has died while it reaches the ping node, stops without it, and serves again with it", () => {
    cluster.kill("cluster1", true);
    cluster.run(3000);
    expect(runs("master")).toBe(true);
    cluster.cut("master", "gateway");
    cluster.until(() => cluster.serving().length === 0, DEAD_MS + KEEPALIVE_MS, "the groups to be stopped");
    cluster.heal();
    cluster.run(DEAD_MS);
    expect(cluster.serving()).toEqual([]);
    cluster.until(() => runs("master"), 5 * KEEPALIVE_MS, "serves again");
  });

  it("stops without the ping node even if its peer had left in order", () => {
    cluster.stop("cluster1");
    expect(watch(3000, nobodyServes)).toBe(0);
    cluster.cut("master", "gateway");
    cluster.until(() => cluster.serving().length === 0, DEAD_MS, "the groups to be stopped");
  });

  it("takes nothing when it starts without the ping node", () => {
    cluster = new SimulatedCluster(PING);
    cluster.cut("cluster1", "gateway");
    cluster.start("cluster1");
    cluster.run(10_000);
    expect(cluster.holders()).toEqual([]);
    expect(cluster.view("cluster1").why).toContain("no quorum, so another node may be serving");
    cluster.heal();
    cluster.until(() => runs("cluster1"), DEAD_MS + 5 * KEEPALIVE_MS, "serves with it");
  });

  it("both nodes serve when they lose only each other: a quorum that grants to one side would prevent it", () => {
    cluster.cut("master", "cluster1");
    cluster.run(3000);
    expect(cluster.serving()).toEqual(["master", "cluster1"]);
  });

  it("a node that does not reach its peer but is heard gives its groups to it", () => {
    cluster.cuts.add("cluster1>master").add("master>gateway");
    cluster.until(() => runs("cluster1"), DEAD_MS + 10 * KEEPALIVE_MS, "cluster1 serves");
    expect(watch(3000, notOneServes)).toBe(0);
    cluster.heal();
    cluster.run(1000);
    expect(runs("cluster1") && cluster.stable()).toBe(true);
  });
});

describe("a node without a carrier", () => {
  it("stops its groups at once, and its peer takes over after deadtime", () => {
    boot(PING);
    cluster.isolate("master");
    cluster.observe("master", CUT_OFF);
    cluster.until(
      () => cluster.serving().length === 0,
      2 * cluster.operationMs + 5,
      "master to stop its groups",
    );
    expect(watch(2 * DEAD_MS, twoServe)).toBe(0);
    expect(runs("cluster1")).toBe(true);
    cluster.heal();
    cluster.observe("master", CONNECTED);
    expect(watch(1000, notOneServes)).toBe(0);
  });

  it("serves again when the carrier returns before deadtime and it has heard its peer", () => {
    boot(PING);
    cluster.isolate("master");
    cluster.observe("master", CUT_OFF);
    cluster.run(300);
    cluster.heal();
    cluster.observe("master", CONNECTED);
    cluster.until(() => runs("master"), 3 * KEEPALIVE_MS, "master serves again");
    expect(watch(3000, notOneServes)).toBe(0);
    expect(operationsOf("cluster1", "start")).toEqual([]);
  });

  it("keeps its groups and takes none with `isolation: hold`", () => {
    boot({ isolation: "hold" });
    cluster.isolate("cluster1");
    cluster.observe("cluster1", CUT_OFF);
    cluster.run(5000);
    expect(runs("master")).toBe(true);
    expect(cluster.view("cluster1").isolation).toMatchObject({ rule: "cut-off-held" });
  });

  it("fences no node", () => {
    boot({ isolation: "hold", fencing: true });
    cluster.isolate("cluster1");
    cluster.observe("cluster1", CUT_OFF);
    cluster.run(5000);
    const fences = cluster.events.filter(
      ({ node, event }) => node === "cluster1" && event.name === "fence.done",
    );
    expect(fences).toEqual([]);
    cluster.heal();
    cluster.observe("cluster1", CONNECTED);
    cluster.run(2000);
    expect(runs("master") && cluster.stable()).toBe(true);
  });
});

describe("a node that stood still for longer than deadtime", () => {
  it("stops its groups, and starts none before it knows the owner", () => {
    boot(PING);
    cluster.freeze("master");
    cluster.run(9000);
    expect(runs("cluster1")).toBe(true);
    cluster.operations.length = 0;
    cluster.thaw("master");
    expect(cluster.operations).toContain("master stop nginx");
    expect(watch(3000, twoServe)).toBeLessThan(3 * cluster.operationMs);
    expect(operationsOf("master", "start")).toEqual([]);
    expect(runs("cluster1")).toBe(true);
  });

  it("serves again when it has heard that no other node does", () => {
    boot({ ...PING, isolation: "hold" });
    cluster.kill("cluster1", true);
    cluster.run(3000);
    cluster.freeze("master");
    cluster.run(5000);
    cluster.start("cluster1");
    cluster.run(100);
    cluster.thaw("master");
    cluster.until(() => cluster.serving().length === 0, 100, "the groups to be stopped");
    cluster.until(() => cluster.serving().length === 1, 5000, "one of them serves");
    expect(watch(5000, notOneServes)).toBe(0);
  });

  it("that is isolated afterwards waits for deadtime, and then follows the setting `isolation`", () => {
    boot({ isolation: "hold", failback: "off" });
    cluster.freeze("master");
    cluster.run(4000);
    cluster.isolate("master");
    cluster.thaw("master");
    cluster.run(DEAD_MS - 50);
    expect(cluster.serving()).toEqual(["cluster1"]);
    expect(cluster.view("master").isolation).toMatchObject({ rule: "returned", serves: false });
    cluster.run(300);
    expect(cluster.serving()).toEqual(["master", "cluster1"]);
  });

  it("does the same after its machine was suspended, even if no timer was late", () => {
    boot(PING);
    cluster.observe("master", { ...CONNECTED, suspendedMs: 0 });
    cluster.operations.length = 0;
    cluster.observe("master", { ...CONNECTED, suspendedMs: 5 * DEAD_MS });
    cluster.until(() => cluster.serving().length === 0, 50, "the groups to be stopped");
    expect(cluster.view("master").self).toMatchObject({ suspendedMs: 5 * DEAD_MS });
    cluster.until(() => runs("master"), 1000, "serves again, for the other has taken nothing");
  });

  it("changes nothing when the standstill was shorter than deadtime", () => {
    boot(PING);
    cluster.freeze("master");
    cluster.run(DEAD_MS - 2 * KEEPALIVE_MS);
    cluster.thaw("master");
    expect(watch(2000, notOneServes)).toBe(0);
    expect(operationsOf("master", "stop")).toEqual([]);
  });
});
