/**
 * Dictionary mode: Express gives each request and response another prototype. On Node.js 20, every member that the guard adds to
 * such an object then makes a new hidden class, which takes a tenth of a route's CPU. An object in dictionary mode makes none.
 * Node.js 24 gains nothing by it, and 22 was not measured, so both are left alone.
 *
 * @module
 */

const IS_WORTHWHILE = process.versions.node.startsWith('20.')
const MARKS = [Symbol('older'), Symbol('newer')]

/** V8 switches when a member is deleted that was not added last. */
export function toDictionaryMode(target: object): void {
  if (!IS_WORTHWHILE) return
  for (const mark of MARKS) Reflect.set(target, mark, true)
  for (const mark of MARKS) Reflect.deleteProperty(target, mark)
}
