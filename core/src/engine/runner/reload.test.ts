import { describe, expect, it } from "vitest";
import { BROKEN, type PlacedGroup, promotableGroup } from "../../testing/placed-group.js";

function running(group: PlacedGroup): PlacedGroup {
  group.runner.want("run", 0);
  group.settle();
  return group;
}

function reload(group: PlacedGroup, resource: string): readonly string[] {
  group.runner.reload([resource, "of another group"]);
  group.runner.tick(group.nowMs);
  return group.settle();
}

describe("a changed resource that its agent can reload", () => {
  it("keeps running in its role", () => {
    const group = running(promotableGroup());
    group.runner.setRole("promoted", 0);
    group.settle();
    expect(reload(group, "disk")).toEqual(["reload disk"]);
    expect(group.runner.promotion.role()).toBe("promoted");
  });

  it("is restarted, with the resources after it, when the reload fails", () => {
    const group = running(promotableGroup());
    group.troubles.set("reload address", BROKEN);
    expect(reload(group, "address")).toEqual([
      "reload address",
      "stop base",
      "stop address",
      "start address",
      "start base",
    ]);
  });

  it("needs no reload if it starts after the change", () => {
    const group = promotableGroup();
    reload(group, "disk");
    expect(running(group).asked).not.toContain("reload disk");
  });
});

it("a notified copy that is found crashed is stopped before its start, even if it is already told to run", () => {
  const group = promotableGroup();
  group.runner.want("run", 0);
  group.troubles.set("status disk", { ok: true, state: "failed", needsNotifications: true });
  expect(group.settle().filter((one) => one.endsWith(" disk"))).toEqual([
    "status disk",
    "stop disk",
    "start disk",
  ]);
});

it("each role has its own monitor, and the agent is told which", () => {
  const group = running(promotableGroup({ monitorEveryMs: 10_000, promotedMonitorEveryMs: 1000 }));
  const monitors: unknown[] = [];
  group.onPerform = ({ resource, monitor }) =>
    void (resource === "disk" && monitor && monitors.push(monitor));
  group.pass(12_000);
  expect(monitors.splice(0)).toEqual([{ everyMs: 10_000 }]);
  group.runner.setRole("promoted", group.nowMs);
  group.pass(3500);
  expect(monitors.splice(0)).toEqual(Array.from({ length: 3 }, () => ({ everyMs: 1000, role: "promoted" })));
  group.runner.setRole("started", group.nowMs);
  group.pass(9000);
  expect(monitors).toEqual([]);
});
