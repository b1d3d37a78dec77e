// Foresees where groups would go if some nodes were lost. A cache, and no part of a snapshot.
import type { PlacementRules } from "../../ports/index.js";
import { withoutNodes } from "../forecast/by-rules.js";
import { type Index, indexOf } from "../lookups.js";
import type { PlacedInstance } from "../rules/outcome.js";
import type { Places } from "../rules/place.js";
import type { PlacementState } from "../rules/situation.js";
import { SlicedPlacement } from "./sliced-placement.js";

interface Forecast {
  readonly placement: SlicedPlacement;
  /** Undefined: not finished. */
  readonly places: Places | undefined;
  readonly instancesOf: Index<PlacedInstance> | undefined;
}

export class Successors {
  /** By the lost nodes: the forecasts that were asked for in this step, and in the last one. */
  private current = new Map<string, Forecast>();
  private former = new Map<string, Forecast>();
  /** Of this step. */
  private state: PlacementState | undefined;

  nextStep(): void {
    [this.former, this.current, this.state] = [this.current, new Map(), undefined];
  }

  /** The instances of each group. Undefined: the placement takes further steps. */
  after(
    lost: readonly string[],
    rules: PlacementRules,
    state: () => PlacementState,
  ): Forecast["instancesOf"] {
    const key = [...new Set(lost)].toSorted().join();
    if (!this.current.has(key)) {
      const last = this.former.get(key);
      const placement = last?.placement ?? new SlicedPlacement();
      const places = placement.advance(rules, withoutNodes(lost, (this.state ??= state())));
      const instancesOf =
        places === last?.places
          ? last?.instancesOf
          : places && indexOf(places.instances, ({ group }) => [group]);
      this.current.set(key, { placement, places, instancesOf });
    }
    return this.current.get(key)?.instancesOf;
  }

  deadline(): number {
    return Math.min(...Array.from(this.current.values(), ({ placement }) => placement.deadline()));
  }
}
