// Promotion: resources are promoted in order, demoted before anything stops, and corrected when their role changes unexpectedly.
import { describe, expect, it } from "vitest";
import type { RecoveryRules } from "../../ports/index.js";
import { BROKEN, PlacedGroup, promotableGroup } from "../../testing/placed-group.js";
import { readState, writeState } from "../whole-state.js";

/** A group that runs and is not promoted. */
function started(rules: Partial<RecoveryRules> = {}): PlacedGroup {
  const group = promotableGroup(rules);
  group.runner.want("run", 0);
  group.settle();
  expect(group.runner.state()).toBe("started");
  return group;
}

function promoted(rules: Partial<RecoveryRules> = {}): PlacedGroup {
  const group = started(rules);
  group.runner.setRole("promoted", 0);
  expect(group.settle()).toEqual(["promote disk", "promote base"]);
  expect(group.runner.promotion.role()).toBe("promoted");
  return group;
}

const WATCHED: Partial<RecoveryRules> = { monitorEveryMs: 1000 };

describe("the role of a group", () => {
  it("is promoted in order after all resources have started, and demoted in the reverse order before any stops", () => {
    const group = promotableGroup();
    group.settle();
    group.runner.want("run", 0);
    group.runner.setRole("promoted", 0);
    expect(group.settle()).toEqual([
      "status base",
      "status address",
      "status disk",
      "start disk",
      "start address",
      "start base",
      "promote disk",
      "promote base",
    ]);
    group.runner.want("stop", 0);
    expect(group.settle()).toEqual(["demote base", "demote disk", "stop base", "stop address", "stop disk"]);
    expect(group.events.filter((name) => name.endsWith("moted"))).toHaveLength(4);
  });

  it('is "promoted" only when all resources are; another node may promote its copy only when none is or may be', () => {
    const group = started();
    expect(group.runner.promotion.isDemoted()).toBe(true);
    group.runner.setRole("promoted", 0);
    expect(group.runner.promotion.isDemoted()).toBe(false);
    group.answer();
    expect(group.runner.promotion.role()).toBe("started");
    group.answer();
    expect(group.runner.promotion.role()).toBe("promoted");
    group.runner.setRole("started", 0);
    expect(group.answer()).toBe("demote base");
    expect(group.runner.promotion.role()).toBe("started");
    expect(group.runner.promotion.isDemoted()).toBe(false);
    group.settle();
    expect(group.runner.promotion.isDemoted()).toBe(true);
    expect(group.runner.state()).toBe("started");
  });

  it("is unknown before the first status; resources that were left promoted are demoted and then stopped", () => {
    const group = promotableGroup();
    for (const service of group.services.values()) service.runs = true;
    group.service("disk").promoted = true;
    expect(group.runner.promotion.isDemoted()).toBe(false);
    group.runner.tick(0);
    expect(group.settle().slice(3)).toEqual(["demote disk", "stop base", "stop address", "stop disk"]);
    expect(group.runner.promotion.isDemoted()).toBe(true);
  });

  it("is demoted after a cancelled promotion, because the promotion may have succeeded", () => {
    const group = started();
    group.runner.setRole("promoted", 0);
    group.runner.setRole("started", 0);
    expect(group.runner.promotion.isDemoted()).toBe(false);
    group.answer({ ok: false, kind: "timeout", reason: "no longer wanted" });
    expect(group.settle()).toEqual(["demote disk"]);
    expect(group.runner.resources().every(({ failures }) => failures === undefined)).toBe(true);
  });

  it("is demoted before the stop when a stop cancels a promotion", () => {
    const group = started();
    group.runner.setRole("promoted", 0);
    group.runner.want("stop", 0);
    group.lose();
    expect(group.settle()).toEqual(["demote disk", "stop base", "stop address", "stop disk"]);
  });

  it("does not exist in a group that is not promotable, even if its agents support promotion", () => {
    const group = new PlacedGroup([
      { name: "ip", agent: "any", canPromote: true, rules: { monitorEveryMs: 0 } },
    ]);
    group.runner.want("run", 0);
    group.runner.setRole("promoted", 0);
    expect(group.settle()).toEqual(["status ip", "start ip"]);
    expect(group.runner.promotion.role()).toBe("started");
    expect(group.runner.promotion.isDemoted()).toBe(true);
  });
});

describe("a failed promotion", () => {
  it("counts as a failure, is undone, and is retried at once, later after a pause", () => {
    const group = started();
    group.troubles.set("promote base", BROKEN);
    group.runner.setRole("promoted", 0);
    expect(group.settle()).toEqual([
      "promote disk",
      "promote base",
      "demote base",
      "promote base",
      "demote base",
    ]);
    expect(group.runner.note()).toBe(
      "base cannot be promoted (broken), and the next attempt comes after 1 s",
    );
    expect(group.runner.resources().at(-1)).toMatchObject({ state: "started", failures: 2 });
    group.troubles.clear();
    expect(group.pass(999)).toEqual([]);
    expect(group.pass(1)).toEqual(["promote base"]);
    expect(group.runner.promotion.role()).toBe("promoted");
    expect(group.runner.note()).toBeUndefined();
  });

  it("restarts the resource and all after it if it cannot be demoted either", () => {
    const group = started();
    group.troubles.set("promote disk", BROKEN);
    group.troubles.set("demote disk", BROKEN);
    group.runner.setRole("promoted", 0);
    group.answer();
    expect(group.answer()).toBe("demote disk");
    expect(group.runner.promotion.isDemoted()).toBe(false);
    group.runner.setRole("started", 0);
    expect(group.settle()).toEqual([
      "stop base",
      "stop address",
      "stop disk",
      "start disk",
      "start address",
      "start base",
    ]);
    expect(group.runner.promotion.isDemoted()).toBe(true);
  });

  it("is also one after which the agent does not report the resource as promoted", () => {
    const group = started();
    group.runner.setRole("promoted", 0);
    group.answer({ ok: true, state: "running" });
    expect(group.events.at(-1)).toBe("resource.promote-failed");
  });

  it("is retried at once after a cleanup", () => {
    const group = started();
    group.troubles.set("promote disk", BROKEN);
    group.runner.setRole("promoted", 0);
    group.settle();
    group.troubles.clear();
    expect(group.runner.cleanup(undefined, 0)).toBe(true);
    expect(group.settle()).toEqual(["promote disk", "promote base"]);
  });
});

it("a resource that cannot be demoted while its group stops is stopped all the same", () => {
  const group = promoted();
  group.troubles.set("demote disk", BROKEN);
  group.runner.want("stop", 0);
  expect(group.settle()).toEqual(["demote base", "demote disk", "stop base", "stop address", "stop disk"]);
  expect(group.runner.state()).toBe("stopped");
});

describe("a monitor", () => {
  it("that finds a promoted resource demoted counts a failure, demotes it to be sure, and promotes it again", () => {
    const group = promoted(WATCHED);
    group.service("disk").promoted = false;
    const asked = group.pass(1100).filter((line) => !line.startsWith("status"));
    expect(asked).toEqual(["demote disk", "promote disk"]);
    expect(group.events).toContain("resource.role-changed");
    expect(group.runner.promotion.role()).toBe("promoted");
    expect(group.runner.resources()[0]).toMatchObject({ failures: 1 });
  });

  it("that finds a resource promoted outside Systole demotes it", () => {
    const group = started(WATCHED);
    group.service("base").promoted = true;
    expect(group.pass(1100)).toContain("demote base");
    expect(group.service("base").promoted).toBe(false);
    expect(group.runner.resources().at(-1)).toMatchObject({ failures: 1 });
  });

  it("that finds a promoted resource stopped starts and promotes it again; resources before it stay promoted", () => {
    const group = promoted(WATCHED);
    group.service("base").runs = false;
    group.service("base").promoted = false;
    const asked = group.pass(1100).filter((line) => !line.startsWith("status"));
    expect(asked).toEqual(["stop base", "start base", "promote base"]);
    expect(group.runner.promotion.role()).toBe("promoted");
  });

  it("applies the on-fail rule of the resource", () => {
    const ignored = promoted({ ...WATCHED, onFail: "ignore" });
    ignored.service("disk").promoted = false;
    expect(ignored.pass(3000).filter((line) => !line.startsWith("status"))).toEqual([]);
    const fenced = promoted({ ...WATCHED, onFail: "fence" });
    fenced.service("disk").promoted = false;
    fenced.pass(1100);
    expect(fenced.runner.wantsFence()).toBe(true);
  });
});

it("the promotion score is the lowest that an agent reports, and is forgotten when that resource stops", () => {
  const group = promotableGroup(WATCHED);
  group.settle();
  expect(group.runner.promotion.score()).toBeUndefined();
  group.service("disk").score = 100;
  group.service("base").score = 5;
  group.runner.want("run", 0);
  group.settle();
  expect(group.runner.promotion.score()).toBe(5);
  delete group.service("base").score;
  group.service("disk").score = -1;
  group.pass(1100);
  expect(group.runner.promotion.score()).toBe(-1);
  group.runner.want("stop", group.nowMs);
  group.settle();
  expect(group.runner.promotion.score()).toBeUndefined();
});

it("a promotion continues after the state was restored in another process", () => {
  const [before, after] = [started(), promotableGroup()];
  before.runner.setRole("promoted", 0);
  before.answer();
  readState(after.runner, JSON.parse(JSON.stringify(writeState(before.runner, []))), []);
  expect(after.runner.promotion.isDemoted()).toBe(false);
  after.runner.report(5 + 3, { ok: true, state: "running", role: "promoted" }, 0);
  expect(after.runner.promotion.role()).toBe("promoted");
});
