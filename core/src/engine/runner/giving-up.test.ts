// The table of giving-up.ts, and what a shortage of the machine does not cause.
import { describe, expect, it } from "vitest";
import type { OperationResult } from "../../ports/index.js";
import { BROKEN, PlacedGroup } from "../../testing/placed-group.js";
import { LIMITS } from "../limits.js";

const EVERY_MS = 1000;
const PAUSED: OperationResult = { ok: true, state: "stopped", pausedBy: "the package manager" };
const SHORT: OperationResult = { ok: false, kind: "unknown", reason: "EAGAIN", isShortage: true };

function serving(kind: "stateless" | "exclusive" | "bound"): PlacedGroup {
  const rules = { monitorEveryMs: EVERY_MS };
  const resources = [
    { name: "address", agent: "any", rules, isAddress: true, canHandOver: true },
    { name: "web", agent: "any", rules, canHandOver: kind === "stateless" },
  ];
  const spec = { stateless: { isStateless: true }, exclusive: {}, bound: { isBound: true } } as const;
  const group = new PlacedGroup(resources, {
    group: { key: "web", home: "alpha", resources, ...spec[kind] },
  });
  group.runner.want("run", 0);
  group.settle();
  return group;
}

const hasGivenUp = ({ runner }: PlacedGroup) => runner.startFailure !== undefined;

describe("a service that cannot be stopped", () => {
  it.each([
    ["stateless", true],
    ["exclusive", false],
  ] as const)("lets a %s group count as stopped: %s", (kind, isStopped) => {
    const group = serving(kind);
    group.troubles.set("stop web", BROKEN);
    group.runner.want("stop", 0);
    group.pass(60_000);
    expect([group.runner.state() === "stopped", group.runner.stuck()]).toEqual([isStopped, !isStopped]);
    expect(group.service("address").runs).toBe(!isStopped);
  });

  it("is stopped later, when that has become possible", () => {
    const group = serving("stateless");
    group.troubles.set("stop web", BROKEN);
    group.runner.want("stop", 0);
    group.pass(60_000);
    group.troubles.clear();
    group.pass(60_000);
    expect(group.service("web").runs).toBe(false);
  });
});

it("gives a stateless group up whose service has failed, and hangs in its stop", () => {
  const group = serving("stateless");
  group.troubles.set("status web", { ok: true, state: "failed", reason: "it is frozen" });
  for (let steps = 0; steps < 20 && !group.pending().includes("stop web"); steps += 1) {
    if (group.isAsked()) group.answer();
    else group.runner.tick((group.nowMs = group.runner.deadline()));
  }
  expect([hasGivenUp(group), group.runner.deadline()]).toEqual([false, group.nowMs + LIMITS.stuckMs]);
  group.runner.tick(group.runner.deadline());
  expect(hasGivenUp(group)).toBe(true);
});

describe("a paused service", () => {
  it.each([
    ["stateless", LIMITS.stuckMs],
    ["exclusive", LIMITS.graceMs],
  ] as const)("makes a %s group leave after %i ms, until the pause ends", (kind, afterMs) => {
    const group = serving(kind);
    group.troubles.set("status web", PAUSED);
    group.pass(afterMs);
    expect(hasGivenUp(group)).toBe(false);
    group.pass(2 * EVERY_MS);
    expect(hasGivenUp(group)).toBe(true);
    group.runner.want("stop", group.nowMs);
    group.pass(10_000);
    expect(group.runner.resources()[1]?.failures).toBe(1);
    group.troubles.clear();
    group.pass(2 * LIMITS.pauseCheckMs);
    expect(group.runner.resources()[1]?.failures).toBeUndefined();
  });

  it("keeps a group that others are bound to", () => {
    const group = serving("bound");
    group.troubles.set("status web", PAUSED);
    group.pass(4 * LIMITS.graceMs);
    expect(hasGivenUp(group)).toBe(false);
  });
});

it("restarts nothing and gives nothing up for a shortage", () => {
  const group = serving("exclusive");
  group.troubles.set("status web", SHORT).set("stop web", SHORT);
  expect(group.pass(600_000).filter((one) => !one.startsWith("status"))).toEqual([]);
  group.runner.want("stop", group.nowMs);
  group.pass(60_000);
  expect([group.runner.stuck(), group.runner.wantsFence()]).toEqual([false, false]);
});

it("puts all addresses of a group in maintenance back, however often a partition has asked for their removal", () => {
  const resources = ["first", "second"].map((name) => ({ name, agent: "any", isAddress: true }));
  const group = new PlacedGroup(resources, {
    group: { key: "web", home: "alpha", resources, isStateless: true },
  });
  const running = () => resources.filter(({ name }) => group.service(name).runs).length;
  group.runner.want("run", 0);
  group.settle();
  group.runner.setMaintenance(true, 0);
  for (let steps = 0; steps < 3; steps += 1) group.runner.want("stop", 0, true);
  group.settle();
  expect([group.runner.state(), running()]).toEqual(["stopped", 0]);
  group.runner.want("run", 0);
  group.pass(5000);
  expect(running()).toBe(2);
});
