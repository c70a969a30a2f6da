/**
 * Functions that only 0.6.0 calls, as `name/number of arguments`. The released migrations make them, and they have no source file.
 * The first release after 0.7.0 drops them in a migration, and empties this list.
 */
// biome-ignore format: one function to a line
export const RETIRED: readonly string[] = [
  'inbox_claim_due/8',
  'inbox_claim_next/11',
]
