// A group in maintenance: nothing is done to it, and changes that were made by hand are found before anything else happens.
import { describe, expect, it } from "vitest";
import type { RecoveryRules } from "../../ports/index.js";
import { BROKEN, PlacedGroup, promotableGroup } from "../../testing/placed-group.js";

const WATCHED: Partial<RecoveryRules> = { monitorEveryMs: 1000 };

function leftAlone(rules = WATCHED): PlacedGroup {
  const group = promotableGroup(rules);
  group.runner.want("run", 0);
  group.runner.setRole("promoted", 0);
  group.settle();
  group.runner.setMaintenance(true, 0);
  return group;
}

const deeds = (asked: readonly string[]) => asked.filter((line) => !line.startsWith("status"));

describe("during maintenance", () => {
  it("nothing is monitored, started, stopped, promoted or announced, and the reported state stays the same", () => {
    const group = leftAlone();
    group.service("disk").runs = false;
    group.runner.want("stop", 0);
    group.runner.setRole("started", 0);
    group.runner.announce();
    group.runner.warm();
    group.runner.stopWarmed(0);
    expect(group.pass(60_000)).toEqual([]);
    expect(group.runner.isMaintained()).toBe(true);
    expect(group.runner.wanted()).toBe("stop");
    expect([group.runner.state(), group.runner.promotion.role()]).toEqual(["started", "promoted"]);
  });

  it("a running operation ends, and the result of a monitor has no effect", () => {
    const starting = promotableGroup();
    starting.settle();
    starting.runner.want("run", 0);
    for (let count = 0; count < 3; count += 1) starting.answer();
    starting.runner.setMaintenance(true, 0);
    expect(starting.settle()).toEqual(["start disk"]);
    const watched = leftAlone();
    watched.runner.setMaintenance(false, 0);
    watched.settle();
    watched.runner.tick(1100);
    watched.runner.setMaintenance(true, 1100);
    watched.answer(BROKEN);
    expect(watched.settle()).toEqual([]);
    expect(watched.runner.resources().every(({ failures }) => failures === undefined)).toBe(true);
  });

  it("a group stops when another node may start it, and is started again if only the node is in maintenance", () => {
    const group = leftAlone();
    group.runner.setMaintenance(true, 0, true);
    group.runner.want("stop", 0, true);
    expect(deeds(group.settle())).toEqual([
      "demote base",
      "demote disk",
      "stop base",
      "stop address",
      "stop disk",
    ]);
    group.runner.want("run", 0);
    expect(deeds(group.settle())).toEqual(["start disk", "start address", "start base"]);
    expect(group.runner.isMaintained()).toBe(true);
    group.service("disk").runs = false;
    expect(group.pass(60_000)).toEqual([]);
  });

  it("a group that was stopped before stays stopped when the node was isolated meanwhile", () => {
    const group = promotableGroup(WATCHED);
    group.settle();
    group.runner.setMaintenance(true, 0);
    group.runner.want("stop", 0, true);
    group.runner.want("run", 0);
    expect(group.settle()).toEqual([]);
  });

  it("the node is not fenced for a resource that cannot be stopped", () => {
    const group = leftAlone({ ...WATCHED, onFail: "fence" });
    group.runner.setMaintenance(false, 0);
    group.settle();
    group.service("disk").runs = false;
    group.pass(1100);
    expect(group.runner.wantsFence()).toBe(true);
    group.runner.setMaintenance(true, group.nowMs);
    expect(group.runner.wantsFence()).toBe(false);
  });
});

describe("after maintenance", () => {
  it("every resource is checked, and nothing else happens when all are as before", () => {
    const group = leftAlone();
    group.runner.setMaintenance(false, 0);
    expect(group.settle()).toEqual(["status base", "status address", "status disk"]);
    expect([group.runner.state(), group.runner.promotion.role()]).toEqual(["started", "promoted"]);
  });

  it("a resource that was stopped by hand counts no failure, and is started again with the resources after it", () => {
    const group = leftAlone();
    Object.assign(group.service("address"), { runs: false });
    group.runner.setMaintenance(false, 0);
    expect(deeds(group.settle())).toEqual([
      "demote base",
      "stop base",
      "start address",
      "start base",
      "promote base",
    ]);
    expect(group.runner.resources().every(({ failures }) => failures === undefined)).toBe(true);
  });

  it("a resource that does not work counts a failure", () => {
    const group = leftAlone();
    group.troubles.set("status base", { ok: true, state: "failed", reason: "no space left" });
    group.runner.setMaintenance(false, 0);
    group.answer();
    expect(group.runner.resources().at(-1)).toMatchObject({ state: "failed", failures: 1 });
  });

  it("a resource that was repaired by hand is not restarted", () => {
    const group = promotableGroup(WATCHED);
    group.runner.want("run", 0);
    group.settle();
    group.troubles.set("stop base", BROKEN);
    group.service("base").runs = false;
    group.pass(1100);
    expect(group.runner.resources().at(-1)).toMatchObject({ state: "failed" });
    group.runner.setMaintenance(true, group.nowMs);
    group.service("base").runs = true;
    group.runner.setMaintenance(false, group.nowMs);
    expect(deeds(group.settle())).toEqual([]);
    expect(group.runner.state()).toBe("started");
  });

  it("the last request from during maintenance is carried out, and resources that were started by hand are stopped", () => {
    const group = leftAlone();
    group.runner.want("stop", 0);
    group.runner.setMaintenance(false, 0);
    expect(deeds(group.settle())).toEqual([
      "demote base",
      "demote disk",
      "stop base",
      "stop address",
      "stop disk",
    ]);
    group.runner.setMaintenance(true, 0);
    group.service("address").runs = true;
    group.runner.setMaintenance(false, 0);
    expect(deeds(group.settle())).toEqual(["stop address"]);
  });
});

it("restored failures never lower a count, and expire as usual", () => {
  const group = promotableGroup({ migrationThreshold: 3, failureTimeoutMs: 60_000 });
  group.settle();
  group.runner.recovery.restoreFailures({ base: 3, disk: 1, stranger: 7, constructor: 2 }, 1000);
  group.runner.recovery.restoreFailures({ base: 2 }, 5000);
  expect(group.runner.resources().map(({ failures = 0 }) => failures)).toEqual([1, 0, 3]);
  expect(group.runner.recovery.hasReachedFailureLimit()).toBe(true);
  expect(group.runner.deadline()).toBe(61_000);
  group.pass(61_000);
  expect(group.runner.recovery.hasReachedFailureLimit()).toBe(false);
});
