// Of two nodes that lose contact, only one may fence the other: the one that runs more groups, or else the first.
import { describe, expect, it } from "vitest";
import { SimulatedCluster } from "../simulated-cluster.js";
import { configured } from "./placed-cluster.js";

const nodes = ["alpha", "bravo"] as const;
const fencingRules = { delayMs: {}, priorityDelayMs: 2000, retryMs: 1000, longestRetryMs: 8000, attempts: 0 };

/** Each group runs on the named node, or is disabled. */
const LAYOUTS: readonly (readonly [survivor: string, places: readonly string[]])[] = [
  ["alpha", ["alpha"]],
  ["bravo", ["bravo"]],
  ["alpha", ["disabled"]],
  ["alpha", ["alpha", "bravo"]],
  ["alpha", ["alpha", "bravo", "disabled"]],
  ["bravo", ["bravo", "disabled"]],
  ["alpha", ["alpha", "disabled", "disabled"]],
  ["bravo", ["alpha", "bravo", "bravo", "disabled"]],
];

describe.each([[[]], [["alpha"]], [["bravo"]], [nodes]])(
  "a cut as the daemons of %j are replaced",
  (replaced) => {
    it.each(LAYOUTS)("leaves %s if the groups are at %j", (survivor, places) => {
      const groups = places.map((place, index) => ({
        name: `group${index}`,
        prefer: [place === "disabled" ? "alpha" : place],
      }));
      const cluster = new SimulatedCluster({
        nodes,
        ...configured({ nodes, groups }),
        fencing: true,
        fencingRules,
        guardAfterMs: 700,
      });
      for (const name of nodes) cluster.start(name);
      cluster.until(() => cluster.stable(), 5000, "stable");
      for (const { name: group } of groups.filter((_, index) => places[index] === "disabled"))
        cluster.ask("alpha", { kind: "record", change: { kind: "disable", on: true, group } });
      cluster.run(3000);
      expect(groups.map(({ name }) => cluster.holders(name).join() || "disabled")).toEqual(places);

      for (const name of replaced) cluster.kill(name);
      cluster.cut(...nodes);
      for (const name of replaced) cluster.start(name);
      cluster.run(10_000);

      const delays = cluster.events.flatMap(({ node, event }) =>
        event.name === "fence.needed" ? [[node, event.fields["delayMs"]]] : [],
      );
      expect(Object.fromEntries(delays)).toEqual({ alpha: 2000, bravo: 2000, [survivor]: 0 });
      expect(nodes.filter((name) => cluster.node(name).alive)).toEqual([survivor]);
    });
  },
);

describe("two nodes that boot again after each fence", () => {
  /** `seesAddress`: the cut stops only the daemons' frames, as a firewall does. */
  function pair(seesAddress: boolean): SimulatedCluster {
    const { groups, ...rules } = configured({ nodes, groups: [{ name: "web", prefer: ["alpha"] }] });
    const cluster = new SimulatedCluster({
      nodes,
      ...rules,
      groups: groups.map((group) => ({
        ...group,
        resources: group.resources.map((one) => ({ ...one, tellsElsewhere: seesAddress })),
      })),
      fencing: true,
      fencingRules,
    });
    for (const name of nodes) cluster.start(name);
    cluster.until(() => cluster.stable() && cluster.holders("web").length > 0, 30_000, "stable");
    return cluster;
  }

  /** Returns the nodes that were fenced, in order. */
  function bootAgain(cluster: SimulatedCluster, names: readonly string[] = nodes): string[] {
    const from = cluster.events.length;
    for (let round = 0; round < 4; round += 1) {
      for (const name of names) if (!cluster.node(name).alive) cluster.start(name);
      cluster.run(10_000);
    }
    const done = cluster.events.slice(from).filter(({ event }) => event.name === "fence.done");
    return done.map(({ event }) => String(event.fields["node"]));
  }

  it.each([true, false])(
    "fence once after a cut, and the loser serves when the winner is off (%s)",
    (sees) => {
      const cluster = pair(sees);
      cluster.cut(...nodes);
      expect(bootAgain(cluster)).toEqual(["bravo"]);
      cluster.kill("bravo", true);
      expect(bootAgain(cluster)).toEqual([]);
      expect(cluster.serving("web")).toEqual(["alpha"]);
      cluster.kill("alpha", true);
      expect(bootAgain(cluster, ["bravo"])).toEqual(["alpha"]);
      expect(cluster.serving("web")).toEqual(["bravo"]);
    },
  );

  it.each([
    [true, []],
    [false, ["alpha", "bravo"]],
  ])("come to rest when one boots into a cut (%s)", (sees, fenced) => {
    const cluster = pair(sees);
    cluster.stop("bravo");
    cluster.run(10_000);
    cluster.cut(...nodes);
    expect(bootAgain(cluster)).toEqual(fenced);
    expect(cluster.serving("web")).toEqual(["alpha"]);
  });

  it.each(nodes)("let %s serve alone after a power failure, even if the other machine is on", (name) => {
    const cluster = pair(true);
    for (const one of nodes) cluster.kill(one, true);
    const other = name === "alpha" ? "bravo" : "alpha";
    cluster.start(other);
    cluster.kill(other);
    expect(bootAgain(cluster, [name])).toEqual([other]);
    expect(cluster.serving("web")).toEqual([name]);
  });
});
