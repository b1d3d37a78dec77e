// Neighbouring addresses of a group are handled side by side, with the outcome that one after the other would have.
import { expect, it } from "vitest";
import type { RecoveryRules } from "../../ports/index.js";
import { BROKEN, PlacedGroup } from "../../testing/placed-group.js";
import { LIMITS } from "../limits.js";

/** A stopped group. Names of one letter are addresses; those in capitals cannot be handed over. */
function groupOf(names: string, rules: Partial<RecoveryRules> = { monitorEveryMs: 0 }): PlacedGroup {
  const group = new PlacedGroup(
    names.split(" ").map((name) => {
      return { name, agent: "any", rules, isAddress: name.length === 1, canHandOver: /[a-z]/.test(name) };
    }),
  );
  group.runner.tick(0);
  return group;
}

function started(names: string, rules?: Partial<RecoveryRules>): PlacedGroup {
  const group = groupOf(names, rules);
  group.settle();
  group.runner.want("run", 0);
  group.settle();
  return group;
}

/** Answers all operations. Returns those that were pending together. */
function rounds(group: PlacedGroup): readonly string[] {
  const seen: string[] = [];
  while (group.isAsked()) {
    const pending = group.pending();
    seen.push(pending.join(", "));
    for (let index = pending.length - 1; index >= 0; index -= 1) group.answer(undefined, index);
  }
  return seen;
}

it("checks, starts and stops neighbouring addresses together, and services in their order", () => {
  const group = groupOf("a b db web c d");
  expect(rounds(group)).toEqual(["status d, status c", "status web", "status db", "status b, status a"]);
  group.runner.want("run", 0);
  expect(rounds(group)).toEqual(["start a, start b", "start db", "start web", "start c, start d"]);
  group.runner.want("stop", 0);
  expect(rounds(group)).toEqual(["stop d, stop c", "stop web", "stop db", "stop b, stop a"]);
});

it.each([
  ["is slow", undefined],
  ["fails", BROKEN],
])("removes the addresses out of their turn if an urgent stop %s", (_, result) => {
  const group = started("a db b web");
  group.runner.want("stop", 0, true);
  if (result) group.answer(result);
  expect(group.runner.deadline()).toBe(LIMITS.urgentStopMs);
  group.runner.tick((group.nowMs = LIMITS.urgentStopMs));
  expect(group.pending().slice(-2)).toEqual(["stop a", "stop b"]);
  group.pass(5000);
  expect(group.runner.state()).toBe("stopped");
});

it("adds such an address again if the group may run after all", () => {
  const group = started("a web");
  group.runner.want("stop", 0, true);
  group.runner.tick(LIMITS.urgentStopMs);
  group.runner.want("run", LIMITS.urgentStopMs);
  expect(group.settle()).toEqual(["stop web", "stop a", "start a", "start web"]);
  expect(group.runner.state()).toBe("started");
});

it("keeps the address of a group that is adopted after an urgent stop", () => {
  const group = started("a web");
  group.runner.want("stop", 0, true);
  group.settle();
  for (const service of group.services.values()) service.runs = true;
  group.runner.adopt();
  group.runner.tick(0);
  group.settle();
  group.runner.tick(60_000);
  expect([group.runner.state(), group.pending()]).toEqual(["started", []]);
});

it("keeps the order of a slow stop that is not urgent", () => {
  const group = started("a web");
  group.runner.want("stop", 0);
  group.runner.tick(60_000);
  expect(group.pending()).toEqual(["stop web"]);
});

it("prepares, releases and adopts them together", () => {
  const next = groupOf("a b web");
  next.settle();
  next.runner.enter("preparing", "alpha", Infinity, 0);
  expect(rounds(next)).toEqual(["warm a, warm b", "warm web"]);

  const last = started("a b C");
  last.runner.enter("released", "bravo", Infinity, 0);
  last.runner.want("stop", 0);
  expect(rounds(last)).toEqual(["stop C", "warm a, warm b"]);
  last.runner.enter("cut", "bravo", Infinity, 0);
  expect(rounds(last)).toEqual(["stop b, stop a"]);

  const adopted = new PlacedGroup(["a", "b"].map((name) => ({ name, agent: "any", isAddress: true })));
  for (const service of adopted.services.values()) service.runs = true;
  adopted.runner.adopt();
  adopted.runner.tick(0);
  expect(rounds(adopted)).toEqual(["status a, status b", "adopt a, adopt b"]);
});

it("adopts them before it waits for the status of a service, which may outlast their leases", () => {
  const members = ["disk", "a", "web"].map((name) => ({ name, agent: "any", isAddress: name === "a" }));
  const adopted = new PlacedGroup(members);
  for (const service of adopted.services.values()) service.runs = true;
  adopted.runner.adopt();
  adopted.runner.tick(0);
  expect(rounds(adopted).slice(0, 3)).toEqual(["status a", "adopt a", "status disk"]);
});

it("counts the first failed start only, cancels those after it, and stops all when they have ended", () => {
  const group = groupOf("a b c d web");
  group.settle();
  group.runner.want("run", 0);
  group.answer(BROKEN, 2);
  group.answer(BROKEN, 1);
  group.answer();
  expect([group.cancelled, group.pending()]).toEqual([["d"], ["start d"]]);
  group.answer(BROKEN);
  expect(rounds(group)).toEqual(["stop d, stop c, stop b, stop a"]);
  expect(group.runner.startFailure?.resource).toBe("b");
  expect(group.events).toEqual(["resource.start-failed"]);
});

it("cancels all starts when the group must stop, and counts none of them as failed", () => {
  const group = groupOf("a b c");
  group.settle();
  group.runner.want("run", 0);
  group.answer(BROKEN, 1);
  group.runner.want("stop", 0);
  expect(group.cancelled).toEqual(["a", "c"]);
  group.troubles.set("start a", BROKEN);
  group.settle();
  expect([group.runner.state(), group.events]).toEqual(["stopped", []]);
});

it("monitors them together, and restarts from the first one that has failed", () => {
  const group = started("a b c", { monitorEveryMs: 1000 });
  for (const name of ["b", "c"]) group.service(name).runs = false;
  group.runner.tick((group.nowMs = 1000));
  expect(rounds(group)).toEqual(["status a, status b, status c", "stop c, stop b", "start b, start c"]);
  expect(group.events).toEqual(["resource.failed", "resource.recovered"]);
});

it("monitors addresses at the same times, whenever they were started", () => {
  const late = groupOf("z", { monitorEveryMs: 1000 });
  late.pass(345);
  late.runner.want("run", late.nowMs);
  late.settle();
  expect(late.runner.deadline()).toBe(started("a", { monitorEveryMs: 1000 }).runner.deadline());
});

it("counts stops that fail together as one attempt, and keeps the service before them running", () => {
  const group = started("db a b c");
  for (const name of ["b", "c"]) group.troubles.set(`stop ${name}`, BROKEN);
  group.runner.want("stop", 0);
  group.pass((LIMITS.stopRetries - 1) * LIMITS.stopRetryMs);
  expect(group.runner.stuck()).toBe(false);
  group.pass(LIMITS.stopRetryMs);
  expect([group.runner.stuck(), group.service("db").runs, group.service("a").runs]).toEqual([
    true,
    true,
    false,
  ]);
});
