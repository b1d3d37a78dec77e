// A daemon that is replaced in time keeps the groups of a cluster with placement rules: ordered ones, copies, promoted ones, and those in maintenance.
import { expect, it } from "vitest";
import type { RecordChange } from "@systole/core/ports";
import { booted, whereabouts } from "./placed-cluster.js";

const NODES = ["alpha", "bravo", "charlie"] as const;

function started() {
  const cluster = booted({
    nodes: NODES,
    guardAfterMs: 700,
    monitorEveryMs: 500,
    groups: [
      { name: "disk", prefer: ["alpha"] },
      { name: "web", prefer: ["alpha"] },
      { name: "exporter", clone: {} },
      { name: "store", prefer: ["alpha"], promotable: { promoted: 1 } },
    ],
    constraints: [
      { kind: "start-after", start: "web", after: "disk" },
      { kind: "together", names: ["web", "disk"] },
    ],
  });
  for (const [index, name] of NODES.entries()) cluster.promotionScores.set(`${name} store`, 100 - index);
  cluster.run(5000);
  cluster.operations.length = 0;
  return cluster;
}

const changes = (operations: readonly string[]): readonly string[] =>
  operations.filter((one) => / (stop|promote|demote) /.test(one));

it.each(NODES)("nothing stops when the daemon of %s is replaced", (name) => {
  const cluster = started();
  const before = whereabouts(cluster, "disk", "web", "exporter", "store");
  expect(before).toMatchObject({ disk: "alpha", web: "alpha" });
  const promoted = (): readonly string[] => NODES.filter((node) => cluster.node(node).promoted.has("store"));
  const master = promoted();
  expect(master).toHaveLength(1);
  cluster.kill(name);
  cluster.run(300);
  cluster.start(name);
  cluster.run(5000);
  expect(changes(cluster.operations)).toEqual([]);
  expect(whereabouts(cluster, "disk", "web", "exporter", "store")).toEqual(before);
  expect(promoted()).toEqual(master);
  expect(cluster.stable()).toBe(true);
});

it("a group in maintenance stays in it", () => {
  const cluster = started();
  const record = (change: RecordChange): void => {
    const id = cluster.ask("bravo", { kind: "record", change });
    cluster.until(() => cluster.answers.has(id), 5000, "an answer");
  };
  record({ kind: "maintenance", on: true });
  cluster.kill("alpha");
  cluster.run(300);
  cluster.start("alpha");
  cluster.run(3000);
  expect(changes(cluster.operations)).toEqual([]);
  cluster.crash("alpha", "web");
  cluster.run(3000);
  expect(whereabouts(cluster, "disk", "web")).toEqual({ disk: "alpha", web: "" });
  record({ kind: "maintenance", on: false });
  cluster.run(3000);
  expect(whereabouts(cluster, "disk", "web")).toEqual({ disk: "alpha", web: "alpha" });
});
