// Two nodes and a witness: which connections are cut decides which node serves.
import { beforeEach, describe, expect, it } from "vitest";
import {
  bootServing,
  DEAD_MS,
  longestMs,
  MARGIN_MS,
  newWitness,
  nobodyServes,
  notOneServes,
  type SimulatedCluster,
  TTL_MS,
  twoServe,
} from "./simulated-cluster.js";
import type { SimulatedWitness } from "@systole/sim";

const HOUR_MS = 3_600_000;
let witness: SimulatedWitness;
let cluster: SimulatedCluster;

beforeEach(() => {
  witness = newWitness();
  cluster = bootServing({ isolation: "release", witness, failback: "off" });
});

const watch = (durationMs: number, wrong: (serving: number) => boolean): number =>
  longestMs(cluster, durationMs, wrong);

describe("while the nodes hear each other", () => {
  it("the witness gets no questions, and may be lost", () => {
    cluster.run(HOUR_MS / 60);
    expect(witness.asked).toBe(0);
    for (const name of cluster.names) cluster.cut(name, "witness");
    expect(watch(5 * DEAD_MS, notOneServes)).toBe(0);
    expect(cluster.view("master").isolation).toMatchObject({ rule: "in-company", serves: true });
  });
});

describe("when the nodes do not reach each other", () => {
  it.each(["master", "cluster1"])(
    "%s, which serves, continues to serve, and its peer starts nothing",
    (owner) => {
      if (owner === "cluster1") cluster.request("cluster1", "takeover");
      cluster.run(1000);
      expect(cluster.serving()).toEqual([owner]);
      cluster.operations.length = 0;
      cluster.cut("master", "cluster1");
      expect(watch(5 * TTL_MS, notOneServes)).toBe(0);
      expect(cluster.serving()).toEqual([owner]);
      expect(cluster.operations.filter((line) => / (start|stop) /.test(line))).toEqual([]);
      const other = owner === "master" ? "cluster1" : "master";
      expect(cluster.view(other).isolation).toMatchObject({ rule: "denied", serves: false });
    },
  );

  it.each(["master>cluster1", "cluster1>master"])(
    "nothing moves when only %s is cut, whichever node reaches the witness sooner",
    (way) => {
      for (let seed = 1; seed <= 10; seed += 1) {
        cluster = bootServing({ isolation: "release", witness: newWitness(), failback: "off", seed });
        cluster.operations.length = 0;
        cluster.cuts.add(way);
        cluster.run(2 * TTL_MS);
        cluster.heal();
        cluster.run(2 * DEAD_MS);
        expect(cluster.operations.filter((line) => / (start|stop) /.test(line))).toEqual([]);
      }
    },
  );

  it("nothing moves when they hear each other again, and the lease is returned", () => {
    cluster.cut("master", "cluster1");
    cluster.run(2 * TTL_MS);
    cluster.heal();
    expect(watch(2 * DEAD_MS, notOneServes)).toBe(0);
    cluster.request("cluster1", "takeover");
    cluster.run(500);
    cluster.cut("master", "cluster1");
    expect(watch(2 * TTL_MS, twoServe)).toBe(0);
    expect(cluster.serving()).toEqual(["cluster1"]);
  });

  it("nothing moves when one node hears its peer before it is heard itself", () => {
    cluster.cut("master", "cluster1");
    cluster.run(2 * TTL_MS);
    cluster.operations.length = 0;
    cluster.cuts.delete("cluster1>master");
    expect(watch(DEAD_MS - 100, notOneServes)).toBe(0);
    cluster.heal();
    expect(watch(3000, notOneServes)).toBe(0);
    expect(cluster.operations.filter((line) => / (start|stop) /.test(line))).toEqual([]);
  });

  it("and the active node dies, its peer serves when the lease has ended", () => {
    cluster.cut("master", "cluster1");
    cluster.run(2 * TTL_MS);
    cluster.kill("master", true);
    const tookMs = cluster.until(
      () => cluster.serving().join() === "cluster1",
      TTL_MS + 3 * DEAD_MS,
      "taken over",
    );
    expect(tookMs).toBeGreaterThan(MARGIN_MS);
  });

  it("and cannot reach the witness, none serves until the witness is back", () => {
    cluster.cut("master", "cluster1");
    cluster.run(TTL_MS);
    for (const name of cluster.names) cluster.cut(name, "witness");
    cluster.until(() => cluster.serving().length === 0, TTL_MS, "the groups to be stopped");
    expect(watch(2 * TTL_MS, (serving) => !nobodyServes(serving))).toBe(0);
    for (const name of cluster.names) {
      cluster.cuts.delete(`${name}>witness`);
      cluster.cuts.delete(`witness>${name}`);
    }
    cluster.until(() => cluster.serving().length === 1, 2 * TTL_MS, "one serves");
    expect(watch(2 * TTL_MS, notOneServes)).toBe(0);
  });
});

describe("a node that reaches neither its peer nor the witness", () => {
  it("stops its group before its peer takes over", () => {
    cluster.isolate("master");
    cluster.cut("master", "witness");
    expect(watch(DEAD_MS + 500, twoServe)).toBe(0);
    expect(cluster.serving()).toEqual(["cluster1"]);
    expect(cluster.view("cluster1").isolation).toMatchObject({ rule: "granted" });
    cluster.heal();
    expect(watch(3000, notOneServes)).toBe(0);
  });

  it("does the same when only the witness's answers are lost", () => {
    cluster.isolate("master");
    cluster.cuts.add("witness>master");
    expect(watch(3 * TTL_MS, twoServe)).toBe(0);
    expect(cluster.view("master").isolation).toMatchObject({ serves: false });
  });

  it("serves while it reaches the witness after its peer has died", () => {
    cluster.kill("cluster1", true);
    expect(watch(5 * TTL_MS, notOneServes)).toBe(0);
    cluster.cut("master", "witness");
    cluster.until(() => cluster.serving().length === 0, TTL_MS - MARGIN_MS + 50, "the groups to be stopped");
  });
});

describe("a witness that loses its records", () => {
  it("during a lease: the node that has it continues to serve, and no other node does", () => {
    cluster.cut("master", "cluster1");
    cluster.run(TTL_MS);
    witness.wipe();
    expect(watch(4 * TTL_MS, notOneServes)).toBe(0);
  });
});

describe("the number of questions to the witness", () => {
  it("is one for each half of a lease while a node is alone", () => {
    cluster.kill("cluster1", true);
    cluster.run(HOUR_MS / 10);
    const leases = HOUR_MS / 10 / ((TTL_MS - MARGIN_MS) / 2);
    expect(witness.asked).toBeGreaterThan(leases * 0.9);
    expect(witness.asked).toBeLessThan(leases * 1.1);
  });
});
