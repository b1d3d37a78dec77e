// The end of a main process makes its resource be monitored at once.
import { expect, it } from "vitest";
import { booted } from "./placed/placed-cluster.js";
import { boot, cluster, crash, moves, named, serves } from "./recovery-cluster.js";

const RARELY = { monitorEveryMs: 60_000 };

function reportEnd(node: string): void {
  cluster.offer(cluster.node(node), { kind: "process.ended", resource: "nginx" });
  cluster.run(500);
}

it("restarts a service long before its next monitor, also on a node at rest", () => {
  boot(RARELY);
  cluster.run(10_000);
  crash("master");
  reportEnd("master");
  expect(moves()).toEqual(["master stop nginx", "master start nginx"]);
  expect(serves("master")).toBe(true);
});

it("only monitors a service that has another main process", () => {
  boot(RARELY);
  reportEnd("master");
  expect(cluster.operations).toEqual(["master status nginx"]);
  expect(named("resource.failed")).toEqual([]);
});

it("does nothing for a resource that is not monitored, or does not run on the node", () => {
  boot({ monitorEveryMs: 0 });
  crash("master");
  reportEnd("master");
  reportEnd("cluster1");
  expect(cluster.operations).toEqual([]);
});

it("does nothing in maintenance", () => {
  const placed = booted({ nodes: ["alpha", "bravo"], groups: [{ name: "web", prefer: ["alpha"] }] });
  placed.ask("alpha", { kind: "record", change: { kind: "maintenance", on: true } });
  placed.run(2000);
  placed.operations.length = 0;
  placed.crash("alpha", "web");
  placed.offer(placed.node("alpha"), { kind: "process.ended", resource: "web" });
  placed.run(500);
  expect(placed.operations).toEqual([]);
});
