/**
 * Unknown values: reads a payload, an error or an object of a library that is not imported, which can have any shape.
 *
 * @module
 */

type Members = Record<PropertyKey, unknown>

/** The value at the end of `path`; undefined if a member on the way is missing. Only objects and functions have members. */
export function memberOf(value: unknown, ...path: readonly PropertyKey[]): unknown {
  let found = value
  for (const name of path) found = isObject(found) || typeof found === 'function' ? Reflect.get(found, name) : undefined
  return found
}

export function hasMethod(value: unknown, ...path: readonly string[]): boolean {
  return typeof memberOf(value, ...path) === 'function'
}

export function isObject(value: unknown): value is Members {
  return typeof value === 'object' && value !== null
}

/** `instanceof` misses errors of another realm, such as those of `fetch` under Jest. `Error.isError` misses classes that never call `Error`. */
export function isError(value: unknown): value is Error {
  return value instanceof Error || Error.isError(value)
}

export function isRecord(value: unknown): value is Members {
  return isObject(value) && !Array.isArray(value)
}

/** Whether an object keeps all its data in its members, unlike a Map or a class instance. */
export function isPlain(value: unknown): value is Members {
  if (!isObject(value)) return false
  const prototype: unknown = Object.getPrototypeOf(value)
  // The prototype of another realm's plain object has no prototype of its own either.
  return prototype === Object.prototype || prototype === null || Object.getPrototypeOf(prototype) === null
}
