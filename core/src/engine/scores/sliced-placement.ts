// Computes the placement of many groups over several steps of the engine, so that heartbeats are sent and heard meanwhile. The result is kept
// until the rules or the state change. All of this is a cache, and no part of a snapshot.
import type { PlacementRules } from "../../ports/index.js";
import { PLACEMENT_LIMITS } from "../limits.js";
import type { Work } from "../rules/allocation.js";
import { type Places, placing } from "../rules/place.js";
import type { PlacementState } from "../rules/situation.js";

interface Job {
  readonly rules: PlacementRules;
  /** The state without the time, as text. */
  readonly known: string;
  readonly work: Work<Places>;
  /** How much of the work one step does. */
  readonly slice: number;
  result?: Places;
}

export class SlicedPlacement {
  private job: Job | undefined;

  /** Does the next slice of the work. Undefined: more is left. A result is never one for an earlier state. */
  advance(rules: PlacementRules, state: PlacementState): Places | undefined {
    const job = (this.job = this.jobFor(rules, state));
    for (let done = 0; job.result === undefined && done < job.slice;) {
      const next = job.work.next();
      if (next.done === true) job.result = next.value;
      else done += next.value;
    }
    return job.result;
  }

  /** When to call `advance` again even if nothing changes. */
  deadline(): number {
    return this.job === undefined ? Number.POSITIVE_INFINITY : (this.job.result?.againAtMs ?? 0);
  }

  private jobFor(rules: PlacementRules, state: PlacementState): Job {
    const { job } = this;
    const known = JSON.stringify({ ...state, nowMs: 0 });
    if (job?.rules === rules && job.known === known && state.nowMs < (job.result?.againAtMs ?? Infinity))
      return job;
    const { groupsInOneStep, placementSlice } = PLACEMENT_LIMITS;
    const usual = rules.groups.length <= groupsInOneStep ? Infinity : placementSlice;
    // Longer slices bring a result even while the state changes all the time.
    const slice = job !== undefined && job.result === undefined ? 1.5 * job.slice : usual;
    return { rules, known, work: placing(rules, state), slice };
  }
}
