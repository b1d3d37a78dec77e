// Tests what `systole check` says about planned moves of groups that constraints bind.
import { expect, it } from "vitest";
import type { ClusterModel } from "@systole/core";
import type { PlacementConstraint, PlacementGroup } from "@systole/core/ports";
import { plannedMoves } from "./handover.js";

function noteOf(
  rules: Partial<PlacementGroup>,
  constraint: Partial<PlacementConstraint> = {},
): string | undefined {
  const model = {
    plugins: [],
    groups: [
      { key: "ip", resources: [{ name: "10.0.0.1", agent: "ipaddr" }] },
      { key: "app", resources: [{ name: "server", agent: "ocf" }] },
    ],
    resources: [{ name: "server", args: [], promotable: rules.promotable }],
    placement: {
      groups: [{ name: "app", ...rules }],
      constraints: [{ kind: "together", names: ["app", "ip"], ...constraint }],
    },
  };
  return plannedMoves(model as unknown as ClusterModel, (agent) => agent === "ipaddr")[0]?.note;
}

it("names a service in another group that must stop first", () => {
  expect(noteOf({})).toMatch(/^cuts the connections that need server.*handover: true/);
});

it("needs no key for a clone", () => {
  expect(noteOf({ clone: {} })).toBe("keeps connections");
});

it("does not advise a handover of a primary", () => {
  expect(noteOf({ promotable: { promoted: 1 } }, { role: "promoted" })).toMatch(
    /^is a switchover(?!.*handover)/,
  );
});
