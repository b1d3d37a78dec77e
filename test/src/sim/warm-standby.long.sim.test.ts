// The next node runs the services that may run twice before it is needed, and the last one stops them after it has let the group go.
import type { GroupSpec, PlacementConstraint, RecordChange } from "@systole/core/ports";
import { befall, unrest } from "@systole/sim";
import { describe, expect, it } from "vitest";
import { configured } from "./placed/placed-cluster.js";
import { DEAD_MS, SimulatedCluster } from "./simulated-cluster.js";

const NODES = ["alpha", "bravo", "charlie"];
const IP = { name: "ip", agent: "ipaddr", isAddress: true, canHandOver: true };
const NGINX = { name: "nginx", agent: "nginx", canHandOver: true };
const DISK = { name: "disk", agent: "disk" };

function started(
  isPlaced: boolean,
  web: Partial<GroupSpec>,
  constraints: PlacementConstraint[] = [],
  others = ["other"],
) {
  const groups = [
    { key: "web", home: "alpha", resources: [IP, NGINX], ...web },
    ...others.map((key) => ({ key, home: "alpha", resources: [{ name: key, agent: "other" }] })),
  ];
  const { placement } = configured({
    nodes: NODES,
    groups: groups.map(({ key, resources }) => ({ name: key, resources, prefer: NODES })),
    constraints,
  });
  const cluster = new SimulatedCluster({
    nodes: NODES,
    guardAfterMs: 700,
    groups,
    ...(isPlaced && { placement }),
  });
  for (const name of NODES) cluster.start(name);
  cluster.run(4000);
  expect(cluster.holders("ip")).toEqual(["alpha"]);
  cluster.operations.length = 0;
  const warm = () => NODES.filter((name) => cluster.node(name).alive && cluster.node(name).idle.size > 0);
  const steps = (node: string) =>
    cluster.operations.flatMap(
      (line) => new RegExp(`${node} ((warm|start|stop) (ip|nginx))`).exec(line)?.[1] ?? [],
    );
  const record = (change: RecordChange) => {
    cluster.ask("charlie", { kind: "record", change });
    cluster.run(4000);
  };
  return { cluster, warm, steps, record };
}

it("with more groups than one step places, a warm service stays, and all groups fail over", () => {
  const names = Array.from({ length: 250 }, (_, at) => `g${at}`);
  const { cluster, warm, steps, record } = started(true, { warm: true }, [], names);
  record({ kind: "mode", node: "charlie", mode: "standby" });
  expect([warm(), steps("bravo")]).toEqual([["bravo"], []]);
  cluster.kill("alpha", true);
  cluster.run(2 * DEAD_MS);
  expect(new Set(["ip", ...names].map((name) => cluster.holders(name).join()))).toEqual(new Set(["bravo"]));
  expect(steps("bravo")).toEqual(["start ip", "start nginx"]);
});

describe.each([
  ["haresources", false],
  ["placement", true],
])("with policy %s", (_, isPlaced) => {
  it("the next node starts the service before the owner is dead, and the address after that", () => {
    const { cluster, warm, steps } = started(isPlaced, {});
    expect(warm()).toEqual([]);
    cluster.kill("alpha", true);
    cluster.run(0.8 * DEAD_MS);
    expect([warm(), cluster.holders("ip")]).toEqual([["bravo"], []]);
    cluster.run(DEAD_MS);
    expect([steps("bravo"), steps("charlie")]).toEqual([["warm nginx", "start ip", "start nginx"], []]);
  });

  it("the next node stops the service when the owner is reachable again", () => {
    const { cluster, warm, steps } = started(isPlaced, {});
    cluster.cuts.add("alpha>bravo");
    cluster.run(0.7 * DEAD_MS);
    cluster.heal();
    cluster.run(DEAD_MS);
    expect([steps("alpha"), steps("bravo"), warm()]).toEqual([[], ["warm nginx", "stop nginx"], []]);
  });

  it("a service that does not start early is no failure, and starts at the takeover", () => {
    const { cluster, steps } = started(isPlaced, {});
    cluster.failures.set("bravo nginx warm", { ok: false, kind: "error", reason: "cannot bind" });
    cluster.kill("alpha", true);
    cluster.run(2 * DEAD_MS);
    expect(steps("bravo")).toEqual(["warm nginx", "stop nginx", "start ip", "start nginx"]);
    expect(cluster.view("bravo").groups[0]).toMatchObject({ owner: "bravo", state: "started" });
    expect(cluster.view("bravo").groups[0]?.failures).toBeUndefined();
  });

  it.each([
    ["after a resource that cannot run twice", { resources: [IP, DISK, NGINX], warm: true }],
    ["with `warm: false`", { warm: false }],
  ])("nothing starts early %s", (_when, web) => {
    const { cluster, warm } = started(isPlaced, web);
    cluster.kill("alpha", true);
    cluster.run(2 * DEAD_MS, () => expect(warm()).toEqual([]));
  });

  it("with `warm`, the service follows the next node in line, and ends with the group", () => {
    const { warm, record } = started(isPlaced, { warm: true });
    expect(warm()).toEqual(["bravo"]);
    record({ kind: "mode", node: "bravo", mode: "standby" });
    expect(warm()).toEqual(["charlie"]);
    record({ kind: "mode", node: "bravo", mode: "online" });
    record({ kind: "wish", wish: { kind: "move", group: "web", node: "bravo" } });
    expect(warm()).toEqual(["alpha"]);
    record({ kind: "disable", group: "web", on: true });
    expect(warm()).toEqual([]);
  });

  it("with `warm`, every node sees where the service waits, or why not, and it is started again and again", () => {
    const { cluster, warm, steps } = started(isPlaced, { warm: true });
    const seen = () => NODES.map((name) => cluster.view(name).groups[0]?.warmStandby);
    expect(seen()).toEqual(NODES.map(() => ({ node: "bravo", state: "started" })));
    cluster.failures.set("bravo nginx warm", { ok: false, kind: "error", reason: "cannot bind" });
    cluster.run(15_000);
    const reason = "nginx failed (cannot bind)";
    expect(seen()).toEqual(NODES.map(() => ({ node: "bravo", state: "failed", reason })));
    expect([steps("bravo"), warm()]).toEqual([["warm nginx", "stop nginx", "warm nginx", "stop nginx"], []]);
    cluster.failures.clear();
    cluster.run(31_000);
    expect([seen()[0]?.state, warm(), steps("alpha")]).toEqual(["started", ["bravo"], []]);
  });

  it("maintenance and a new daemon leave a warm service running, and a node that leaves stops it", () => {
    const { cluster, warm, steps, record } = started(isPlaced, { warm: true });
    record({ kind: "maintenance", on: true });
    record({ kind: "maintenance", on: false });
    befall(cluster, { kind: "replace", node: "bravo", afterMs: 10 }, undefined);
    cluster.run(4000);
    expect([warm(), steps("bravo").includes("stop nginx")]).toEqual([["bravo"], false]);
    cluster.ask("bravo", { kind: "stop" });
    cluster.run(4000);
    expect([cluster.node("bravo").idle.size, warm()]).toEqual([0, ["charlie"]]);
  });

  it("a node in maintenance keeps its warm service, and one node stands by when that has ended", () => {
    const { cluster, warm, record } = started(isPlaced, { warm: true });
    record({ kind: "mode", node: "bravo", mode: "maintenance" });
    expect([warm(), unrest(cluster)]).toEqual([["bravo", "charlie"], []]);
    record({ kind: "mode", node: "bravo", mode: "online" });
    expect([warm(), unrest(cluster)]).toEqual([["bravo"], []]);
    cluster.node("charlie").idle.add("nginx");
    expect(unrest(cluster)).toContain("nginx runs on charlie without serving its group");
  });

  it("a takeover does not wait for the stop of the service on a node whose address has no link", () => {
    const { cluster, steps } = started(isPlaced, {});
    cluster.durationsMs.set("alpha nginx stop", 5000);
    cluster.offer(cluster.node("alpha"), { kind: "obstacles.changed", obstacles: [["ip", "no link"]] });
    cluster.run(150, () => expect(cluster.holders("ip").length).toBeLessThan(2));
    expect([cluster.holders("ip"), steps("alpha")]).toEqual([["bravo"], ["stop nginx", "stop ip"]]);
    cluster.run(6000);
    expect(cluster.holders("nginx")).toEqual(["bravo"]);
  });
});

it("the services of a group that a constraint names run only while it does", () => {
  const { cluster, warm, steps } = started(true, { warm: true }, [
    { kind: "start-after", start: "web", after: "other" },
  ]);
  cluster.offer(cluster.node("alpha"), { kind: "obstacles.changed", obstacles: [["ip", "no link"]] });
  cluster.run(DEAD_MS, () => expect(warm()).toEqual([]));
  expect(steps("alpha")).toEqual(["stop nginx", "stop ip"]);
});
