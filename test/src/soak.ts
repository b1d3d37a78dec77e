// `npm run verify` leaves out the tests that are tagged `soak`. docs/testing.md says which tests get the tag.

/** The options of a test in a table, of which `npm run verify` runs only some rows. */
export function soakUnless(isVerified: boolean): { readonly tags: string[] } {
  return { tags: isVerified ? [] : ["soak"] };
}
