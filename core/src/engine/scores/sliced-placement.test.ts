import { expect, it } from "vitest";
import { place } from "../rules/place.js";
import type { PlacementState } from "../rules/situation.js";
import { NOTHING } from "../settings/operator-views.js";
import { SlicedPlacement } from "./sliced-placement.js";

const NODES = ["alpha", "bravo", "charlie"];

function chainOf(length: number) {
  const names = Array.from({ length }, (_, at) => `g${at}`);
  return {
    nodes: NODES.map((name) => ({ name, weight: 1, attributes: {} })),
    groups: names.map((name) => ({ name, resources: [{ name: `${name}-service` }] })),
    constraints: names.slice(1).map((name, at) => ({ kind: "apart", names: [`g${at}`, name] }) as const),
  };
}

function stateWithout(lost?: string, more: Partial<PlacementState> = {}): PlacementState {
  const nodes = NODES.map((name) => ({ name, standing: name === lost ? "lost" : "online" }) as const);
  return { ...NOTHING, quorum: true, nodes, ...more };
}

/** The result, and the number of steps that it took. */
function finish(
  sliced: SlicedPlacement,
  rules: ReturnType<typeof chainOf>,
  stateIn: (step: number) => PlacementState,
) {
  for (let steps = 1; steps < 100; steps += 1) {
    const places = sliced.advance(rules, stateIn(steps));
    if (places !== undefined) return { instances: places.instances, steps };
    expect(sliced.deadline()).toBe(0);
  }
  throw new Error("no result");
}

it("places a hundred groups in one step", () => {
  expect(finish(new SlicedPlacement(), chainOf(100), () => stateWithout()).steps).toBe(1);
});

it("places a thousand groups in several steps, with the same result", () => {
  const rules = chainOf(1000);
  const { instances, steps } = finish(new SlicedPlacement(), rules, (nowMs) =>
    stateWithout(undefined, { nowMs }),
  );
  expect(steps).toBeGreaterThan(5);
  expect(instances).toEqual(place(rules, stateWithout()).instances);
});

it("has a result for the present state, also if that changes in every step", () => {
  const rules = chainOf(300);
  const stateIn = (step: number) => stateWithout(NODES[step % 3]);
  const { instances, steps } = finish(new SlicedPlacement(), rules, stateIn);
  expect(steps).toBeGreaterThan(1);
  expect(instances).toEqual(place(rules, stateIn(steps)).instances);
});

it("keeps its result until a wish expires", () => {
  const [sliced, rules] = [new SlicedPlacement(), chainOf(1)];
  const wishes = [{ kind: "move", group: "g0", node: "charlie", untilMs: 500 }] as const;
  const at = (nowMs: number) => sliced.advance(rules, stateWithout(undefined, { wishes, nowMs }));
  const first = at(0);
  expect([first?.instances[0]?.node, sliced.deadline()]).toEqual(["charlie", 500]);
  expect(at(499)).toBe(first);
  expect(at(500)?.instances[0]?.node).toBe("alpha");
});
