/**
 * Mongoose compatibility check: whether ./mongoose.ts replaces every method through which this release of Mongoose can write.
 *
 * @module
 */

import { reportChangedLibrary } from '../../../../shared/changed-library-warning.ts'
import { VERSIONS } from '../driver-types.ts'
import { BUILDERS, CALLS } from './bound-collection.ts'

export interface Classes extends Record<'Collection' | 'Connection' | 'Model', { readonly prototype: object }> {
  readonly version: string
}

const OLDEST_MAJOR = 7
const NEWEST_MAJOR = 9

/** Mongoose's own helpers, and the methods for indexes. */
const HELPER_OR_INDEX = /^[$_]|^on[A-Z]|[iI]ndex/
/** The other known methods of a collection that write no documents. */
const OTHERS = [
  'constructor',
  'count',
  'drop',
  'estimatedDocumentCount',
  'isCapped',
  'options',
  'rename',
  'stats',
  'watch',
]

/** @throws {TypeError} No write of this release could join a transaction. */
export function checkMongoose({ Collection, Connection, Model, version }: Classes): void {
  const major = Number.parseInt(version, 10)
  if (major < OLDEST_MAJOR) throw new TypeError(`Mongoose ${version} is too old: ${VERSIONS}`)
  const joined = [...CALLS.keys(), ...BUILDERS.keys()].map(String)
  const ofCollection = missingOn(Collection.prototype, joined)
  if (ofCollection.length === joined.length) {
    throw new TypeError(
      `joinMongoose() cannot reach the collections of Mongoose ${version}. Use Mongoose ${NEWEST_MAJOR}, or pass { session: tx.session } to every call`,
    )
  }
  const missing = [
    ...ofCollection,
    ...missingOn(Connection.prototype, ['startSession']),
    ...missingOn(Model.prototype, ['save', '$save']),
    ...missingOn(Model, ['bulkSave']),
  ]
  const unknown = methodsOf(Collection.prototype).filter(
    (name) => !joined.includes(name) && !OTHERS.includes(name) && !HELPER_OR_INDEX.test(name),
  )
  const changes = [
    ...missing.map((name) => `${name} is missing`),
    ...unknown.map((name) => `${name} is new`),
    // Only a model could show whether models still use these classes, and making one would run the application's plugins.
    ...(major > NEWEST_MAJOR ? ['its major version is untested'] : []),
  ]
  if (changes.length === 0) return
  reportChangedLibrary(
    `Mongoose ${version} differs from the releases that joinMongoose() knows (${changes.join(', ')}), so some writes may commit by themselves`,
  )
}

function missingOn(owner: object, names: readonly string[]): readonly string[] {
  return names.filter((name) => typeof Reflect.get(owner, name) !== 'function')
}

/** Reads descriptors, because a getter may throw on a prototype. */
function methodsOf(prototype: object): readonly string[] {
  const members = Object.entries(Object.getOwnPropertyDescriptors(prototype))
  return members.filter(([, { value }]) => typeof value === 'function').map(([name]) => name)
}
