// Random losses, delays, partitions and restarts: in the end every node has the same record. Each confirmed change is in it.
import { expect, it } from "vitest";
import { isLater } from "./kept-record.js";
import { Keepers } from "./testkit/keepers.js";

const NODES = ["alpha", "bravo", "charlie", "delta"];
const TIMEOUT_MS = 3000;

function live(nodes: Keepers): readonly string[] {
  return NODES.filter((name) => nodes.isUp(name));
}

/** A random event. Each change has a value of its own, which no other change removes. */
function disturb(nodes: Keepers, round: number): void {
  const node = nodes.pick(NODES);
  switch (
    nodes.pick(["change", "change", "change", "toggle", "cut", "heal", "kill", "start", "lossy", "late"])
  ) {
    case "change": {
      const asked = nodes.pick(live(nodes));
      const [name, value] = [`mark${round}`, "set"];
      return nodes.change(asked, { kind: "attribute", node, name, value }, name);
    }
    case "toggle":
      return nodes.change(nodes.pick(live(nodes)), {
        kind: "mode",
        node,
        mode: nodes.pick(["online", "standby", "maintenance"]),
      });
    case "cut":
      for (const other of NODES) if (nodes.pick([true, false])) nodes.cut(node, other);
      return;
    case "heal":
      return nodes.heal();
    case "kill":
      if (live(nodes).length > 2) nodes.kill(node);
      return;
    case "start":
      return nodes.start(node);
    case "lossy":
      nodes.lossShare = nodes.pick([0, 0.1, 0.5]);
      return;
    case "late":
      nodes.longestDelayMs = nodes.pick([5, 40, 300]);
  }
}

function settle(nodes: Keepers): void {
  nodes.heal();
  nodes.lossShare = 0;
  nodes.longestDelayMs = 5;
  for (const name of NODES) nodes.start(name);
  nodes.run(TIMEOUT_MS + 3000);
}

const SEEDS = Array.from({ length: 60 }, (_, index) => index + 1);

it.each(SEEDS)("all nodes end with the same record after random faults: seed %i", (seed) => {
  const nodes = new Keepers(NODES, seed, TIMEOUT_MS);
  const before = new Map(NODES.map((name) => [name, nodes.keeper(name).stamp()]));
  for (let round = 0; round < 40; round += 1) {
    disturb(nodes, round);
    nodes.run(nodes.pick([1, 20, 200, 1500]));
    for (const name of live(nodes)) {
      const stamp = nodes.keeper(name).stamp();
      expect(isLater(before.get(name) ?? stamp, stamp)).toBe(false);
      before.set(name, stamp);
    }
  }
  settle(nodes);
  const record = nodes.keeper("alpha").record();
  for (const name of NODES) expect(nodes.keeper(name).record()).toEqual(record);
  const recorded = new Set(Object.values(record.attributes).flatMap((named) => Object.keys(named)));
  const lost = nodes.answers.filter(({ ok, label }) => ok && label !== "" && !recorded.has(label));
  expect(lost).toEqual([]);
  expect(nodes.unanswered()).toBe(0);
});

it.each(SEEDS)("all nodes end with the same record after disks were lost: seed %i", (seed) => {
  const nodes = new Keepers(NODES, seed, TIMEOUT_MS);
  for (let round = 0; round < 20; round += 1) {
    disturb(nodes, round);
    nodes.run(nodes.pick([20, 200, 1500]));
    const [lost] = NODES.filter((name) => !nodes.isUp(name));
    if (lost !== undefined && nodes.pick([true, false])) nodes.start(lost, { disk: undefined });
  }
  settle(nodes);
  const record = nodes.keeper("alpha").record();
  for (const name of NODES) expect(nodes.keeper(name).record()).toEqual(record);
});
