// Tests a cluster of two modelled heartbeats: starts, stops, deaths, partitions, requests of operators and failures.
import { describe, expect, it } from "vitest";
import type { Failback } from "@systole/core/ports";
import { HeartbeatCluster, GROUPS, causeRandomFault, NODES } from "../testing/heartbeat-cluster.js";
import { History } from "./message-numbers.js";

function startedCluster(seed: number, failback: Failback = "on", fencing = false): HeartbeatCluster {
  const cluster = new HeartbeatCluster({ seed, failback, fencing });
  cluster.start("alpha");
  cluster.run(600);
  cluster.start("bravo");
  cluster.waitForOwners("alpha bravo");
  return cluster;
}

function stopNode(cluster: HeartbeatCluster, name: string): void {
  cluster.stop(name);
  cluster.until(() => !cluster.isAlive(name), 30_000, `${name} has left`);
}

describe.each(["on", "off", "legacy"] as const)("auto_failback %s", (failback) => {
  const ownersAfterReturn = failback === "off" ? "bravo bravo" : "alpha bravo";

  it("starts groups at home, hands them over when a node stops, and returns them unless it is off", () => {
    const cluster = startedCluster(1, failback);
    expect(cluster.nowMs > 10_000).toBe(failback !== "legacy");
    stopNode(cluster, "alpha");
    cluster.waitForOwners("bravo bravo");
    cluster.run(8000);
    cluster.start("alpha");
    cluster.waitForOwners(ownersAfterReturn);
    cluster.run(20_000);
    expect(cluster.owners()).toBe(ownersAfterReturn);
  });

  it("takes over only after the deadtime", () => {
    const cluster = startedCluster(2, failback);
    cluster.run(10_000);
    cluster.kill("alpha", true);
    cluster.run(4500);
    expect(cluster.owners()).toBe(" bravo");
    cluster.waitForOwners("bravo bravo", 2500);
    cluster.start("alpha");
    cluster.waitForOwners(ownersAfterReturn);
  });

  it("starts all groups on a node without a peer after initdead", () => {
    const cluster = new HeartbeatCluster({ seed: 3, failback });
    cluster.start("bravo");
    cluster.run(11_500);
    expect(cluster.owners()).toBe(" ");
    cluster.waitForOwners("bravo bravo");
  });

  it("runs all groups on both nodes during a partition, and restarts heartbeat on both afterwards", () => {
    const cluster = startedCluster(4, failback);
    const before = cluster.view("alpha").nodes.map(({ generation }) => generation);
    cluster.cutNetwork();
    cluster.waitForOwners("alpha+bravo alpha+bravo");
    cluster.run(5000);
    cluster.cuts.clear();
    const healedAtMs = cluster.nowMs;
    cluster.until(() => cluster.owners() === " ", 5000, "all groups are stopped");
    cluster.waitForOwners("alpha bravo");
    expect(cluster.nowMs - healedAtMs).toBeGreaterThan(9000);
    expect(cluster.view("alpha").nodes.map(({ generation }) => generation)).toEqual(
      before.map((generation) => generation + 1),
    );
  });
});

describe("a request of an operator", () => {
  it.each([
    ["standby", "alpha", "all", "bravo bravo"],
    ["standby", "alpha", "local", "bravo bravo"],
    ["standby", "alpha", "foreign", "alpha bravo"],
    ["standby", "bravo", "local", "alpha alpha"],
    ["takeover", "alpha", "all", "alpha alpha"],
    ["takeover", "alpha", "foreign", "alpha alpha"],
    ["takeover", "bravo", "foreign", "bravo bravo"],
    ["takeover", "bravo", "local", "alpha bravo"],
  ] as const)("%s on %s of %s groups moves them to %s", (kind, name, set, owners) => {
    const cluster = startedCluster(5, "off");
    cluster.request(name, kind, set);
    cluster.run(5000);
    expect(cluster.owners()).toBe(owners);
    expect(cluster.stable()).toBe(true);
  });

  it("for a standby is refused with auto_failback legacy", () => {
    const cluster = startedCluster(6, "legacy");
    cluster.request("alpha", "standby");
    cluster.run(5000);
    expect(cluster.owners()).toBe("alpha bravo");
    expect(cluster.events.some(({ event }) => event.name === "heartbeat.standby.refused")).toBe(true);
  });
});

describe("after a failure", () => {
  it("a group that cannot start stays stopped, and moves to the other node half a minute later", () => {
    const cluster = new HeartbeatCluster({ seed: 7 });
    cluster.failures.set("alpha web start", { ok: false, kind: "error", reason: "broken" });
    cluster.start("alpha");
    cluster.start("bravo");
    cluster.waitForOwners(" bravo");
    cluster.run(25_000);
    expect(cluster.owners()).toBe(" bravo");
    cluster.waitForOwners("bravo bravo", 10_000);
  });

  it("a node reboots when a resource does not stop after ten more attempts", () => {
    const cluster = startedCluster(8);
    cluster.failures.set("alpha web stop", { ok: false, kind: "error", reason: "stuck" });
    cluster.stop("alpha");
    cluster.until(() => !cluster.isAlive("alpha"), 15_000, "alpha is gone");
    expect(cluster.operations.filter((line) => line === "alpha stop web")).toHaveLength(11);
    cluster.waitForOwners("bravo bravo");
  });

  it("a dead node is fenced before its groups are taken over", () => {
    const cluster = startedCluster(9, "on", true);
    cluster.cutNetwork();
    cluster.waitForOwners("alpha alpha", 8000);
    expect(cluster.isAlive("bravo")).toBe(false);
  });

  it("a node that was frozen starts all groups, and the other node restarts itself", () => {
    const cluster = startedCluster(10);
    cluster.freeze("bravo");
    cluster.run(9000);
    cluster.thaw("bravo");
    cluster.until(() => cluster.owners() === "alpha+bravo alpha+bravo", 500, "both nodes run all groups");
    cluster.until(() => cluster.owners() === "bravo bravo", 3000, "alpha has stopped its groups");
    cluster.waitForOwners("alpha bravo");
  });

  it("both nodes keep all groups if one of them has started during the partition", () => {
    const cluster = startedCluster(12);
    cluster.kill("bravo", true);
    cluster.waitForOwners("alpha alpha");
    cluster.cutNetwork();
    cluster.start("bravo");
    cluster.waitForOwners("alpha+bravo alpha+bravo");
    cluster.cuts.clear();
    cluster.run(60_000);
    expect(cluster.owners()).toBe("alpha+bravo alpha+bravo");
    expect(cluster.events.some(({ event }) => event.name === "heartbeat.both.own")).toBe(false);
  });

  it("a node keeps at most 500 messages that were not acknowledged", () => {
    const history = new History();
    for (let seq = 1; seq <= 2000; seq += 1) history.add(seq, { fields: [] }, seq);
    expect(history.size).toBe(500);
  });
});

describe.each(["on", "off", "legacy"] as const)("after many random faults, auto_failback %s", (failback) => {
  it("each group is served by one node", () => {
    const wrong: string[] = [];
    // With legacy and lost frames, one of some hundred clusters ends with two owners: nodes do not tell each other what they hold, so heartbeat
    // cannot notice this.
    for (let seed = 1; seed <= 15; seed += 1) {
      const cluster = startedCluster(seed, failback);
      for (let count = 0; count < 8; count += 1) causeRandomFault(cluster);
      cluster.loss = 0;
      cluster.cuts.clear();
      cluster.run(10_000);
      for (const name of NODES) if (!cluster.isAlive(name)) cluster.start(name);
      cluster.run(80_000);
      if (GROUPS.some((group) => cluster.nodesOf(group).length !== 1))
        wrong.push(`seed ${seed}: ${cluster.owners()}`);
    }
    expect(wrong).toEqual([]);
  });
});
