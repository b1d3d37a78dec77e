// A resource that fails to stop: no other node starts it, not even after its node has left.
import { expect, it } from "vitest";
import { bootServing, SimulatedCluster } from "./simulated-cluster.js";

const BUSY = { ok: false, kind: "error", reason: "target is busy" } as const;

function stuck(): SimulatedCluster {
  const cluster = new SimulatedCluster();
  for (const name of cluster.names) cluster.start(name);
  cluster.until(() => cluster.stable(), 5000, "both are up");
  expect(cluster.serving()).toEqual(["master"]);
  cluster.failures.set("master nginx stop", BUSY);
  cluster.stop("master");
  cluster.until(() => cluster.left.has("master"), 30_000, "it has left");
  cluster.run(10_000);
  return cluster;
}

it("a resource that failed to stop starts on no other node until an operator confirms that the machine is off", () => {
  const cluster = stuck();
  expect(cluster.left.get("master")).toBe(false);
  expect(cluster.holders()).toEqual(["master"]);
  expect(cluster.view("cluster1").groups[0]?.why).toMatch(
    /^master could not stop it and .* `systole fence confirm master`$/,
  );
  cluster.kill("master", true);
  cluster.fenceBy("cluster1", "fence-confirm", "master");
  cluster.run(1000);
  expect(cluster.holders()).toEqual(["cluster1"]);
});

it("a resource that failed to stop is managed again when its node returns", () => {
  const cluster = stuck();
  cluster.failures.clear();
  cluster.start("master");
  cluster.run(10_000);
  expect(cluster.holders()).toHaveLength(1);
  expect(cluster.stable()).toBe(true);
});

it("a node that can be fenced is fenced after the first stop that fails", () => {
  const cluster = bootServing({ fencing: true });
  cluster.failures.set("master nginx stop", BUSY);
  cluster.operations.length = 0;
  cluster.request("master", "standby");
  cluster.until(() => cluster.holders().join() === "cluster1", 5000, "the other node serves");
  expect(cluster.operations.filter((one) => one === "master stop nginx")).toHaveLength(1);
  expect(cluster.node("master").alive).toBe(false);
});

it("a node is not fenced for the stop of a resource whose agent was missing at its start", () => {
  const cluster = bootServing({ fencing: true });
  const missing = { ok: false, kind: "not-here", reason: "there is no script" } as const;
  for (const action of ["start", "stop"]) cluster.failures.set(`cluster1 nginx ${action}`, missing);
  cluster.request("master", "standby");
  cluster.run(10_000);
  expect([cluster.serving(), cluster.node("cluster1").powered]).toEqual([["master"], true]);
});
