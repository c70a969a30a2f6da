/**
 * Step name: the form of the names of steps, signals and compensations.
 *
 * @module
 */

import { inOwnWords } from '../../../shared/error-name.ts'

/** Longest name of a step, characters. */
export const STEP_NAME_MAX = 100

const NAME = /^[\w.:/-]+$/

/** @throws {TypeError} */
export function checkName(name: string, what: string): void {
  if (typeof name === 'string' && name.length <= STEP_NAME_MAX && NAME.test(name)) return
  throw inOwnWords(new TypeError(`${what} takes 1 to ${STEP_NAME_MAX} letters, digits and . : / _ -`))
}
