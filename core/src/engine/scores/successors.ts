// Foresees where groups would go if some nodes were lost. A cache, and no part of a snapshot.
import type { PlacementRules } from "../../ports/index.js";
import { type Index, indexOf } from "../lookups.js";
import type { PlacedInstance } from "../rules/outcome.js";
import type { PlacementState } from "../rules/situation.js";
import { SlicedPlacement } from "./sliced-placement.js";

interface Forecast {
  readonly placement: SlicedPlacement;
  /** Undefined: not finished. */
  readonly instancesOf: Index<PlacedInstance> | undefined;
}

export class Successors {
  /** By the lost nodes: the forecasts that were asked for in this step, and in the last one. */
  private current = new Map<string, Forecast>();
  private former = new Map<string, Forecast>();

  nextStep(): void {
    [this.former, this.current] = [this.current, new Map()];
  }

  /** The instances of each group. Undefined: the placement takes further steps. */
  after(
    lost: readonly string[],
    rules: PlacementRules,
    state: () => PlacementState,
  ): Forecast["instancesOf"] {
    const key = [...new Set(lost)].toSorted().join();
    if (!this.current.has(key)) {
      const placement = this.former.get(key)?.placement ?? new SlicedPlacement();
      const places = placement.advance(rules, without(lost, state()));
      this.current.set(key, {
        placement,
        instancesOf: places && indexOf(places.instances, ({ group }) => [group]),
      });
    }
    return this.current.get(key)?.instancesOf;
  }

  deadline(): number {
    return Math.min(...Array.from(this.current.values(), ({ placement }) => placement.deadline()));
  }
}

function without(lost: readonly string[], state: PlacementState): PlacementState {
  return {
    ...state,
    nodes: state.nodes.map((node) => (lost.includes(node.name) ? { ...node, standing: "lost" } : node)),
    running: state.running.filter(({ node }) => !lost.includes(node)),
  };
}
