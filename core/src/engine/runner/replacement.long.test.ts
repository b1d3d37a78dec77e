// A change adds a service to a group that runs, and the service does or does not start.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { GroupMember } from "../../ports/index.js";
import { BROKEN, PlacedGroup } from "../../testing/placed-group.js";

const member = (name: string): GroupMember => ({
  name,
  agent: "any",
  isAddress: name.startsWith("ip"),
  canHandOver: /^(ip|nginx|cache)/.test(name),
  rules: { monitorEveryMs: 10_000 },
});

const remedies = (asked: readonly string[]) => asked.filter((one) => !one.startsWith("status"));

function serving(names: readonly string[]): PlacedGroup {
  const group = new PlacedGroup(names.map(member));
  group.runner.want("run", 0);
  group.settle();
  return group;
}

function change(group: PlacedGroup, names: readonly string[], forMs = 0): readonly string[] {
  for (const name of names)
    if (!group.services.has(name)) group.services.set(name, { runs: false, promoted: false });
  const from = group.asked.length;
  group.runner.change({ key: "db", home: "alpha", resources: names.map(member) }, {}, group.nowMs);
  group.pass(forMs);
  return remedies(group.asked.slice(from));
}

describe("a new service during a handover", () => {
  const [BEFORE, AFTER] = [
    ["ip", "cache", "nginx"],
    ["ip", "cache2", "cache", "nginx"],
  ];

  it("is prepared before those after it, although one of them was being prepared", () => {
    const group = new PlacedGroup(BEFORE.slice(1).map(member));
    group.runner.tick(0);
    group.settle();
    group.runner.enter("preparing", "alpha", Infinity, 0);
    expect(group.pending()).toEqual(["warm cache"]);
    expect(change(group, AFTER.slice(1))).toEqual(["stop cache", "warm cache2", "warm cache", "warm nginx"]);
    expect(group.runner.handover.isPrepared()).toBe(true);
  });

  it("does not stop those that serve the last connections", () => {
    const group = serving(BEFORE);
    group.runner.enter("released", "bravo", Infinity, 0);
    group.runner.want("stop", 0);
    group.settle();
    expect(change(group, AFTER)).toEqual([]);
    group.runner.enter("stopping", "bravo", Infinity, 0);
    group.settle();
    expect(remedies(group.asked).slice(-3)).toEqual(["stop nginx", "stop cache", "stop ip"]);
    expect(group.runner.resources().map(({ name }) => name)).toEqual(AFTER);
  });
});

describe("a new service before those that may run on two nodes", () => {
  const BEFORE = ["ip", "db", "cache", "nginx"];

  it.each([2, 3, 4])("at position %i disturbs none if it fails, nor when it is removed", (at) => {
    const group = serving(BEFORE);
    group.troubles.set("start new", BROKEN);
    expect(new Set(change(group, BEFORE.toSpliced(at, 0, "new"), 60_000))).toEqual(
      new Set(["start new", "stop new"]),
    );
    expect([group.runner.state(), group.runner.keepsServing()]).toEqual(["starting", true]);
    expect(change(group, BEFORE)).toEqual([]);
    expect(group.runner.state()).toBe("started");
  });

  it.each([2, 4])("at position %i disturbs none if it dies soon after each start", (at) => {
    const group = serving(BEFORE);
    change(group, BEFORE.toSpliced(at, 0, "new"));
    for (let second = 0; second < 30; second += 1) {
      expect([group.runner.keepsServing(), group.runner.recovery.reasonToMove()]).toEqual([true, undefined]);
      group.service("new").runs = false;
      expect(remedies(group.pass(1000)).filter((one) => !one.endsWith("new"))).toEqual([]);
    }
    expect(change(group, BEFORE, 60_000).filter((one) => !one.endsWith("new"))).toEqual([]);
    expect([group.runner.state(), group.runner.keepsServing()]).toEqual(["started", false]);
  });

  it("restarts them only when all new ones run", () => {
    const group = serving(BEFORE);
    group.troubles.set("start second", BROKEN);
    const asked = change(group, ["ip", "db", "first", "cache", "second", "nginx"]);
    expect(new Set(asked)).toEqual(new Set(["start first", "start second", "stop second"]));
    group.troubles.clear();
    expect(remedies(group.pass(60_000)).join()).toBe(
      "start second,stop nginx,stop second,stop cache,start cache,start second,start nginx",
    );
  });
});

it("a new service before a database starts after that has stopped, and its removal ends the hold-down", () => {
  const group = serving(["ip", "db"]);
  group.troubles.set("start disk", BROKEN);
  expect(change(group, ["ip", "disk", "db"], 60_000).slice(0, 2)).toEqual(["stop db", "start disk"]);
  // The coordinator may yet move the group, so it tries once more.
  group.runner.holdChanges(true, group.nowMs);
  expect(change(group, ["ip", "db"])).toEqual(["start disk", "stop disk"]);
  group.runner.holdChanges(false, group.nowMs);
  expect(remedies(group.settle())).toEqual(["start db"]);
});

it("after any changes the services have started in their order, and no database has run beside a start before it", async () => {
  const names = fc.shuffledSubarray(["ip1", "ip2", "db", "disk", "cache", "nginx"], { minLength: 1 });
  const inserted = fc.tuple(fc.nat(6), fc.constantFrom("one", "two", "cache2"));
  const step = fc.record({
    edit: fc.oneof(names, inserted, inserted),
    fails: fc.boolean(),
    forMs: fc.constantFrom(0, 1000, 5000),
  });
  await fc.assert(
    fc.property(names, fc.array(step, { maxLength: 5 }), (first, steps) => {
      let list: readonly string[] = first;
      const group = serving(list);
      group.onPerform = ({ action, resource }) => {
        const later = list.slice(list.indexOf(resource) + 1);
        const isBeforeDb = action === "start" && !resource.startsWith("ip") && later.includes("db");
        expect(isBeforeDb && group.service("db").runs).toBe(false);
      };
      for (const { edit, fails, forMs } of steps) {
        const [at, name] = edit;
        // A service that the group has had before gets no trial: if its start fails, the group leaves the node.
        const isNew = !list.includes(name ?? "");
        list = typeof at === "number" ? [...new Set(list.toSpliced(at, 0, name))] : (edit as string[]);
        group.troubles.clear();
        if (fails && isNew && typeof at === "number") group.troubles.set(`start ${name}`, BROKEN);
        change(group, list, forMs);
      }
      group.troubles.clear();
      group.pass(120_000);
      const starts = list
        .filter((name) => !name.startsWith("ip"))
        .map((name) => group.asked.lastIndexOf(`start ${name}`));
      expect(starts).toEqual(starts.toSorted((one, other) => one - other));
      expect([group.runner.state(), group.runner.keepsServing()]).toEqual(["started", false]);
      expect([...group.services].flatMap(([name, { runs }]) => (runs ? name : [])).toSorted()).toEqual(
        list.toSorted(),
      );
    }),
    { numRuns: 1000 },
  );
});
