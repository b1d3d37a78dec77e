// Two faults that need a third node: a group whose only possible node restarts, and an owner that is cut off while another node starts.
import { expect, it } from "vitest";
import { booted, whereabouts } from "./placed-cluster.js";

const NODES = ["alpha", "bravo", "charlie"];

it("a group that only one node may run starts again as soon as that node is back", () => {
  const cluster = booted({ nodes: NODES, groups: [{ name: "app", never: ["bravo", "charlie"] }] });
  cluster.stop("alpha");
  cluster.until(() => cluster.left.has("alpha"), 5000, "it has left");
  cluster.run(500);
  cluster.start("alpha");
  cluster.run(1000);
  expect(whereabouts(cluster, "app")).toEqual({ app: "alpha" });
});

it.each([-700, -100, 0, 300, 700, 1100])(
  "an owner that is no longer heard stops its group first, with a third node that starts %d ms after the cut",
  (startsAfterMs) => {
    const cluster = booted({ nodes: NODES, groups: [{ name: "web", prefer: ["alpha"] }] });
    cluster.stop("charlie");
    cluster.until(() => cluster.left.has("charlie"), 5000, "it has left");
    cluster.run(1000);
    cluster.later(1000, () => cluster.cuts.add("alpha>bravo").add("alpha>charlie"));
    cluster.later(1000 + startsAfterMs, () => cluster.start("charlie"));
    const owners: string[] = [];
    cluster.run(8000, () => void owners.push(cluster.holders("web").join(" and ")));
    expect(owners).not.toContain("alpha and bravo");
    expect(owners).not.toContain("alpha and charlie");
    expect(owners.at(-1)).toBe("bravo");
  },
);
