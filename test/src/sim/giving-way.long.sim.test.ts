// Nodes stop, so that the others would have no quorum: the active node must serve on, and stay the only one.
import type { QuorumAnswer, QuorumQuestion } from "@systole/core/ports";
import { beforeEach, describe, expect, it } from "vitest";
import {
  bootServing,
  longestMs,
  newWitness,
  notOneServes,
  SimulatedCluster,
  twoServe,
} from "./simulated-cluster.js";

describe("a node that stopped while the witness was away", () => {
  let cluster: SimulatedCluster;
  const witness = newWitness();

  beforeEach(() => {
    witness.away = false;
    cluster = new SimulatedCluster({ isolation: "release", witness });
    for (const name of cluster.names) cluster.start(name);
    cluster.until(() => cluster.stable(), 5000, "both are up");
    witness.away = true;
    cluster.stop("cluster1");
    cluster.until(() => cluster.left.has("cluster1"), 5000, "it has left");
  });

  /** Runs, and fails as soon as another node than `owner` serves. */
  const onlyServes = (owner: string, durationMs: number): void =>
    cluster.run(durationMs, () => expect(cluster.serving()).toEqual([owner]));

  it("takes no group after its next start, not even when it is cut off", () => {
    onlyServes("master", 20_000);
    expect(cluster.view("master").isolation).toMatchObject({ rule: "left-behind", serves: true });
    cluster.cut("master", "cluster1");
    witness.away = false;
    cluster.start("cluster1");
    onlyServes("master", 20_000);
    expect(cluster.view("cluster1").isolation).toMatchObject({ rule: "gave-way", serves: false });
    cluster.heal();
    onlyServes("master", 5000);
    expect(cluster.view("cluster1").isolation).toMatchObject({ rule: "in-company" });
  });

  it("takes over when a person confirms that the other node is off", () => {
    cluster.kill("master", true);
    witness.away = false;
    cluster.start("cluster1");
    cluster.run(20_000);
    expect(cluster.serving()).toEqual([]);
    cluster.fenceBy("cluster1", "fence-confirm", "master");
    cluster.until(() => cluster.serving().join() === "cluster1", 20_000, "it serves");
  });
});

describe.each([3, 4, 5])("the last of %i nodes with a majority", (count) => {
  const others = Array.from({ length: count - 1 }, (_, at) => `cluster${at + 1}`);
  const quorum = ({ nodes, alive }: QuorumQuestion): QuorumAnswer =>
    alive.length * 2 > nodes.length ? { kind: "granted" } : { kind: "denied" };
  let cluster: SimulatedCluster;

  beforeEach(() => {
    cluster = bootServing({ nodes: ["master", ...others], isolation: "release", failback: "off", quorum });
  });

  function stopOthers(): void {
    for (const name of others) {
      cluster.stop(name);
      expect(longestMs(cluster, 3000, notOneServes)).toBe(0);
      expect(cluster.left.has(name)).toBe(true);
    }
  }

  it("stays the only one when the others return behind a partition", () => {
    stopOthers();
    cluster.isolate("master");
    for (const name of others) cluster.start(name);
    expect(longestMs(cluster, 20_000, twoServe)).toBe(0);
    expect(cluster.serving()).toEqual(["master"]);
    cluster.heal();
    expect(longestMs(cluster, 5000, notOneServes)).toBe(0);
    // The votes are back with their nodes.
    cluster.isolate("master");
    expect(longestMs(cluster, 10_000, twoServe)).toBe(0);
    expect(cluster.serving()).toEqual(["cluster1"]);
  });

  it("serves on when the others stop at the same moment", () => {
    for (const name of others) cluster.stop(name);
    expect(longestMs(cluster, 10_000, notOneServes)).toBe(0);
  });

  it("takes each group over as soon as the last but one has stopped it", () => {
    const group = (key: string) => ({ key, home: "master", resources: [{ name: key, agent: "nginx" }] });
    const groups = [group("nginx"), group("slow")];
    cluster = bootServing({ nodes: ["master", ...others], groups, isolation: "release", quorum });
    for (const name of others.slice(1)) {
      cluster.stop(name);
      cluster.run(3000);
    }
    cluster.durationsMs.set("master slow stop", 10_000);
    cluster.stop("master");
    cluster.run(1000);
    expect([...cluster.node("cluster1").running]).toEqual(["nginx"]);
    cluster.run(15_000);
    expect([...cluster.node("cluster1").running]).toEqual(["nginx", "slow"]);
  });

  it("stops when the others fail", () => {
    for (const name of others) cluster.kill(name, true);
    cluster.run(5000);
    expect(cluster.serving()).toEqual([]);
  });
});
