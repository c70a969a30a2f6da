/**
 * The name of an environment, such as `production`. It appears in errors and in suggested commands, so it is one plain word.
 *
 * @module
 */

import { shown } from './options.ts'

/** @throws {TypeError} for any other value. */
export function environmentName(where: string, value: unknown): string {
  if (typeof value === 'string' && /^\w[\w.-]{0,62}$/.test(value)) return value
  throw new TypeError(`${where} takes a name of 1 to 63 letters, digits, "_", "." and "-", got ${shown(value)}`)
}
