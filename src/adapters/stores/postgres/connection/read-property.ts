/**
 * Reads a member of an object of a library that is not imported.
 *
 * @module
 */

/** The value at the end of `path`; undefined if a member on the way is missing. */
export function memberOf(value: unknown, ...path: readonly PropertyKey[]): unknown {
  return path.reduce((found, name) => (found as Record<PropertyKey, unknown> | null | undefined)?.[name], value)
}

export function hasMethod(value: unknown, ...path: readonly string[]): boolean {
  return typeof memberOf(value, ...path) === 'function'
}
