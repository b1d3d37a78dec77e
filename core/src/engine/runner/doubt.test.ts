// The rule of diagnosis.ts as a group shows it: nothing is stopped before a failure is known, and a known failure is repaired at once.
import { describe, expect, it } from "vitest";
import type { OperationResult, RecoveryRules } from "../../ports/index.js";
import { BROKEN, type PlacedGroup, promotableGroup } from "../../testing/placed-group.js";
import { LIMITS } from "../limits.js";

const LATE: OperationResult = { ok: false, kind: "timeout", reason: "late" };
const MISSING: OperationResult = { ok: false, kind: "not-here", reason: "no script" };
const UNKNOWN: OperationResult = { ok: false, kind: "unknown", reason: "the API is down" };
const PAUSED: OperationResult = { ok: true, state: "stopped", pausedBy: "the package manager" };
const EVERY_MS = 10_000;
/** Until every resource has been monitored once. */
const ROUND_MS = 1.1 * EVERY_MS;

function serving(rules: Partial<RecoveryRules> = {}): PlacedGroup {
  const group = promotableGroup({ monitorEveryMs: EVERY_MS, ...rules });
  group.runner.want("run", 0);
  group.runner.setRole("promoted", 0);
  group.settle();
  return group;
}

const remedies = (asked: readonly string[]) => asked.filter((one) => !one.startsWith("status"));

/** The next check of `disk` has this result. */
function answerOnce(group: PlacedGroup, result: OperationResult): void {
  let checks = 0;
  group.onPerform = ({ resource, action }) => {
    if (resource !== "disk" || action !== "status") return;
    if ((checks += 1) === 1) group.troubles.set("status disk", result);
    else group.troubles.delete("status disk");
  };
}

describe.each([BROKEN, LATE, MISSING, UNKNOWN, PAUSED])("one answer %j", (result) => {
  it.each(["restart", "move", "stop", "fence"] as const)("has no effect with on-fail %s", (onFail) => {
    const group = serving({ onFail });
    answerOnce(group, result);
    expect(remedies(group.pass(3 * ROUND_MS))).toEqual([]);
    expect(group.events.at(-1)).toBe("resource.confirmed");
    expect(group.runner.resources()[0]).toEqual({ name: "disk", agent: "any", state: "started" });
    expect([group.runner.promotion.role(), group.runner.wantsFence()]).toEqual(["promoted", false]);
  });

  it("has no effect at the end of a maintenance", () => {
    const group = serving();
    group.runner.setMaintenance(true, 0);
    answerOnce(group, result);
    group.runner.setMaintenance(false, 0);
    expect(remedies(group.pass(ROUND_MS))).toEqual([]);
    expect(group.runner.state()).toBe("started");
  });

  it("has no effect on a new daemon that adopts the group", () => {
    const group = promotableGroup({ monitorEveryMs: EVERY_MS });
    for (const [name, service] of group.services)
      Object.assign(service, { runs: true, promoted: name !== "address" });
    answerOnce(group, result);
    group.runner.adopt();
    group.runner.promotion.adopt();
    group.runner.tick(0);
    expect(remedies(group.pass(ROUND_MS))).toEqual(["adopt disk", "adopt address", "adopt base"]);
    expect([group.runner.state(), group.runner.promotion.role()]).toEqual(["started", "promoted"]);
  });
});

/** The time from the first check with this answer to the first stop. */
function stoppedAfterMs(result: OperationResult, rules?: Partial<RecoveryRules>): number | undefined {
  const group = serving(rules);
  const first = new Map<string, number>();
  group.troubles.set("status disk", result);
  group.onPerform = ({ resource, action }) => {
    if (resource === "disk" && !first.has(action)) first.set(action, group.nowMs);
    if (action === "stop") group.troubles.clear();
  };
  group.pass(2 * LIMITS.longestPauseMs);
  const [checkedMs = 0, stoppedMs] = [first.get("status"), first.get("stop")];
  return stoppedMs && Math.round(stoppedMs - checkedMs);
}

it.each<[OperationResult, Partial<RecoveryRules>, number | undefined]>([
  [{ ok: true, state: "failed" }, {}, 0],
  [BROKEN, {}, 0],
  [LATE, {}, LIMITS.graceMs],
  [MISSING, {}, LIMITS.graceMs],
  [LATE, { graceMs: 0 }, 0],
  [LATE, { operationTimeoutMs: { status: 5000 } }, 0],
  [LATE, { operationTimeoutMs: { status: 5000 }, graceMs: 7000 }, 7000],
  [PAUSED, {}, LIMITS.longestPauseMs],
  [UNKNOWN, { graceMs: 0 }, undefined],
])("the lasting answer %j with the rules %j is a failure after %s ms", (result, rules, afterMs) => {
  expect(stoppedAfterMs(result, rules)).toBe(afterMs);
});

it("shows a doubt, and repairs another resource meanwhile without waiting for the check", () => {
  const group = serving();
  group.troubles.set("status disk", UNKNOWN);
  group.pass(ROUND_MS);
  expect(group.runner.resources()[0]).toMatchObject({ inDoubt: true, reason: "the API is down" });
  while (group.pending()[0] !== "status disk") {
    group.settle();
    group.runner.tick((group.nowMs = group.runner.deadline()));
  }
  group.service("address").runs = false;
  group.runner.suspect("address");
  expect(group.cancelled).toEqual(["disk"]);
  expect(group.settle().slice(0, 2)).toEqual(["status disk", "status address"]);
  expect(group.service("address").runs).toBe(true);
});

it("a paused resource is not served, and is started alone and without a failure when the pause has ended", () => {
  const group = serving({ onFail: "stop" });
  group.service("address").runs = false;
  group.troubles.set("status address", PAUSED);
  expect(remedies(group.pass(60_000))).toEqual([]);
  expect([group.runner.state(), group.runner.keepsServing()]).toEqual(["starting", true]);
  group.troubles.clear();
  group.onPerform = ({ action }) => expect(action === "status" || group.runner.keepsServing()).toBe(true);
  expect(remedies(group.pass(LIMITS.checkAgainMs.least))).toEqual(["stop address", "start address"]);
  expect(group.runner.state()).toBe("started");
  expect(group.events).not.toContain("resource.failed");
});

it("a node that starts while a backend is away waits for it, and stops nothing", () => {
  const group = promotableGroup();
  group.troubles.set("status disk", UNKNOWN);
  group.runner.tick(0);
  expect(remedies(group.pass(600_000))).toEqual([]);
  group.troubles.clear();
  group.pass(LIMITS.checkAgainMs.most);
  expect(group.runner.state()).toBe("stopped");
});

describe("a resource that fails to start and to stop", () => {
  const broken = (group: PlacedGroup): string => {
    group.troubles.set("start address", BROKEN).set("stop address", BROKEN);
    group.runner.want("run", group.nowMs);
    group.pass(60_000);
    return group.runner.state();
  };

  it("has stopped if it has never run, and its status says so", () => {
    expect(broken(promotableGroup())).toBe("stopped");
  });

  it("has not if its status finds something", () => {
    const group = promotableGroup();
    group.onPerform = ({ action, resource }) =>
      void (action === "start" && (group.service(resource).runs = true));
    expect(broken(group)).toBe("failed");
  });

  it("has not if it has run before", () => {
    const group = serving();
    group.runner.want("stop", 0);
    group.settle();
    expect(broken(group)).toBe("failed");
  });
});
