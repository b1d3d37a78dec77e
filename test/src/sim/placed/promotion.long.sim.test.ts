import { beforeEach, describe, expect, it } from "vitest";
import type { SimulatedCluster } from "../simulated-cluster.js";
import { placed } from "./placed-cluster.js";

const NODES = ["alpha", "bravo", "charlie"] as const;
let cluster: SimulatedCluster;

beforeEach(() => {
  cluster = placed({
    nodes: NODES,
    groups: [{ name: "db", promotable: { promoted: 1 } }, { name: "address" }],
    constraints: [
      { kind: "together", names: ["db", "address"], role: "promoted" },
      { kind: "start-after", start: "address", after: "db", role: "promoted" },
    ],
  });
  for (const [index, name] of NODES.entries()) {
    cluster.promotionScores.set(`${name} db`, 100 - index);
    cluster.start(name);
  }
  cluster.until(() => cluster.stable() && cluster.holders("address").length === 1, 5000, "the address runs");
});

function promoted(): readonly string[] {
  return NODES.filter(
    (name) => cluster.node(name).running.has("db") && cluster.node(name).promoted.has("db"),
  );
}

describe("a promotable group", () => {
  it("runs on every node, and is promoted on the one with the highest score, where the groups that need it run", () => {
    expect(cluster.holders("db")).toEqual([...NODES]);
    expect(promoted()).toEqual(["alpha"]);
    expect(cluster.holders("address")).toEqual(["alpha"]);
    const view = cluster.view("charlie").groups.find(({ key }) => key === "db@alpha");
    expect(view).toMatchObject({ copyOf: "db", role: "promoted", owner: "alpha", state: "started" });
  });

  it("is promoted on another node when its node is lost, and never on two", () => {
    cluster.kill("alpha", true);
    cluster.until(() => promoted().length > 0, 5000, "another is promoted");
    expect(promoted()).toEqual(["bravo"]);
    cluster.until(() => cluster.holders("address").join() === "bravo", 2000, "the address follows");
  });

  it("is demoted before another node with a higher score is promoted", () => {
    cluster.promotionScores.set("charlie db", 500);
    cluster.run(11_000, () => expect(promoted().length).toBeLessThan(2));
    expect(promoted()).toEqual(["charlie"]);
    expect(cluster.holders("address")).toEqual(["charlie"]);
  });

  it("is restarted only after a group on another node that needs it has stopped", () => {
    const apart = placed({
      nodes: NODES,
      groups: [
        { name: "db", promotable: { promoted: 1 } },
        { name: "web", prefer: ["charlie"] },
      ],
      constraints: [{ kind: "start-after", start: "web", after: "db", role: "promoted" }],
    });
    for (const name of NODES) {
      apart.promotionScores.set(`${name} db`, name === "alpha" ? 100 : 1);
      apart.start(name);
    }
    apart.until(() => apart.stable() && apart.holders("web").join() === "charlie", 5000, "web runs");
    const done: string[] = [];
    apart.observers.push({
      done: ({ name }, resource, action) => void done.push(`${action} ${resource} on ${name}`),
    });
    const id = apart.ask("alpha", { kind: "restart", name: "db" });
    expect(apart.answerWithin(20_000, id)).toEqual({ ok: true, reason: "db@alpha was restarted" });
    const deeds = done.filter((one) => !one.startsWith("status "));
    expect(deeds.slice(0, 3)).toEqual(["stop web on charlie", "demote db on alpha", "stop db on alpha"]);
    apart.until(() => apart.stable() && apart.holders("web").join() === "charlie", 5000, "web runs again");
  });
});

describe("a primary whose node is in maintenance", () => {
  beforeEach(() => {
    const change = { kind: "mode", node: "alpha", mode: "maintenance" } as const;
    cluster.ask("bravo", { kind: "record", change });
    cluster.until(() => cluster.view("alpha").record?.modes["alpha"] === "maintenance", 5000, "maintenance");
    cluster.run(500);
  });

  const run = (ms: number): void => cluster.run(ms, () => expect(promoted().length).toBeLessThan(2));

  it.each([300, 700, 900, 1500, 5000])("has a successor if a cut of all nodes for %i ms demotes it", (ms) => {
    for (const name of NODES) cluster.isolate(name);
    run(ms);
    cluster.heal();
    run(10_000);
    expect(promoted()).toHaveLength(1);
    expect(cluster.holders("address")).toEqual(promoted());
  });

  it("is left as it is when it is stopped by hand", () => {
    cluster.node("alpha").running.delete("db");
    run(10_000);
    expect([promoted(), cluster.holders("address")]).toEqual([[], ["alpha"]]);
  });

  it("stays when its daemon is killed and started at once", () => {
    cluster.kill("alpha");
    cluster.start("alpha");
    run(10_000);
    expect([promoted(), cluster.operations.filter((one) => / (demote|promote) /.test(one))]).toEqual([
      ["alpha"],
      ["alpha promote db"],
    ]);
  });

  it("keeps its address when its daemon is killed and started at once", () => {
    cluster.kill("alpha");
    cluster.start("alpha");
    run(10_000);
    expect(cluster.holders("address")).toEqual(["alpha"]);
  });
});
