// The seeds of tests that make random choices. They are fixed, so a failure is a regression. `npm run soak` tries others through SYSTOLE_SEEDS.

/** The seeds from 1 to `count`. */
export function firstSeeds(count: number): readonly number[] {
  return Array.from({ length: count }, (_, index) => index + 1);
}

/** Returns the seeds that SYSTOLE_SEEDS names, as `7` or `1-500`, or else the fixed ones. */
export function seeds(fixed: readonly number[]): readonly number[] {
  const given = process.env["SYSTOLE_SEEDS"];
  if (given === undefined) return fixed;
  const [, first, last = first] = /^(\d{1,10})(?:-(\d{1,10}))?$/.exec(given) ?? [];
  if (!(Number(first) <= Number(last)))
    throw new Error(`SYSTOLE_SEEDS=${given}: write a number, or a range such as 1-500`);
  return firstSeeds(Number(last) - Number(first) + 1).map((number) => Number(first) + number - 1);
}

/** The seed of a test that takes only one. */
export const SEED: number = seeds([1])[0] ?? 1;
