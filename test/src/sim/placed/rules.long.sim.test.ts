// Disabled groups, bans on promotion, changing attributes and constraints for a promotion, in running clusters.
import type { PlacementConstraint, RecordChange } from "@systole/core/ports";
import { MUST_SCORE } from "@systole/core/ports";
import { expect, it } from "vitest";
import type { SimulatedCluster } from "../simulated-cluster.js";
import { placed, reconfigure, whereabouts } from "./placed-cluster.js";

const NODES = ["alpha", "bravo", "charlie"] as const;
const db = { name: "db", promotable: { promoted: 1 } };

/** Agents prefer the nodes in their order. */
function running(
  groups: Parameters<typeof placed>[0]["groups"],
  constraints: readonly PlacementConstraint[] = [],
): SimulatedCluster {
  const cluster = placed({ nodes: NODES, groups, constraints });
  for (const [index, name] of NODES.entries()) {
    for (const resource of ["db", "db.2", "disk"])
      cluster.promotionScores.set(`${name} ${resource}`, 100 - index);
    cluster.start(name);
  }
  cluster.run(3000);
  return cluster;
}

/** Makes the change, and returns the answer and what the agents did until then. */
function changed(
  cluster: SimulatedCluster,
  change: RecordChange,
): { readonly reason: string | undefined; readonly done: readonly string[] } {
  const done: string[] = [];
  cluster.observers.push({
    done: ({ name }, resource, action) => {
      if (/^(start|stop|promote|demote)$/.test(action)) done.push(`${action} ${resource} ${name}`);
    },
  });
  const id = cluster.ask("charlie", { kind: "record", change });
  cluster.until(() => cluster.answers.has(id), 8000, "an answer");
  return { reason: cluster.answers.get(id)?.reason, done: [...done] };
}

function promoted(cluster: SimulatedCluster): readonly string[] {
  return NODES.filter((name) => cluster.node(name).alive).flatMap((name) =>
    [...cluster.node(name).promoted].map((resource) => `${resource} ${name}`),
  );
}

const banPromotion = (group: string, node: string): RecordChange => ({
  kind: "wish",
  wish: { kind: "ban", group, node, role: "promoted" },
});

it("a disabled group stops after those that need it, stays stopped when all nodes restart, and starts before them", () => {
  const groups = [{ name: "data", prefer: ["alpha"] }, { name: "web", prefer: ["bravo"] }, { name: "mail" }];
  const cluster = running(groups, [{ kind: "start-after", start: "web", after: "data" }]);
  expect(changed(cluster, { kind: "disable", group: "data", on: true })).toEqual({
    reason: "data is disabled, and runs nowhere",
    done: ["stop web bravo", "stop data alpha"],
  });
  for (const name of NODES) cluster.kill(name, true);
  for (const name of NODES) cluster.start(name);
  cluster.until(() => cluster.stable() && cluster.holders("mail").length === 1, 8000, "mail runs");
  const seen = cluster.view("charlie").groups.map(({ key, disabledBy }) => [key, disabledBy]);
  expect(Object.fromEntries(seen)).toEqual({ data: "data", web: "data", mail: undefined });
  expect(changed(cluster, { kind: "disable", group: "data", on: false }).done).toEqual([
    "start data alpha",
    "start web bravo",
  ]);
});

it("a disabled group can be enabled after it has left the configuration", () => {
  const cluster = running([{ name: "web" }, { name: "mail" }]);
  changed(cluster, { kind: "disable", group: "web", on: true });
  reconfigure(cluster, { groups: [{ name: "mail" }] });
  expect(changed(cluster, { kind: "disable", group: "web", on: false }).reason).toBe(
    "web is enabled, and runs nowhere",
  );
});

it("a ban on promotion demotes the copy and leaves it running, also when no other replica is left", () => {
  const cluster = running([db]);
  expect(changed(cluster, banPromotion("db", "alpha"))).toEqual({
    reason: "db is promoted on bravo",
    done: ["demote db alpha", "promote db bravo"],
  });
  changed(cluster, banPromotion("db", "charlie"));
  cluster.kill("bravo", true);
  cluster.run(8000);
  expect([promoted(cluster), cluster.holders("db")]).toEqual([[], ["alpha", "charlie"]]);
});

it("a group follows the attributes of its rules", () => {
  const rules = [
    { score: -MUST_SCORE, condition: { kind: "not", of: { kind: "defined", attribute: "pingd" } } },
    { score: "pingd" },
  ] as const;
  const cluster = running([{ name: "web", rules }]);
  const after = (node: string, value: string): string | undefined => {
    changed(cluster, { kind: "attribute", node, name: "pingd", value, untilReboot: true });
    cluster.run(2000);
    return whereabouts(cluster, "web")["web"];
  };
  expect([cluster.holders("web"), after("bravo", "100"), after("charlie", "200")]).toEqual([
    [],
    "bravo",
    "charlie",
  ]);
});

it("a promotion that comes after another one moves with it, in order", () => {
  const both = { role: "promoted", forPromotion: true } as const;
  const cluster = running(
    [db, { ...db, name: "disk" }],
    [
      { kind: "together", names: ["disk", "db"], ...both },
      { kind: "start-after", start: "db", after: "disk", ...both },
    ],
  );
  expect(changed(cluster, banPromotion("disk", "alpha")).done).toEqual([
    "demote db alpha",
    "demote disk alpha",
    "promote disk bravo",
    "promote db bravo",
  ]);
});

it("a promotion waits for the group that it needs, and its copies do not", () => {
  const cluster = running(
    [db, { name: "vm" }],
    [{ kind: "start-after", start: "db", after: "vm", forPromotion: true }],
  );
  const [node] = cluster.holders("vm");
  expect(changed(cluster, { kind: "disable", group: "vm", on: true }).done).toEqual([
    "demote db alpha",
    `stop vm ${node}`,
  ]);
});

it("several copies are promoted on one node if that is allowed", () => {
  const cluster = running([
    { name: "db", clone: { max: 6, perNode: 2 }, promotable: { promoted: 3, perNode: 2 } },
  ]);
  expect(promoted(cluster).toSorted()).toEqual(["db alpha", "db bravo", "db.2 alpha"]);
  changed(cluster, banPromotion("db", "alpha"));
  expect(promoted(cluster).toSorted()).toEqual(["db bravo", "db charlie", "db.2 bravo"]);
  cluster.run(500);
  expect(
    cluster
      .view("alpha")
      .groups.filter(({ role }) => role)
      .map(({ key }) => key),
  ).toEqual(["db@bravo", "db@bravo.2", "db@charlie"]);
});

it("a clone that counts copies outlasts one of them, and leaves a node before it", () => {
  const clones = ["base", "proxy"].map((name) => ({ name, clone: {} }));
  const cluster = running(clones, [{ kind: "start-after", start: "proxy", after: "base", copies: 1 }]);
  expect(
    changed(cluster, { kind: "wish", wish: { kind: "ban", group: "base", node: "alpha" } }).done,
  ).toEqual(["stop base alpha"]);
  const done: string[] = [];
  cluster.observers.push({
    ordered: (_node, resource, action) =>
      void (action === "stop" && done.push(`${resource} ${cluster.holders("proxy").length}`)),
  });
  changed(cluster, { kind: "mode", node: "bravo", mode: "standby" });
  expect(done).toEqual(["proxy 3", "base 2"]);
});
