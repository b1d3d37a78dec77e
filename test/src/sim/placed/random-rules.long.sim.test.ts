// Random rules about roles and copies, under random requests and faults: the cluster always comes to rest where the rules place its groups.
import { contradictionsIn, place, SeededRandom, type RunningInstance } from "@systole/core/engine";
import {
  EMPTY_RECORD,
  type PlacementConstraint,
  type PlacementRules,
  type RecordChange,
} from "@systole/core/ports";
import { expect, it } from "vitest";
import type { SimulatedCluster } from "../simulated-cluster.js";
import { configured, placed } from "./placed-cluster.js";
import { firstSeeds, seeds } from "../../seeds.js";

const NODES = ["alpha", "bravo", "charlie"];
const GROUPS = [
  { name: "disk", promotable: { promoted: 1 } },
  { name: "base", clone: {} },
  { name: "vm" },
  { name: "db", promotable: { promoted: 1 } },
  { name: "proxy", clone: {} },
  { name: "web" },
];
const PROMOTABLE = ["disk", "db"];
const SEEDS = seeds(firstSeeds(8).map((seed) => 99 + seed));

type Pick = <Item>(items: readonly Item[]) => Item;

function constraintOf(pick: Pick): PlacementConstraint {
  const names = GROUPS.map(({ name }) => name);
  const first = pick(names.slice(0, -1));
  const second = pick(names.slice(names.indexOf(first) + 1));
  const terms = {
    ...(PROMOTABLE.includes(first) && pick([false, true, true]) && { role: "promoted" as const }),
    ...(PROMOTABLE.includes(second) && pick([false, true, true]) && { forPromotion: true }),
    ...(pick([false, false, true]) && { score: 10 }),
  };
  const kind = pick(["together", "apart", "start-after", "start-after"] as const);
  if (kind !== "start-after") return { kind, names: [first, second], ...terms };
  return {
    kind,
    after: first,
    start: second,
    ...terms,
    ...pick<object>([{}, { copies: 1 }, { copies: 2 }, { oneOf: "x" }]),
  };
}

function changeOf(pick: Pick): RecordChange {
  const [group, node] = [pick(GROUPS).name, pick(NODES)];
  return pick<RecordChange>([
    { kind: "disable", group, on: pick([true, false]) },
    { kind: "wish", wish: { kind: "ban", group: pick(PROMOTABLE), node, role: "promoted" } },
    { kind: "wish", wish: { kind: "ban", group, node } },
    { kind: "clear" },
    { kind: "mode", node, mode: pick(["standby", "online"] as const) },
  ]);
}

/** The actions that the rules still ask for. */
function pending(cluster: SimulatedCluster, rules: PlacementRules): readonly string[] {
  const { modes, wishes, disabled = [] } = cluster.view("alpha").record ?? EMPTY_RECORD;
  const running = GROUPS.flatMap(({ name: group }) =>
    cluster.holders(group).map((node, instance): RunningInstance => {
      return { group, node, instance, role: cluster.node(node).promoted.has(group) ? "promoted" : "started" };
    }),
  );
  const promotion = running.map(({ group, node }) => ({ group, node, score: 1 }));
  const nodes = NODES.map((name) => ({ name, standing: modes[name] ?? ("online" as const) }));
  const state = {
    nowMs: 0,
    quorum: true,
    nodes,
    running,
    failures: [],
    wishes,
    disabled,
    promotion,
    maintenance: [],
  };
  return place(rules, state).actions.map(({ id }) => id);
}

it.each(SEEDS)("seed %i", (seed) => {
  const random = new SeededRandom(seed);
  const pick: Pick = (items) => items[Math.floor(random.next() * items.length)] as (typeof items)[number];
  const constraints = Array.from({ length: 4 }, () => constraintOf(pick));
  const rulesWith = (): PlacementRules => configured({ nodes: NODES, groups: GROUPS, constraints }).placement;
  while (contradictionsIn(rulesWith()).length > 0) constraints.pop();
  const cluster = placed({ nodes: NODES, groups: GROUPS, constraints });
  for (const node of NODES) {
    for (const name of PROMOTABLE) cluster.promotionScores.set(`${node} ${name}`, 1);
    cluster.start(node);
  }
  const story: unknown[] = [constraints];
  const neverTwice = (): void => {
    for (const name of PROMOTABLE)
      if (cluster.holders(name).filter((node) => cluster.node(node).promoted.has(name)).length > 1)
        throw new Error(`${name} is promoted twice: ${JSON.stringify(story)}`);
  };
  for (let step = 0; step < 6; step += 1) {
    cluster.run(6000, neverTwice);
    const found = {
      story: JSON.stringify(story),
      isStable: cluster.stable(),
      pending: pending(cluster, rulesWith()),
    };
    expect(found).toEqual({ ...found, isStable: true, pending: [] });
    const [node, change] = [pick(NODES), pick([undefined, changeOf(pick), changeOf(pick), changeOf(pick)])];
    story.push(change ?? `${node} restarts`);
    if (change !== undefined) cluster.ask(node, { kind: "record", change });
    else {
      cluster.kill(node, true);
      cluster.run(3000, neverTwice);
      cluster.start(node);
    }
  }
});
