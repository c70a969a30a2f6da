/**
 * Loggable: lets an event or a row survive `JSON.stringify`, which throws for a bigint and turns an error into `{}`.
 *
 * @module
 */

import { isOnceError } from './errors.ts'

const ERROR_MEMBERS = ['name', 'message', 'code', 'status', 'stack']
const CAUSES_DEPTH_MAX = 4
/** Not enumerable: `structuredClone` and `postMessage` refuse an object with an enumerable function. */
const TO_JSON: PropertyDescriptor = { value: toJSON, configurable: true, writable: true }

/** Adds `toJSON` to `value`. Its members stay as they are. */
export function loggable<T extends object>(value: T): T {
  return Object.defineProperty(value, 'toJSON', TO_JSON)
}

function toJSON(this: object): object {
  return Object.fromEntries(
    Object.entries(this).map(([name, value]) => [name, name === 'error' ? errorAsJson(value, 0) : plain(value)]),
  )
}

/** Other members are left out: errors of HTTP clients are circular, and hold the request with its credentials. */
function errorAsJson(error: unknown, depth: number): unknown {
  if (typeof error !== 'object' || error === null) return plain(error)
  if (isOnceError(error)) return error
  const json: Record<string, unknown> = {}
  for (const name of ERROR_MEMBERS) {
    const value: unknown = Reflect.get(error, name)
    if (typeof value !== 'object') json[name] = plain(value)
  }
  return 'cause' in error && depth < CAUSES_DEPTH_MAX ? { ...json, cause: errorAsJson(error.cause, depth + 1) } : json
}

function plain(value: unknown): unknown {
  return typeof value === 'bigint' ? String(value) : value
}
