/**
 * Bound collection: the driver's collection, with the session added to the options of every call.
 *
 * @module
 */

import type { MongoSession } from '../driver.ts'

export interface Binding {
  readonly lent: MongoSession
  assertOpen(): void
  call<T>(act: (session: MongoSession) => Promise<T>, mayRepeat: boolean): Promise<T>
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
      const send = (given: unknown[], at: number, session: MongoSession) =>
        Reflect.apply(value as Method, target, withSession(given, at, session))
      const callAt = CALLS.get(member)
      if (callAt !== undefined) {
        return (...given: unknown[]) =>
          binding.call((session) => send(given, callAt, session) as Promise<unknown>, true)
      }
      const builderAt = BUILDERS.get(member)
      return (...given: unknown[]) => {
        // An unknown method must not run outside the transaction unnoticed.
        if (builderAt === undefined) {
          throw new TypeError(`${String(member)} cannot run in a transaction of MongoDB; call it on db.collection()`)
        }
        binding.assertOpen()
        return send(given, builderAt, binding.lent)
      }
    },
  })
}

export function withSession(given: readonly unknown[], at: number, session: MongoSession | undefined): unknown[] {
  const all = Array.from({ length: at + 1 }, (_, index) => given[index])
  all[at] = { ...(given[at] as object | undefined), session }
  return all
}
