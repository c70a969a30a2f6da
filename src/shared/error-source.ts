/**
 * Error source: the file and line that are stored for a failure.
 *
 * @module
 */

import { chainOf, PLUMBING } from './error-details.ts'
import { placeOf } from './error-name.ts'
import { isError } from './unknown-values.ts'

/** A library that fails in a callback leaves no frame of the application, so its own line stands in. Never throws. */
export function sourceOf(error: unknown): string | undefined {
  try {
    const chain = chainOf(error).filter(isError)
    return chain.map((one) => placeOf(one)).find(Boolean) ?? chain.map((one) => placeOf(one, PLUMBING)).find(Boolean)
  } catch {
    return undefined
  }
}
