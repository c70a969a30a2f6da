/**
 * Format duration: milliseconds in words, for warnings and errors.
 *
 * @module
 */

import { DAY_MS } from './time-units.ts'

/** For example `1209600000 ms (14 days)`. The exact number is the one that an option takes. */
export function duration(ms: number): string {
  return ms < DAY_MS ? `${ms} ms` : `${ms} ms (${+(ms / DAY_MS).toFixed(1)} days)`
}
