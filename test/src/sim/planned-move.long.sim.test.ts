// Planned moves of a group whose resources can run on two nodes: the next node prepares them first, and the last one ends them after the move.
import { beforeEach, describe, expect, it } from "vitest";
import type { GroupSpec } from "@systole/core/ports";
import { longestMs, nobodyServes, SimulatedCluster, twoServe } from "./simulated-cluster.js";

const GROUP: GroupSpec = {
  key: "10.0.0.1",
  home: "master",
  resources: [
    { name: "10.0.0.1", agent: "ipaddr", canHandOver: true, isAddress: true },
    { name: "nginx", agent: "nginx", canHandOver: true },
  ],
};
const SOON_MS = 3000;

let cluster: SimulatedCluster;

const isServedBy = (node: string): boolean => cluster.serving().join() === node && cluster.stable();
const idle = (): readonly string[] => cluster.names.filter((name) => cluster.node(name).idle.size > 0);
const moves = (): readonly string[] => cluster.operations.filter((line) => !/ (status|announce) /.test(line));

/** Starts a cluster in which master serves. */
function boot(group = GROUP): void {
  cluster = new SimulatedCluster({ groups: [group] });
  for (const name of cluster.names) cluster.start(name);
  cluster.until(() => isServedBy("master"), SOON_MS, "master serves");
  cluster.run(500);
  cluster.operations.length = 0;
}

beforeEach(() => boot());

describe("a switchover", () => {
  it("prepares the next node, moves the group, and then ends what still runs on the last node", () => {
    cluster.request("master", "standby");
    cluster.until(() => isServedBy("cluster1") && idle().length === 0, SOON_MS, "the group has moved");
    expect(moves().slice(0, 10)).toEqual([
      "cluster1 warm 10.0.0.1",
      "cluster1 warm nginx",
      "master warm 10.0.0.1",
      "master warm nginx",
      "cluster1 start nginx",
      "cluster1 start 10.0.0.1",
      "master drain 10.0.0.1",
      "master drain nginx",
      "master stop nginx",
      "master stop 10.0.0.1",
    ]);
  });

  it("releases nothing while a third node that has just failed cannot confirm the claim", () => {
    cluster = new SimulatedCluster({ groups: [GROUP], nodes: ["master", "cluster1", "third"] });
    for (const name of cluster.names) cluster.start(name);
    cluster.until(() => isServedBy("master"), SOON_MS, "master serves");
    cluster.kill("third", true);
    cluster.move("master", GROUP.key, "cluster1");
    expect(longestMs(cluster, SOON_MS, nobodyServes)).toBeLessThan(100);
    expect(cluster.serving()).toEqual(["cluster1"]);
  });

  it.each<readonly [string, () => void, string]>([
    ["standby", () => void cluster.request("master", "standby"), "cluster1"],
    ["move", () => void cluster.move("cluster1", "10.0.0.1", "cluster1"), "cluster1"],
    ["stop", () => cluster.stop("master"), "cluster1"],
  ])("never has two nodes that serve, and leaves nothing running: %s", (_name, request, next) => {
    request();
    expect(longestMs(cluster, SOON_MS, twoServe)).toBe(0);
    expect([cluster.serving(), idle()]).toEqual([[next], []]);
  });

  it("keeps what the next node has prepared when that node makes the claim itself", () => {
    cluster.move("cluster1", "10.0.0.1", "cluster1");
    cluster.until(() => isServedBy("cluster1") && idle().length === 0, SOON_MS, "the group has moved");
    expect(moves()).not.toContain("cluster1 stop nginx");
    expect(moves()).toContain("master warm 10.0.0.1");
  });

  it("returns the group in the same way when its home node is back", () => {
    cluster.stop("master");
    cluster.until(() => isServedBy("cluster1"), SOON_MS, "master has left");
    cluster.run(500);
    cluster.operations.length = 0;
    cluster.start("master");
    cluster.until(() => isServedBy("master") && idle().length === 0, 3 * SOON_MS, "master serves again");
    const all = moves();
    const released = all.indexOf("cluster1 warm nginx");
    expect(all.slice(0, released)).toContain("master warm nginx");
    expect(all.indexOf("master start nginx")).toBeGreaterThan(released);
    expect(all.indexOf("cluster1 stop nginx")).toBeGreaterThan(all.indexOf("master start nginx"));
  });

  it("is called off if a service cannot be prepared", () => {
    cluster.failures.set("cluster1 nginx warm", { ok: false, kind: "error", reason: "no such file" });
    const id = cluster.request("master", "standby");
    cluster.run(SOON_MS);
    expect([cluster.answers.get(id)?.ok, idle()]).toEqual([false, []]);
    expect(moves().filter((line) => line.startsWith("master"))).toEqual([]);
  });

  it.each([
    ["an address", "10.0.0.1", () => void cluster.request("master", "standby")],
    ["a service, if the last node leaves", "nginx", () => cluster.stop("master")],
  ])("goes on without %s that cannot be prepared", (_name, resource, request) => {
    cluster.failures.set(`cluster1 ${resource} warm`, { ok: false, kind: "error", reason: "no such file" });
    request();
    expect(longestMs(cluster, 3 * SOON_MS, nobodyServes)).toBeLessThan(50);
    expect([cluster.serving(), idle()]).toEqual([["cluster1"], []]);
  });

  it("stops everything first, in order, if the last node cannot keep the address without answering for it", () => {
    cluster.failures.set("master 10.0.0.1 warm", { ok: false, kind: "error", reason: "no nftables" });
    cluster.request("master", "standby");
    cluster.until(() => isServedBy("cluster1"), SOON_MS, "the group has moved");
    expect(moves().filter((line) => line.startsWith("master"))).toEqual([
      "master warm 10.0.0.1",
      "master stop nginx",
      "master stop 10.0.0.1",
    ]);
  });

  it("stops everything first if the first resource cannot run on two nodes", () => {
    const [address, nginx] = GROUP.resources;
    boot({
      ...GROUP,
      resources: [{ name: "disk", agent: "Filesystem" }, address, nginx].flatMap((one) => one ?? []),
    });
    cluster.request("master", "standby");
    cluster.until(() => isServedBy("cluster1"), SOON_MS, "the group has moved");
    expect(moves().filter((line) => !line.includes(" warm "))).toEqual([
      "master stop nginx",
      "master stop 10.0.0.1",
      "master stop disk",
      "cluster1 start disk",
      "cluster1 start 10.0.0.1",
      "cluster1 start nginx",
    ]);
  });
});

describe("a failure during a switchover", () => {
  const MOVE_MS = 400;
  const EVERY_MS = 20;
  const moments = Array.from({ length: MOVE_MS / EVERY_MS }, (_, index) => index * EVERY_MS);

  it.each([
    ["the last node loses its power", "master", true],
    ["the next node loses its power", "cluster1", true],
    ["the daemon of the last node is killed", "master", false],
    ["the daemon of the next node is killed", "cluster1", false],
  ] as const)("leaves one node that serves and nothing else: %s", (_name, victim, loses) => {
    for (const afterMs of moments) {
      boot();
      cluster.request("master", "standby");
      cluster.run(afterMs);
      cluster.kill(victim, loses);
      cluster.run(SOON_MS);
      cluster.start(victim);
      cluster.run(2 * SOON_MS);
      expect([afterMs, cluster.holders().length, idle()]).toEqual([afterMs, 1, []]);
    }
  });

  it("leaves one node that serves: the nodes do not reach each other for a while", () => {
    for (const afterMs of moments) {
      boot();
      cluster.request("master", "standby");
      cluster.run(afterMs);
      cluster.cut("master", "cluster1");
      cluster.run(SOON_MS);
      cluster.heal();
      cluster.run(2 * SOON_MS);
      expect([afterMs, cluster.holders().length, idle()]).toEqual([afterMs, 1, []]);
    }
  });
});
