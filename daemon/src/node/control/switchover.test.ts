import { describe, expect, it } from "vitest";
import { replicatedStatus, type Scene } from "../../testkit/replicated-status.js";
import { policyRequest } from "./policy-request.js";
import type { RoutineOperation } from "./protocol.js";

const judged = (operation: RoutineOperation, scene?: Scene): unknown =>
  policyRequest(operation, replicatedStatus(scene));
const UNREADY: Scene = {
  copies: { bravo: { state: "copying", progress: 0.4 }, charlie: { state: "stopped" } },
};

describe("requests about a replicated resource", () => {
  it.each(["db", "sql", "web", "192.0.2.10"])(
    "move the primary for %s, to the standby with the least lag",
    (group) => {
      const scene: Scene = { copies: { bravo: { state: "following", lagBytes: 5, mayLead: true } } };
      expect(judged({ command: "move", group }, scene)).toEqual({ kind: "move", group: "db", to: "charlie" });
    },
  );

  it("say why a copy cannot be promoted", () => {
    expect(judged({ command: "move", group: "web", to: "bravo" }, UNREADY)).toEqual({
      refused: "db cannot be promoted on bravo: the copy of db on bravo is being copied (40 %)",
    });
  });

  it("clear that move by the name of the address too", () => {
    const wish = { kind: "move", group: "db", node: "alpha" } as const;
    expect(judged({ command: "clear", group: "web" }, { record: { wishes: [wish] } })).toEqual({
      kind: "record",
      change: { kind: "revoke", wish },
    });
  });

  it.each<RoutineOperation>([
    { command: "node-mode", mode: "standby" },
    { command: "standby", set: "all" },
    { command: "ban", group: "web" },
    { command: "ban-promotion", group: "db" },
    { command: "move", group: "db" },
  ])("do not end the primary without a successor: %j", (operation) => {
    expect(judged(operation, UNREADY)).toEqual({
      refused: expect.stringContaining("no replica can take db over"),
    });
    expect(judged(operation)).not.toHaveProperty("refused");
  });

  it("take a standby out, and disable the group, at any time", () => {
    expect(judged({ command: "node-mode", mode: "standby", node: "bravo" }, UNREADY)).not.toHaveProperty(
      "refused",
    );
    expect(judged({ command: "disable", group: "db" }, UNREADY)).not.toHaveProperty("refused");
  });
});
