import type { RecordChange } from "@systole/core/ports";
import { describe, expect, it } from "vitest";
import { DEAD_MS, JoinedCluster, MACHINES } from "./joined-cluster.js";
import { agreementLife } from "./life.js";
import { isLinearizable } from "./linearizable.js";

const set = (value: string, name = "fact"): RecordChange => ({ kind: "cluster-attribute", name, value });
const DISABLE: RecordChange = { kind: "disable", group: "db", on: true };

class Cluster extends JoinedCluster {
  asked = (node: string, change: RecordChange) => this.answerTo(this.change(node, change));
  fact = (node: string) => this.record(node).clusterAttributes?.["fact"];
  settle = () => this.run(4 * DEAD_MS);

  lose(...names: string[]) {
    for (const name of names) this.kill(name, true);
    this.settle();
  }

  boot(names: string[], { empty = false } = {}) {
    for (const name of names) {
      if (empty) this.node(name).disk.lose();
      this.start(name);
    }
    this.settle();
  }
}

describe("with a majority", () => {
  it("a failover takes no longer while all disks are full, and no write is confirmed", () => {
    const [usual = 0, full = 0] = [5, Infinity].map((flushMs) => {
      const cluster = new Cluster("init", 3);
      for (const node of cluster.nodes.values()) node.flushMs = flushMs;
      const id = cluster.change("bravo", set("new"));
      cluster.run(100);
      cluster.kill("alpha", true);
      const tookMs = cluster.until(
        () => cluster.holders("web").length + cluster.holders("db").length === 2,
        5000,
        "failover",
      );
      expect(cluster.answerTo(id)).toBe(flushMs === 5 ? "done" : "unknown");
      return tookMs;
    });
    expect(usual).toBeGreaterThan(DEAD_MS / 2);
    expect(full).toBeLessThan(usual + 50);
  });

  it("another node leads while the disk of the coordinator is full", () => {
    const cluster = new Cluster("init", 3);
    cluster.node("alpha").flushMs = Infinity;
    expect(cluster.asked("alpha", set("one"))).toBe("done");
    cluster.settle();
    expect(cluster.view("alpha").agreement?.leader).toBe("bravo");
    expect(cluster.asked("alpha", set("two"))).toBe("done");
  });

  it("a stale node and an empty one start nothing, and say why, until the third is deleted by force", () => {
    const cluster = new Cluster("init", 3);
    cluster.lose("charlie");
    expect(cluster.asked("alpha", DISABLE)).toBe("done");
    cluster.lose("alpha", "bravo");
    cluster.start("charlie");
    cluster.boot(["bravo"], { empty: true });
    expect(cluster.asked("charlie", cluster.memberChange("charlie", { delete: ["alpha"] }))).toBe("not done");
    expect(cluster.holders("db")).toEqual([]);
    expect(cluster.view("charlie").agreement?.problem).toContain("bravo has lost its state");
    expect(
      cluster.asked("charlie", cluster.memberChange("charlie", { delete: ["alpha"], force: true })),
    ).toBe("done");
    cluster.settle();
    expect(cluster.holders("web")).toHaveLength(1);
  });

  it.each([3, 5])("the last node of %i serves after it has deleted the others by force", (size) => {
    const [cluster, gone] = [new Cluster("init", size), MACHINES.slice(1, size)];
    expect(cluster.asked("bravo", set("kept"))).toBe("done");
    cluster.lose(...gone);
    expect(cluster.asked("alpha", cluster.memberChange("alpha", { delete: gone, force: true }))).toBe("done");
    cluster.settle();
    expect([cluster.holders("web"), cluster.fact("alpha")]).toEqual([["alpha"], "kept"]);
  });

  it("goes on from the last disk when all nodes are back, and reports that", () => {
    const cluster = new Cluster("init", 3);
    cluster.asked("alpha", set("kept"));
    cluster.lose("alpha", "bravo");
    cluster.boot(["alpha", "bravo"], { empty: true });
    expect(cluster.asked("alpha", set("x", "other"))).toBe("done");
    expect(cluster.fact("alpha")).toBe("kept");
    expect(cluster.events.filter(({ event }) => event.name === "record.recovered")).toHaveLength(1);
  });

  it("the half that wins the tie changes the record", () => {
    const cluster = new Cluster("init", 4);
    cluster.lose("bravo", "delta");
    expect(cluster.asked("charlie", set("new"))).toBe("done");
  });

  it("seven of nine nodes vote, and others take the seats of lost ones", () => {
    const cluster = new Cluster("init", 9);
    expect(cluster.view("india").agreement?.voters).toEqual(MACHINES.slice(0, 7));
    cluster.lose("alpha", "bravo");
    cluster.settle();
    cluster.lose("charlie", "delta");
    expect(cluster.asked("india", set("new"))).toBe("done");
    expect(cluster.view("india").agreement?.voters).toEqual(MACHINES.slice(2));
  });

  it("a witness tells the node that was away", () => {
    const cluster = new Cluster("witness", 2);
    cluster.lose("bravo");
    expect(cluster.asked("alpha", DISABLE)).toBe("done");
    cluster.lose("alpha");
    cluster.operations.length = 0;
    cluster.boot(["bravo"]);
    expect(cluster.operations.filter((one) => one.includes(" start "))).toEqual(["bravo start web"]);
  });

  it("a node without its state leaves the lease to the node that can use it", () => {
    const cluster = new Cluster("witness", 2);
    cluster.lose("alpha", "bravo");
    cluster.cut("alpha", "bravo");
    cluster.boot(["alpha"], { empty: true });
    cluster.boot(["bravo"]);
    cluster.settle();
    expect(cluster.holders("web")).toEqual(["bravo"]);
    cluster.heal();
    cluster.settle();
    expect(cluster.asked("alpha", set("new"))).toBe("done");
  });

  it("a change for which the only voter has no room is refused, and blocks no other", () => {
    const cluster = new Cluster("etcd", 2);
    const text = `${cluster.files.get("alpha")}# ${"x".repeat(100_000)}`;
    expect(cluster.asked("alpha", { kind: "configuration", text })).toBe("not done");
    expect(cluster.asked("alpha", set("new"))).toBe("done");
  });

  it("a second machine cannot join under the name of a member", () => {
    const cluster = new Cluster("init", 3);
    const join = (key: string) =>
      cluster.asked("bravo", cluster.memberChange("bravo", { join: { node: "delta", key } }));
    expect([join("one"), join("two")]).toEqual(["done", "not done"]);
    expect(cluster.record("alpha")).toMatchObject({
      members: { delta: { keys: ["one"] } },
      modes: { delta: "standby" },
    });
  });
});

describe("two nodes alone", () => {
  function met(onAlpha: RecordChange[], onBravo: RecordChange[], { empty = false } = {}): Cluster {
    const cluster = new Cluster("init", 2);
    for (const change of [set("first"), DISABLE]) cluster.asked("alpha", change);
    cluster.lose("bravo");
    for (const change of onAlpha) expect(cluster.asked("alpha", change)).toBe("done");
    cluster.lose("alpha");
    cluster.boot(["bravo"], { empty });
    for (const change of onBravo) expect(cluster.asked("bravo", change)).toBe("done");
    cluster.boot(["alpha"]);
    expect(cluster.record("alpha")).toEqual(cluster.record("bravo"));
    return cluster;
  }

  it("keep what each has set and removed", () => {
    const record = met([set("a"), set("b"), set("c")], [{ ...DISABLE, on: false }]).record("alpha");
    expect([record.clusterAttributes, record.disabled, record.conflicts]).toEqual([
      { fact: "c" },
      undefined,
      undefined,
    ]);
  });

  it("keep both values of one setting until an operator chooses", () => {
    const cluster = met([set("a")], [set("b")]);
    const setting = "cluster-attribute fact";
    expect(cluster.record("bravo").conflicts).toEqual({
      [setting]: { kept: { by: "alpha", value: "a" }, other: { by: "bravo", value: "b" } },
    });
    expect(cluster.asked("bravo", { kind: "choose", setting, side: "other" })).toBe("done");
    expect([cluster.fact("alpha"), cluster.record("alpha").conflicts]).toEqual(["b", undefined]);
  });

  it("end a conflict when the setting gets a new value", () => {
    const cluster = met([set("a")], [set("b")]);
    cluster.asked("bravo", set("c"));
    expect(cluster.record("alpha").conflicts).toBeUndefined();
  });

  it("lose nothing to a node that has begun anew", () => {
    const { disabled, conflicts = {} } = met([], [set("b")], { empty: true }).record("alpha");
    expect([disabled, Object.keys(conflicts)]).toEqual([["db"], ["cluster-attribute fact"]]);
  });
});

it("the test of linearizability refuses a stale read, and lets an unknown write happen late or never", () => {
  const read = (expects: string, atMs: number) => ({ expects, startMs: atMs, endMs: atMs + 1 });
  const unknown = { writes: "new", startMs: 0, endMs: Infinity };
  expect(isLinearizable([{ ...unknown, endMs: 1 }, read("old", 2)], "old")).toBe(false);
  expect(isLinearizable([unknown, read("old", 2), read("new", 4)], "old")).toBe(true);
  expect(isLinearizable([unknown, read("new", 2), read("old", 4)], "old")).toBe(false);
});

it.each([
  ["a starting node that learns of a new member does not spin", 485],
  ["a join does not end a conflict about the configuration", 1318088367],
])("%s", (_, seed) => {
  expect(agreementLife(seed).complaints).toEqual([]);
});
