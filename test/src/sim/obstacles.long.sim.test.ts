// A group leaves a node that cannot serve it, under both policies.
import { describe, expect, it } from "vitest";
import { booted, placed } from "./placed/placed-cluster.js";
import { DEAD_MS, SimulatedCluster } from "./simulated-cluster.js";

const NODES = ["alpha", "bravo", "charlie"] as const;
const ADDRESS = "10.0.0.1";
const resources = [{ name: ADDRESS }, { name: "nginx" }];

function obstruct(cluster: SimulatedCluster, node: string, isObstructed = true): void {
  const obstacles = isObstructed ? [[ADDRESS, "eth0 has no link"] as const] : [];
  cluster.offer(cluster.node(node), { kind: "obstacles.changed", obstacles });
}

function settlesOn(cluster: SimulatedCluster, withinMs = DEAD_MS / 4): string {
  cluster.run(withinMs, () => expect(cluster.holders(ADDRESS).length).toBeLessThan(2));
  const holders = cluster.holders(ADDRESS).join();
  const operations = cluster.operations.filter((line) => / (start|stop) /.test(line)).length;
  cluster.run(15_000);
  expect(cluster.operations.filter((line) => / (start|stop) /.test(line))).toHaveLength(operations);
  expect(cluster.stable()).toBe(true);
  return holders;
}

const POLICIES = {
  haresources(failback: boolean): SimulatedCluster {
    const group = {
      key: "web",
      home: "alpha",
      resources: resources.map((one) => ({ ...one, agent: "dummy" })),
    };
    const cluster = new SimulatedCluster({
      nodes: NODES,
      groups: [group],
      failback: failback ? "on" : "off",
    });
    for (const name of NODES) cluster.start(name);
    cluster.until(() => cluster.stable(), 5000, "stable");
    return cluster;
  },
  placement: (failback: boolean): SimulatedCluster =>
    booted({
      nodes: NODES,
      groups: [{ name: "web", resources, prefer: NODES, failback: failback ? "auto" : "manual" }],
    }),
};

describe.each(Object.entries(POLICIES))("an obstacle with policy %s", (_, boot) => {
  it("moves the group at once to the next node without one, and back when it is gone", () => {
    const cluster = boot(true);
    obstruct(cluster, "bravo");
    expect(settlesOn(cluster)).toBe("alpha");
    obstruct(cluster, "alpha");
    expect(settlesOn(cluster)).toBe("charlie");
    const [view] = cluster.view("bravo").groups;
    expect(view?.why).toContain("alpha cannot serve it (eth0 has no link)");
    expect(view?.obstacles?.map(({ node }) => node)).toEqual(["alpha", "bravo"]);
    expect(view?.failures).toBeUndefined();
    obstruct(cluster, "alpha", false);
    expect(settlesOn(cluster)).toBe("alpha");
  });

  it("ends the failures of its resource also if it was never reported", () => {
    const cluster = boot(true);
    cluster.run(100);
    cluster.crash("alpha", ADDRESS);
    cluster.until(() => cluster.view("alpha").groups[0]?.failures !== undefined, 15_000, "a failure");
    cluster.offer(cluster.node("alpha"), { kind: "obstacles.changed", obstacles: [], passed: [ADDRESS] });
    cluster.run(1000);
    expect(settlesOn(cluster)).toBe("alpha");
    expect(cluster.view("bravo").groups[0]?.failures).toBeUndefined();
  });

  it("does not bring the group back without failback", () => {
    const cluster = boot(false);
    obstruct(cluster, "alpha");
    expect(settlesOn(cluster)).toBe("bravo");
    obstruct(cluster, "alpha", false);
    expect(settlesOn(cluster)).toBe("bravo");
  });

  it("leaves the group where it is while all nodes have one", () => {
    const cluster = boot(true);
    for (const name of NODES.toReversed()) {
      obstruct(cluster, name);
      expect(settlesOn(cluster)).toBe("alpha");
    }
    const id = cluster.move("alpha", "web", "bravo");
    expect([settlesOn(cluster), cluster.answers.get(id)?.ok]).toEqual(["alpha", false]);
    obstruct(cluster, "charlie", false);
    expect(settlesOn(cluster)).toBe("charlie");
  });

  it.each([
    { kind: "mode", node: "alpha", mode: "standby" },
    { kind: "wish", wish: { kind: "ban", group: "web", node: "alpha" } },
  ] as const)("on all other nodes refuses a $kind that would end the service", (change) => {
    const cluster = boot(true);
    const answer = (holder: string) => {
      cluster.run(200);
      const id = cluster.ask("bravo", { kind: "record", change });
      expect(settlesOn(cluster)).toBe(holder);
      return cluster.answers.get(id);
    };
    for (const name of ["bravo", "charlie"]) obstruct(cluster, name);
    expect(answer("alpha")).toMatchObject({ ok: false, reason: expect.stringContaining("eth0 has no link") });
    obstruct(cluster, "charlie", false);
    expect(answer("charlie")).toMatchObject({ ok: true });
  });

  it("is passed over when the serving node is lost, and when an operator names it", () => {
    const cluster = boot(true);
    obstruct(cluster, "bravo");
    cluster.run(200);
    const id = cluster.move("alpha", "web", "bravo");
    expect(settlesOn(cluster)).toBe("alpha");
    expect(cluster.answers.get(id)).toMatchObject({
      ok: false,
      reason: expect.stringContaining("eth0 has no link"),
    });
    cluster.kill("alpha", true);
    expect(settlesOn(cluster, 3 * DEAD_MS)).toBe("charlie");
  });
});

it("the delay of a failback counts from the end of the obstacle", () => {
  const cluster = booted({
    nodes: NODES,
    groups: [{ name: "web", resources, prefer: NODES, failback: { afterMs: 20_000 } }],
  });
  cluster.run(30_000);
  obstruct(cluster, "alpha");
  expect(settlesOn(cluster)).toBe("bravo");
  obstruct(cluster, "alpha", false);
  expect(settlesOn(cluster)).toBe("bravo");
  expect(settlesOn(cluster, 6000)).toBe("alpha");
});

it("the primary of a database follows its address to a node that can serve it", () => {
  const cluster = placed({
    nodes: NODES,
    groups: [{ name: "db", promotable: { promoted: 1 } }, { name: ADDRESS }],
    constraints: [
      { kind: "together", names: ["db", ADDRESS], role: "promoted" },
      { kind: "start-after", start: ADDRESS, after: "db", role: "promoted" },
    ],
  });
  for (const [index, name] of NODES.entries()) {
    cluster.promotionScores.set(`${name} db`, 100 - index);
    cluster.start(name);
  }
  cluster.until(() => cluster.stable() && cluster.holders(ADDRESS).join() === "alpha", 5000, "alpha serves");
  obstruct(cluster, "alpha");
  expect(settlesOn(cluster, DEAD_MS)).toBe("bravo");
  expect(NODES.filter((name) => cluster.node(name).promoted.has("db"))).toEqual(["bravo"]);
  obstruct(cluster, "charlie");
  cluster.run(200);
  const id = cluster.ask("bravo", {
    kind: "record",
    change: { kind: "mode", node: "bravo", mode: "standby" },
  });
  expect([settlesOn(cluster, DEAD_MS), cluster.answers.get(id)?.ok]).toEqual(["bravo", false]);
  obstruct(cluster, "bravo");
  expect(settlesOn(cluster, DEAD_MS)).not.toBe("");
});

it("is not shown for a node on which the group, or one that it must be with, never runs", () => {
  const cluster = booted({
    nodes: NODES,
    groups: [
      { name: "db", never: ["charlie"] },
      { name: "web", resources },
    ],
    constraints: [{ kind: "together", names: ["db", "web"] }],
  });
  const spare = cluster.holders(ADDRESS).includes("alpha") ? "bravo" : "alpha";
  for (const name of [spare, "charlie"]) obstruct(cluster, name);
  cluster.run(1000);
  const shown = cluster.view("charlie").groups.flatMap(({ obstacles = [] }) => obstacles);
  expect(shown.map(({ node }) => node)).toEqual([spare]);
});

it("every node sees which standby may not be promoted, and which peer does not reach it", () => {
  const cluster = placed({ nodes: NODES, groups: [{ name: "db", promotable: { promoted: 1 } }] });
  for (const [name, score] of [
    ["alpha", 100],
    ["bravo", 10],
    ["charlie", -1],
  ] as const) {
    cluster.promotionScores.set(`${name} db`, score);
    cluster.start(name);
  }
  cluster.run(5000);
  for (const name of NODES)
    expect(
      cluster.view(name).groups.flatMap(({ key, unfitToPromote }) => (unfitToPromote ? key : [])),
    ).toEqual(["db@charlie"]);
  cluster.cuts.add("charlie>bravo");
  cluster.run(3 * DEAD_MS);
  expect(NODES.map((name) => cluster.view(name).unheardBy)).toEqual([undefined, undefined, ["bravo"]]);
});
