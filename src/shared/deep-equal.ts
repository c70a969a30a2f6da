/**
 * Deep equality by `node:util`. An import of that module would make every process load the modules behind its getters.
 *
 * @module
 */

export function isDeepEqual(one: unknown, other: unknown): boolean {
  return process.getBuiltinModule('node:util').isDeepStrictEqual(one, other)
}
