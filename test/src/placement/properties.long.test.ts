// Properties of every placement, tested with random clusters.
import {
  type NodeStanding,
  place,
  type Placement,
  type PlacementAction,
  type PlacementState,
  type RunningInstance,
} from "@systole/core/engine";
import type { PlacementGroup, PlacementRules } from "@systole/core/ports";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { carelessCluster, randomCluster, type RandomCluster, shuffled } from "./random-cluster.js";

/** The actions in an order that respects every `after`; throws when there is none. */
function inOrder(actions: readonly PlacementAction[]): readonly PlacementAction[] {
  const done = new Set<string>();
  const order: PlacementAction[] = [];
  let left = [...actions];
  while (left.length > 0) {
    const ready = left.filter(({ after }) => after.every((id) => done.has(id)));
    if (ready.length === 0)
      throw new Error(`these wait for each other: ${left.map(({ id }) => id).join(", ")}`);
    for (const { id } of ready) done.add(id);
    order.push(...ready);
    left = left.filter(({ id }) => !done.has(id));
  }
  return order;
}

/** The state after all actions of a placement. */
function carriedOut(state: PlacementState, { actions }: Placement): PlacementState {
  return inOrder(actions).reduce(after, state);
}

function after(state: PlacementState, action: PlacementAction): PlacementState {
  const { kind, node, group, instance } = action;
  if (kind === "fence") {
    const nodes = state.nodes.map((one) => (one.name === node ? { ...one, standing: "lost" as const } : one));
    return { ...state, nodes, running: state.running.filter((one) => one.node !== node) };
  }
  const isIt = (one: RunningInstance): boolean =>
    one.group === group && one.instance === instance && one.node === node;
  const found = state.running.filter(isIt);
  const others = state.running.filter((one) => !isIt(one));
  if (kind === "start" ? found.length > 0 : found.length !== 1)
    throw new Error(`${action.id} does not fit: ${JSON.stringify(state.running)}`);
  if (kind === "stop") return { ...state, running: others };
  const role = kind === "promote" ? "promoted" : "started";
  return { ...state, running: [...others, { group: group ?? "", instance: instance ?? 0, node, role }] };
}

const RUNS = { numRuns: Number(process.env["PLACEMENT_RUNS"] ?? 100) };

const LEFT_ALONE: readonly NodeStanding[] = ["maintenance", "unreachable"];

/** Clusters with quorum in which nothing is in maintenance and everything can be stopped. */
const untouched: fc.Arbitrary<RandomCluster> = randomCluster.map(({ rules, state }) => ({
  rules,
  state: {
    ...state,
    quorum: true,
    maintenance: [],
    nodes: state.nodes.map((one) =>
      LEFT_ALONE.includes(one.standing) ? { ...one, standing: "lost" as const } : one,
    ),
    running: state.running.map(({ condition, ...one }) =>
      condition === "failed" ? { ...one, condition } : one,
    ),
  },
}));

describe("every placement", () => {
  it("does not depend on the order of nodes, groups and constraints", async () => {
    const pair = randomCluster.chain((one) => shuffled(one).map((other) => [one, other] as const));
    await fc.assert(
      fc.property(pair, ([one, other]) => {
        expect(place(other.rules, other.state)).toEqual(place(one.rules, one.state));
      }),
      RUNS,
    );
  });

  it("has an order for its actions in which each can be carried out", async () => {
    await fc.assert(
      fc.property(randomCluster, ({ rules, state }) => {
        const placement = place(rules, state);
        expect(() => carriedOut(state, placement)).not.toThrow();
        expect(inOrder(placement.actions)).toHaveLength(placement.actions.length);
      }),
      RUNS,
    );
  });

  it("exists even for contradictory rules, and none of its actions waits for itself", async () => {
    await fc.assert(
      fc.property(carelessCluster, ({ rules, state }) => {
        const placement = place(rules, state);
        expect(inOrder(placement.actions)).toHaveLength(placement.actions.length);
        expect(new Set(placement.instances.map(({ group }) => group)).size).toBe(rules.groups.length);
      }),
      RUNS,
    );
  });

  it("needs no further action once it is carried out", async () => {
    await fc.assert(
      fc.property(randomCluster, ({ rules, state }) => {
        const next = carriedOut(state, place(rules, state));
        expect(place(rules, next).actions).toEqual([]);
      }),
      RUNS,
    );
  });

  it("never has more instances than allowed, on one node or in total", async () => {
    await fc.assert(
      fc.property(randomCluster, ({ rules, state }) => {
        for (const [group, nodes] of runningIn(carriedOut(state, place(rules, state)))) {
          const { clone, promotable } = groupNamed(rules, group);
          const single = clone === undefined && promotable === undefined;
          expect(nodes.length).toBeLessThanOrEqual(single ? 1 : (clone?.max ?? rules.nodes.length));
          for (const node of new Set(nodes))
            expect(nodes.filter((one) => one === node).length).toBeLessThanOrEqual(clone?.perNode ?? 1);
        }
      }),
      RUNS,
    );
  });

  it("starts no group on a node that is forbidden, banned or not online", async () => {
    await fc.assert(
      fc.property(randomCluster, ({ rules, state }) => {
        for (const { kind, group = "", node } of place(rules, state).actions) {
          if (kind !== "start") continue;
          expect(groupNamed(rules, group).never ?? []).not.toContain(node);
          expect(state.nodes.find(({ name }) => name === node)?.standing).toBe("online");
          const banned = state.wishes.some(
            (one) => one.kind === "ban" && one.group === group && one.node === node,
          );
          expect(banned).toBe(false);
        }
      }),
      RUNS,
    );
  });

  it("keeps groups together and apart as the constraints say, outside of maintenance", async () => {
    await fc.assert(
      fc.property(untouched, ({ rules, state }) => {
        const running = runningIn(carriedOut(state, place(rules, state)));
        for (const one of rules.constraints) {
          if (one.kind === "start-after" || one.score !== undefined) continue;
          const [first = [], second = []] = one.names.map((name) => running.get(name));
          for (const node of second) expect(first.includes(node)).toBe(one.kind === "together");
        }
      }),
      RUNS,
    );
  });

  it("starts a group only while the one that it must follow runs", async () => {
    await fc.assert(
      fc.property(untouched, ({ rules, state }) => {
        const musts = rules.constraints.filter(
          (one) => one.kind === "start-after" && one.score === undefined,
        );
        let now = state;
        for (const action of inOrder(place(rules, state).actions)) {
          now = after(now, action);
          for (const one of musts) {
            if (one.kind !== "start-after" || action.kind !== "start" || action.group !== one.start) continue;
            expect(runningIn(now).get(one.after) ?? []).not.toEqual([]);
          }
        }
      }),
      RUNS,
    );
  });

  it("never has more copies than allowed, at any step", async () => {
    await fc.assert(
      fc.property(randomCluster, ({ rules, state }) => {
        let now = state;
        for (const action of inOrder(place(rules, state).actions)) {
          now = after(now, action);
          expect(tooMany(rules, now, action)).toBeUndefined();
        }
      }),
      RUNS,
    );
  });

  it("gives a reason for each instance and each action", async () => {
    await fc.assert(
      fc.property(randomCluster, ({ rules, state }) => {
        const { instances, actions } = place(rules, state);
        for (const { why } of [...instances, ...actions]) expect(why).toMatch(/^\S.{8,}[^.;,: ]$/);
        expect(new Set(instances.map(({ group }) => group)).size).toBe(rules.groups.length);
        for (const { group, instance, node } of instances)
          expect(
            instances.filter((one) => one.group === group && one.instance === instance && one.node === node),
          ).toHaveLength(1);
      }),
      RUNS,
    );
  });
});

/** The nodes that run each group, one entry for each instance. */
function runningIn({ running, nodes }: PlacementState): ReadonlyMap<string, readonly string[]> {
  const found = new Map<string, string[]>();
  for (const { group, node } of running) {
    if (nodes.find(({ name }) => name === node)?.standing === "lost") continue;
    found.set(group, [...(found.get(group) ?? []), node]);
  }
  return found;
}

function groupNamed({ groups }: PlacementRules, name: string): PlacementGroup {
  const found = groups.find((one) => one.name === name);
  if (found === undefined) throw new Error(`no group ${name}`);
  return found;
}

/** The group of which an action has started or promoted too many copies. */
function tooMany(
  rules: PlacementRules,
  now: PlacementState,
  { kind, group = "" }: PlacementAction,
): string | undefined {
  if (kind !== "start" && kind !== "promote") return undefined;
  const { clone, promotable } = groupNamed(rules, group);
  const isSingle = clone === undefined && promotable === undefined;
  const lost = new Set(now.nodes.filter(({ standing }) => standing === "lost").map(({ name }) => name));
  const live = now.running.filter((one) => one.group === group && !lost.has(one.node));
  const promoted = live.filter(({ role }) => role === "promoted");
  const most = isSingle ? 1 : (clone?.max ?? rules.nodes.length);
  return live.length > most || promoted.length > (promotable?.promoted ?? 0) ? group : undefined;
}
