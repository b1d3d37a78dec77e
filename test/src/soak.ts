// `npm run verify` leaves out the tests that are tagged `soak`. docs/internals/testing.md says which tests get the tag.
import { it } from "vitest";

/** The options of a test in a table, of which `npm run verify` runs only some rows. */
export function soakUnless(isVerified: boolean): { readonly tags: string[] } {
  return { tags: isVerified ? [] : ["soak"] };
}

/** As `it.each`, but the rows after the first are tagged `soak`. */
export const eachInSoak = ((rows: readonly unknown[]) => (title: string, test: () => void) => {
  const [first, others] = [it.each(rows.slice(0, 1)), it.each(rows.slice(1))];
  first(title, test);
  others(title, { tags: "soak" }, test);
}) as typeof it.each;
