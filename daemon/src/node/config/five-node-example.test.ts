// Checks that the table of lost nodes in examples/five-node/README.md is what the placement rules of that example give.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { place, type PlacedInstance, type PlacementState } from "@systole/core/engine";
import type { PlacementRules } from "@systole/core/ports";
import { describe, expect, it } from "vitest";
import { FIVE_NODE_EXAMPLE, fiveNodeModel } from "../../../../test/src/sim/journaled-clusters.js";

const README = readFileSync(join(FIVE_NODE_EXAMPLE, "README.md"), "utf8");
const GROUPS = ["db", "web", "copy", "metrics"];
const { placement, nodes } = fiveNodeModel();
const rules: PlacementRules = placement ?? { nodes: [], groups: [], constraints: [] };

/** The rows of the table. `lost`: the nodes that the first cell names. */
const rows = [...README.matchAll(/^\| ([^|]+) \| ([^|]+) \| ([^|]+) \| ([^|]+) \| ([^|]+) \|$/gm)]
  .map(([, event = "", ...cells]) => ({ event, cells: cells.map((cell) => cell.replaceAll("`", "").trim()) }))
  .filter(({ event }) => event.includes("lost") || event.includes("run"))
  .map((row) => ({ ...row, lost: nodes.filter((node) => row.event.includes(`\`${node}\``)) }));

function placed(lost: readonly string[], before: readonly PlacedInstance[]): readonly PlacedInstance[] {
  const state: PlacementState = {
    nowMs: 0,
    quorum: (nodes.length - lost.length) * 2 > nodes.length,
    nodes: nodes.map((name) => ({ name, standing: lost.includes(name) ? "lost" : "online" })),
    running: before.flatMap(({ group, instance, node, role }) =>
      node === undefined ? [] : [{ group, instance, node, role }],
    ),
    failures: [],
    wishes: [],
    promotion: [],
    maintenance: [],
  };
  return place(rules, state).instances;
}

function cellsOf(instances: readonly PlacedInstance[]): readonly string[] {
  return GROUPS.map((group) => {
    const on = instances.flatMap((one) => (one.group === group && one.node !== undefined ? [one.node] : []));
    return on.toSorted().join(", ") || "none";
  });
}

describe("the table in the README of the example", () => {
  it("has a row for each lost node, and rows for several lost nodes", () => {
    expect(new Set(rows.flatMap(({ lost }) => lost))).toEqual(new Set(nodes));
    expect(rows.filter(({ lost }) => lost.length > 1).length).toBeGreaterThan(1);
  });

  it.each(rows)("shows the placement for: $event", ({ lost, cells }) => {
    expect(cellsOf(placed(lost, placed([], [])))).toEqual(cells);
  });
});
