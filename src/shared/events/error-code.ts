/**
 * Error code: the code of an error in an event.
 *
 * @module
 */

import { isError } from '../unknown-values.ts'

/** Such as `TOO_BUSY`, `ECONNRESET` and `23505`. Applications also put ids and sentences into `code`. */
const CODE = /^(?:[A-Z][A-Z_]{1,39}|[\dA-Z]{5})$/
const NAME = /^[A-Za-z]{1,40}$/

/** The code of an error, or else the name of its class. Never throws. */
export function reasonOf(error: unknown): string {
  try {
    const { code, name } = error as Record<string, unknown>
    if (typeof code === 'string' && CODE.test(code)) return code
    return typeof name === 'string' && NAME.test(name) && isError(error) ? name : 'Error'
  } catch {
    return 'Error'
  }
}
