/**
 * Step name: the form of the names of steps, signals and compensations.
 *
 * @module
 */

import { inOwnWords } from '../../../shared/error-name.ts'

/** Longest name of a step, characters. */
export const STEP_NAME_MAX = 100

/** Leaves room for the number of a message. */
const MESSAGE_NAME_MAX = 80

const NAME = /^[\w.:/-]+$/

/** @throws {TypeError} */
export function checkName(name: string, what: string, lengthMax: number = STEP_NAME_MAX): void {
  if (typeof name === 'string' && name.length <= lengthMax && NAME.test(name)) return
  throw inOwnWords(new TypeError(`${what} takes 1 to ${lengthMax} letters, digits and . : / _ -`))
}

/** @throws {TypeError} */
export function checkMessageName(name: string): void {
  checkName(name, "a message's name", MESSAGE_NAME_MAX)
}
