// Running nodes get other groups, all at the same time or one after the other.
import { beforeEach, describe, expect, it } from "vitest";
import type { GroupSpec } from "@systole/core/ports";
import { SimulatedCluster } from "./simulated-cluster.js";

const LONG_MS = 10_000;
const FORMER = " (as it was)";
const group = (key: string, home: string, ...resources: readonly string[]): GroupSpec => {
  return { key, home, resources: resources.map((name) => ({ name, agent: "lsb" })) };
};
const WEB = group("web", "alpha", "address", "nginx", "cache");
const MAIL = group("mail", "bravo", "postfix");
const NODES = ["alpha", "bravo", "charlie"];
let cluster: SimulatedCluster;

/** `changed`: resources that have changed but keep their names. */
function configure(node: string, groups: readonly GroupSpec[], ...changed: readonly string[]): void {
  const { running } = cluster.node(node);
  for (const name of changed) if (running.delete(name)) running.add(`${name}${FORMER}`);
  const former = Object.fromEntries(changed.map((name) => [name, `${name}${FORMER}`]));
  cluster.offer(cluster.node(node), { kind: "reconfigured", groups, former });
}

/** The starts and stops since the last call. */
function deeds(): readonly string[] {
  return cluster.operations.splice(0).filter((line) => / (start|stop) /.test(line));
}

function rest(): void {
  cluster.run(500);
  cluster.until(() => cluster.stable(), LONG_MS, `it rests: ${cluster.view("alpha").why}`);
}

beforeEach(() => {
  cluster = new SimulatedCluster({ nodes: NODES, groups: [WEB, MAIL] });
  for (const name of NODES) cluster.start(name);
  cluster.until(() => cluster.stable() && cluster.holders("cache").length === 1, 6 * LONG_MS, "it serves");
  cluster.run(1000);
  deeds();
});

describe("a new configuration", () => {
  it("changes no resource when it is the same, or when only intervals differ", () => {
    const quicker = WEB.resources.map((member) => ({ ...member, rules: { monitorEveryMs: 200 } }));
    for (const name of NODES) configure(name, [MAIL, { ...WEB, resources: quicker }]);
    cluster.operations.length = 0;
    cluster.run(1000);
    const looks = cluster.operations.filter((line) => line === "alpha status nginx").length;
    expect(looks).toBeGreaterThan(3);
    expect(deeds()).toEqual([]);
  });

  it("starts new groups and stops removed ones, and nothing else moves", () => {
    const print = group("print", "charlie", "cups");
    for (const name of NODES) configure(name, [WEB, print]);
    rest();
    expect(deeds().toSorted()).toEqual(["bravo stop postfix", "charlie start cups"]);
    expect(cluster.view("alpha").groups.map(({ key }) => key)).toEqual(["web", "print"]);
  });

  it("restarts a changed resource, and those started after it", () => {
    for (const name of NODES) configure(name, [WEB, MAIL], "nginx");
    rest();
    expect(deeds()).toEqual([
      "alpha stop cache",
      `alpha stop nginx${FORMER}`,
      "alpha start nginx",
      "alpha start cache",
    ]);
  });

  it("starts a resource that is appended to a group, and keeps the others even if it fails", () => {
    cluster.failures.set("alpha fresh start", { ok: false, kind: "error", reason: "no such file" });
    const longer = group("web", "alpha", "address", "nginx", "cache", "fresh");
    for (const name of NODES) configure(name, [longer, MAIL]);
    cluster.run(1000);
    expect(new Set(deeds())).toEqual(new Set(["alpha start fresh", "alpha stop fresh"]));
    expect(cluster.view("bravo").groups[0]?.why).toContain("no such file");
    cluster.failures.clear();
    rest();
    expect(cluster.holders("fresh")).toEqual(["alpha"]);
    expect(deeds().filter((line) => !line.endsWith("fresh"))).toEqual([]);
  });

  it("keeps a group on its node when its first resource changes, and with it its name", () => {
    const renamed = group("address2", "alpha", "address2", "nginx", "cache");
    for (const name of ["bravo", "alpha", "charlie"]) {
      configure(name, [renamed, MAIL]);
      cluster.run(1000);
    }
    rest();
    expect(deeds().filter((line) => !line.startsWith("alpha"))).toEqual([]);
    expect(cluster.holders("cache")).toEqual(["alpha"]);
    cluster.kill("alpha", true);
    cluster.until(() => cluster.holders("cache").length === 1, LONG_MS, "another node takes it");
  });
});

describe("while some nodes still have the old configuration", () => {
  const print = group("print", "charlie", "cups");

  it("a new group waits for the last node, and gives that reason", () => {
    configure("charlie", [WEB, MAIL, print]);
    configure("alpha", [WEB, MAIL, print]);
    cluster.run(3000);
    expect(cluster.holders("cups")).toEqual([]);
    expect(cluster.view("charlie").groups[2]?.why).toContain("bravo has not reported its groups yet");
    configure("bravo", [WEB, MAIL, print]);
    rest();
    expect(cluster.holders("cups")).toEqual(["charlie"]);
  });

  it("a removed group is not taken over by nodes that still have it", () => {
    configure("bravo", [WEB]);
    cluster.run(3000);
    expect(cluster.holders("postfix")).toEqual([]);
    configure("alpha", [WEB]);
    configure("charlie", [WEB]);
    rest();
    expect(deeds()).toEqual(["bravo stop postfix"]);
  });

  it("a group that is added again before it has stopped is started again", () => {
    for (const name of NODES) configure(name, [WEB]);
    cluster.run(3);
    for (const name of NODES) configure(name, [WEB, MAIL]);
    rest();
    expect(cluster.holders("postfix")).toHaveLength(1);
  });
});

it("a node that stops during a change leaves no resource running", () => {
  for (const name of NODES) configure(name, [MAIL], "postfix");
  cluster.stop("alpha");
  cluster.until(() => !cluster.node("alpha").alive, LONG_MS, "it has left");
  expect([...cluster.node("alpha").running]).toEqual([]);
  expect(cluster.left.get("alpha")).toBe(true);
});
