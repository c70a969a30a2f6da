/**
 * Stale snapshot: while a shard is silent, a call that finds nothing may only have an old snapshot.
 *
 * Refusing all such work would stop every handler that looks before it inserts. A read without the session has no snapshot, so it
 * shows whether the document exists.
 *
 * @module
 */

import type { MongoDatabase } from '../connection/call-runner.ts'
import type { Document } from '../driver-types.ts'
import type { Sent } from './contention-interface.ts'
import { filtersOf } from './filters.ts'

/** Whether the call has found no document although the primary has one. True also if the second read fails. */
export async function hasMissed(database: MongoDatabase, call: Sent, result: unknown): Promise<boolean> {
  const filters = filtersOf(call)
  if (filters.length === 0 || !foundNothing(call, result)) return false
  const { collation } = (call.given[call.at] ?? {}) as Document
  const options = { collation, projection: { _id: 1 }, readPreference: 'primary', maxTimeMS: database.answerTimeoutMs }
  const collection = database.db.client.db(call.database).collection(call.collection)
  return await database
    .answer('repeating a read', async () => (await collection.findOne({ $or: filters }, options)) !== null)
    .catch(() => true)
}

function foundNothing({ method }: Sent, result: unknown): boolean {
  if (result === null || result === 0) return true
  if (Array.isArray(result)) return result.length === 0
  const { matchedCount, deletedCount, lastErrorObject } = result as Document
  // The driver 5 wraps the document of `findOneAnd…`, as `includeResultMetadata` does.
  if (method.startsWith('find')) return (lastErrorObject as Document | undefined)?.['n'] === 0
  return method !== 'countDocuments' && !matchedCount && !deletedCount
}
