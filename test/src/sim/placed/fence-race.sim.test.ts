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
