// Foresees where groups would go if some nodes were lost. Each placement is kept until the rules or the state change.
import type { PlacementRules } from "../../ports/index.js";
import { place } from "../rules/place.js";
import type { PlacementState } from "../rules/situation.js";

export class Successors {
  private basis: { rules: PlacementRules; state: PlacementState; text: string } | undefined;
  /** By the lost nodes: the node of each group. */
  private readonly placed = new Map<string, ReadonlyMap<string, string | undefined>>();

  of(
    group: string,
    lost: readonly string[],
    rules: PlacementRules,
    state: PlacementState,
  ): string | undefined {
    if (this.basis?.state !== state) {
      const text = JSON.stringify({ ...state, nowMs: 0 });
      if (this.basis?.text !== text || this.basis.rules !== rules) this.placed.clear();
      this.basis = { rules, state, text };
    }
    const key = [...new Set(lost)].toSorted().join();
    const nodes = this.placed.get(key) ?? placeWithout(lost, rules, state);
    this.placed.set(key, nodes);
    return nodes.get(group);
  }
}

function placeWithout(
  lost: readonly string[],
  rules: PlacementRules,
  state: PlacementState,
): ReadonlyMap<string, string | undefined> {
  const { instances } = place(rules, {
    ...state,
    nodes: state.nodes.map((node) => (lost.includes(node.name) ? { ...node, standing: "lost" } : node)),
    running: state.running.filter(({ node }) => !lost.includes(node)),
  });
  return new Map(instances.map(({ group, node }) => [group, node]));
}
