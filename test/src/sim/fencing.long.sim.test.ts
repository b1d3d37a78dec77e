// Fencing in whole clusters: which node fences which, and what waits for it.
import { beforeEach, describe, expect, it } from "vitest";
import { DEAD_MS, SimulatedCluster, type SimOptions } from "./simulated-cluster.js";

const RULES = { delayMs: {}, priorityDelayMs: 2000, retryMs: 1000, longestRetryMs: 8000, attempts: 0 };

let cluster: SimulatedCluster;

function boot(options: SimOptions = {}): void {
  cluster = new SimulatedCluster({ fencing: true, fencingRules: RULES, ...options });
  for (const name of cluster.names) cluster.start(name);
  cluster.until(() => cluster.holders().length === 1 && cluster.stable(), 20_000, "served");
}

const named = (name: string) =>
  cluster.events.filter(({ event }) => event.name === name).map(({ node }) => node);
const alive = () => [...cluster.nodes.values()].filter((node) => node.alive).map(({ name }) => name);

/** Runs, and fails as soon as a resource runs on two nodes. */
function runAlone(durationMs: number): void {
  cluster.run(durationMs, () => expect(cluster.holders().length).toBeLessThan(2));
}

beforeEach(() => boot());

it("a ping node that does not answer is not fenced, and no takeover waits for it", () => {
  cluster = new SimulatedCluster({ fencing: true, fencingRules: RULES, pingNodes: ["gateway"] });
  for (const name of cluster.names) cluster.cut(name, "gateway");
  for (const name of cluster.names) cluster.start(name);
  cluster.until(() => cluster.holders().join() === "master" && cluster.stable(), 20_000, "served");
  cluster.heal();
  cluster.run(2000);
  for (const name of cluster.names) cluster.cut(name, "gateway");
  cluster.run(3 * DEAD_MS);
  cluster.kill("master", true);
  cluster.until(() => cluster.holders().join() === "cluster1", 20_000, "taken over");
  const fenced = cluster.events.filter(({ event }) => event.name === "fence.needed");
  expect(fenced.map(({ event }) => event.fields["node"])).not.toContain("gateway");
});

describe.each<readonly [string, SimOptions]>([
  ["between Systole nodes", {}],
  ["in heartbeat's protocol", { asHeartbeats: true, failback: "off" }],
])("nodes that lose contact, %s", (_name, options) => {
  beforeEach(() => boot(options));

  it.each(["master", "cluster1"])("the node that serves, %s, fences the other and serves on", (owner) => {
    if (cluster.holders()[0] !== owner) {
      cluster.request(owner, "takeover");
      cluster.until(() => cluster.holders()[0] === owner && cluster.stable(), 20_000, "moved");
      cluster.run(3000);
    }
    if (cluster.holders()[0] !== owner) return;
    cluster.cut("master", "cluster1");
    runAlone(20_000);
    expect(alive()).toEqual([owner]);
    expect(cluster.holders()).toEqual([owner]);
  });

  it("a takeover waits while the power switch fails, hangs or is caught claiming success", () => {
    for (const behaviour of ["fails", "hangs", "caught"] as const) {
      cluster.switches.set("master", behaviour);
      if (cluster.nodes.get("master")?.alive === true) cluster.freeze("master");
      runAlone(15_000);
      expect(cluster.holders()).toEqual(["master"]);
      expect(cluster.view("cluster1").fencing).toMatchObject([{ node: "master" }]);
    }
    expect(named("fence.failed").length).toBeGreaterThan(3);
    cluster.switches.clear();
    runAlone(10_000);
    expect(cluster.holders()).toEqual(["cluster1"]);
    expect(cluster.view("cluster1").fencing).toBeUndefined();
  });

  it("a takeover continues when a person confirms that the node is off", () => {
    cluster.switches.set("master", "fails");
    cluster.kill("master", true);
    cluster.run(10_000);
    expect(cluster.holders()).toEqual([]);
    const id = cluster.fenceBy("cluster1", "fence-confirm", "master");
    expect(cluster.answers.get(id)).toMatchObject({ ok: true });
    cluster.until(() => cluster.holders()[0] === "cluster1", 1000, "taken over");
  });
});

describe("a node that was never reachable", () => {
  it("is fenced once, before any group starts", () => {
    cluster = new SimulatedCluster({ fencing: true, fencingRules: RULES });
    cluster.start("cluster1");
    cluster.until(() => cluster.holders()[0] === "cluster1", 20_000, "served");
    expect(named("fence.done")).toEqual(["cluster1"]);
    const fencedMs = cluster.events.find(({ event }) => event.name === "fence.done")?.atMs ?? Infinity;
    expect(cluster.nowMs).toBeGreaterThanOrEqual(fencedMs);
  });

  it("two nodes that start without hearing each other: the first in the configuration fences the other", () => {
    cluster = new SimulatedCluster({ fencing: true, fencingRules: RULES });
    cluster.cut("master", "cluster1");
    for (const name of cluster.names) cluster.start(name);
    runAlone(20_000);
    expect(alive()).toEqual(["master"]);
    expect(cluster.holders()).toEqual(["master"]);
  });
});

describe("three nodes", () => {
  beforeEach(() => boot({ nodes: ["master", "cluster1", "cluster2"] }));

  it("fence an unreachable node once, and both others know it", () => {
    cluster.kill("master");
    cluster.until(
      () => cluster.holders().filter((name) => name !== "master").length === 1,
      5000,
      "taken over",
    );
    cluster.run(5000);
    expect(named("fence.done").toSorted()).toEqual(["cluster1", "cluster2"]);
    expect(
      cluster.events.filter(({ event }) => event.name === "fence.done" && event.fields["by"] === "cluster2"),
    ).toEqual([]);
  });

  it("that are cut apart: the majority fences without delay", () => {
    cluster.cut("master", "cluster1");
    cluster.cut("master", "cluster2");
    runAlone(DEAD_MS + 1500);
    expect(alive()).toEqual(["cluster1", "cluster2"]);
    runAlone(3000);
    expect(cluster.holders()).toEqual(["cluster1"]);
  });

  it.each([
    ["has left", () => cluster.stop("cluster2")],
    ["was fenced", () => cluster.kill("cluster2", true)],
  ])(
    "of which one %s: a node that starts does not fence it, and gets its group back at once",
    (_why, end) => {
      end();
      cluster.run(10_000);
      cluster.stop("master");
      cluster.until(() => cluster.holders()[0] === "cluster1" && cluster.stable(), 5000, "handed over");
      const requested = named("fence.needed").length;
      cluster.start("master");
      let unservedMs = 0;
      cluster.run(20_000, () => (unservedMs += cluster.holders().length === 0 ? 1 : 0));
      expect(cluster.holders()).toEqual(["master"]);
      expect(named("fence.needed")).toHaveLength(requested);
      expect(unservedMs).toBeLessThan(500);
    },
  );

  describe.each([
    ["has left", (name: string) => cluster.stop(name)],
    ["was fenced", (name: string) => cluster.kill(name, true)],
  ])("of which one %s, and is back but heard by only one peer", (_why, end) => {
    /** Returns the number of fences that were needed before. */
    function comeBack(name: string, unheardBy: string): number {
      end(name);
      cluster.run(10_000);
      const needed = named("fence.needed").length;
      cluster.cuts.add(`${name}>${unheardBy}`);
      cluster.start(name);
      return needed;
    }

    it.each([
      ["cluster2", "master"],
      ["cluster2", "cluster1"],
      ["master", "cluster1"],
      ["master", "cluster2"],
    ])("%s is not fenced because %s misses its first frames", (name, unheardBy) => {
      const needed = comeBack(name, unheardBy);
      runAlone(DEAD_MS / 2);
      cluster.heal();
      runAlone(10_000);
      expect(alive()).toHaveLength(3);
      expect(named("fence.needed")).toHaveLength(needed);
      expect(cluster.holders()).toEqual(["master"]);
    });

    it("is fenced when that peer loses it too, and no group runs twice", () => {
      comeBack("master", "cluster1");
      runAlone(5 * DEAD_MS);
      expect(alive()).toHaveLength(3);
      cluster.cuts.add("master>cluster2");
      runAlone(10_000);
      expect(alive()).toEqual(["cluster1", "cluster2"]);
      expect(cluster.holders()).toHaveLength(1);
    });
  });

  it("that leave one after the other: the last one serves without waiting", () => {
    cluster.stop("master");
    cluster.until(() => cluster.holders()[0] === "cluster1", 5000, "handed over");
    cluster.stop("cluster1");
    cluster.until(() => cluster.holders()[0] === "cluster2", DEAD_MS, "handed over again");
  });
});

describe("a power switch that claims success and cannot report its status", () => {
  it("is reported when the node is reachable again, and one of the two owners stops", () => {
    cluster.switches.set("master", "lies");
    cluster.cut("master", "cluster1");
    cluster.switches.set("cluster1", "fails");
    cluster.until(() => cluster.holders().length === 2, 20_000, "the lie does its harm");
    cluster.heal();
    cluster.until(() => cluster.holders().length === 1, 2000, "settled");
    cluster.until(() => named("fence.lied").includes("cluster1"), 5000, "noticed");
  });
});

describe("systole fence", () => {
  it("switches off a running node, whose groups start elsewhere after deadtime", () => {
    const id = cluster.fenceBy("cluster1", "fence", "master");
    expect(cluster.answerWithin(1000, id)).toMatchObject({
      ok: true,
      reason: expect.stringContaining("master is fenced"),
    });
    expect(alive()).toEqual(["cluster1"]);
    cluster.until(
      () => cluster.holders()[0] === "cluster1",
      DEAD_MS + 1000,
      "taken over without another fence",
    );
    expect(named("fence.done")).toEqual(["cluster1"]);
    cluster.start("master");
    cluster.until(() => named("fence.node-back").includes("cluster1"), 3000, "the survivor notices");
  });

  it("refuses the node's own name and unknown nodes", () => {
    for (const node of ["cluster1", "nobody"]) {
      const id = cluster.fenceBy("cluster1", "fence", node);
      expect(cluster.answers.get(id)).toMatchObject({ ok: false });
    }
  });
});
