import { expect, it } from "vitest";
import { replicatedStatus } from "../../testkit/replicated-status.js";
import { policyRequest } from "./policy-request.js";
import type { RecordOperation, RoutineOperation } from "./protocol.js";

it.each<RecordOperation | RoutineOperation>([
  { command: "node-mode", mode: "standby", node: "charlie" },
  { command: "move", group: "web", to: "charlie" },
  { command: "ban", group: "web", node: "charlie" },
])("refuses $command for an arbiter, and names the machines", (operation) => {
  const status = replicatedStatus();
  const nodes = status.nodes.map((one) =>
    one.name === "charlie" ? { ...one, kind: "arbiter" as const } : one,
  );
  expect(policyRequest(operation, { ...status, nodes })).toEqual({
    refused: expect.stringMatching(/^charlie .* only votes.* alpha, bravo$/),
  });
});
