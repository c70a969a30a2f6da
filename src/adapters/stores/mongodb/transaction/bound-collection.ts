/**
 * Bound collection: the driver's collection, with the session added to the options of every call.
 *
 * @module
 */

import type { MongoSession } from '../driver-types.ts'
import { tagIfTransactionError } from './unhandled-rejection-filter.ts'

/** One call of the work on a collection. */
export interface Call {
  readonly database: string
  readonly collection: string
  readonly method: string
  readonly given: readonly unknown[]
  /** The position of the options. */
  readonly at: number
  /** Calls the driver. */
  apply(given: readonly unknown[]): unknown
}

export interface Binding {
  assertOpen(): void
  /** For `CALLS`. */
  send(call: Call): Promise<unknown>
  /** For `BUILDERS`. */
  build(call: Call): unknown
}

/** The position of the options, for methods that return a promise. */
export const CALLS: ReadonlyMap<PropertyKey, number> = new Map([
  ['insertOne', 1],
  ['insertMany', 1],
  ['bulkWrite', 1],
  ['updateOne', 2],
  ['updateMany', 2],
  ['replaceOne', 2],
  ['deleteOne', 1],
  ['deleteMany', 1],
  ['findOne', 1],
  ['findOneAndUpdate', 2],
  ['findOneAndReplace', 2],
  ['findOneAndDelete', 1],
  ['countDocuments', 1],
  ['distinct', 2],
])

/** The same for methods that return a cursor or a builder, which keeps the session. */
export const BUILDERS: ReadonlyMap<PropertyKey, number> = new Map([
  ['find', 1],
  ['aggregate', 1],
  ['initializeOrderedBulkOp', 0],
  ['initializeUnorderedBulkOp', 0],
])

export type Method = (...given: unknown[]) => unknown

export function boundCollection(collection: object, binding: Binding): object {
  return new Proxy(collection, {
    get(target, member) {
      const value: unknown = Reflect.get(target, member)
      if (typeof value !== 'function' || member in Object.prototype) return value
      const { dbName: database, collectionName } = target as { dbName: string; collectionName: string }
      const method = String(member)
      const apply = (given: readonly unknown[]) => Reflect.apply(value as Method, target, given)
      return (...given: unknown[]) => {
        const at = CALLS.get(member) ?? BUILDERS.get(member)
        // An unknown method must not run outside the transaction unnoticed.
        if (at === undefined) {
          throw new TypeError(`${method} cannot run in a transaction of MongoDB; call it on db.collection()`)
        }
        const call = { database, collection: collectionName, method, given, at, apply }
        if (CALLS.has(member)) {
          return binding.send(call).catch((error: unknown) => {
            throw tagIfTransactionError(error, `${collectionName}.${method}`)
          })
        }
        binding.assertOpen()
        return binding.build(call)
      }
    },
  })
}

export function withSession(given: readonly unknown[], at: number, session: MongoSession | undefined): unknown[] {
  const all = Array.from({ length: at + 1 }, (_, index) => given[index])
  all[at] = { ...(given[at] as object | undefined), session }
  return all
}
