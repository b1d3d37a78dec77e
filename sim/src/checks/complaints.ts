// Collects the violations that the checks of a simulated cluster find.

/** Violations that are kept for each check; later ones mostly follow from these. */
const KEPT = 3;

export interface Complaint {
  /** The name of the check, such as `owners` (docs/internals/testing.md), or `halt` if the simulation could not continue. */
  readonly check: string;
  /** Simulated time. */
  readonly atMs: number;
  /** The violation as a sentence. */
  readonly what: string;
}

export class Complaints {
  private readonly kept: Complaint[] = [];

  add(check: string, atMs: number, what: string): void {
    if (this.kept.filter((one) => one.check === check).length < KEPT)
      this.kept.push({ check, atMs: Math.round(atMs), what });
  }

  list(): readonly Complaint[] {
    return this.kept;
  }
}

/** Remembers since when each of several conditions has held without interruption. */
export class ConditionTimes {
  private sinceMs: ReadonlyMap<string, number> = new Map();

  /** Returns the start of each of these conditions. Conditions that are not named have ended. */
  update(conditions: readonly string[], nowMs: number): ReadonlyMap<string, number> {
    if (conditions.length > 0 || this.sinceMs.size > 0)
      this.sinceMs = new Map(conditions.map((what) => [what, this.sinceMs.get(what) ?? nowMs]));
    return this.sinceMs;
  }
}
