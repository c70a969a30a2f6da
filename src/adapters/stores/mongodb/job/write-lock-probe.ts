/**
 * Write lock probe: whether an open transaction has written a document. MongoDB has no query for that, and a write outside a
 * transaction waits for it: up to a minute, if its process was killed.
 *
 * A probe writes the document in a transaction, which conflicts at once. The next write of the same command is invalid, so
 * the server rolls the probe back by itself, even if this process dies. Two probes that meet may see each other.
 *
 * @module
 */

import type { MongoDatabase } from '../connection/call-runner.ts'
import { classify, codeOf } from '../connection/classify.ts'
import { Session } from '../connection/start-commit-abort.ts'
import type { Document } from '../driver-types.ts'
import type { CollectionDeclaration } from '../schema/collection-declaration.ts'
import { JOBS } from './documents.ts'

const TYPE_MISMATCH = 14

/** A transaction that is committing on several shards makes even a transaction wait. */
const PROBE_MS = 2_000
const TOUCH = { $inc: { probe: 1 } }

/** @param key - The `_id`, which is text, and the shard key. The document may be an uncommitted insert. */
export async function isLocked(
  database: MongoDatabase,
  declaration: CollectionDeclaration,
  key: Document,
): Promise<boolean> {
  const touch = { updateOne: { filter: key, update: TOUCH, upsert: true } }
  return (await probe(database, declaration, touch, key)) !== 'free'
}

/** The locked ones of these stored operations, found by halving. A slow probe is not halved, which would flood a slow server. */
export async function lockedAmong(database: MongoDatabase, ids: readonly string[]): Promise<readonly string[]> {
  const touch = { updateMany: { filter: { _id: { $in: ids } }, update: TOUCH } }
  if (ids.length === 0 || (await probe(database, JOBS, touch, { _id: ids[0] })) !== 'locked') return []
  if (ids.length === 1) return ids
  const halves = [ids.slice(0, ids.length >> 1), ids.slice(ids.length >> 1)]
  return (await Promise.all(halves.map((half) => lockedAmong(database, half)))).flat()
}

function probe(
  database: MongoDatabase,
  declaration: CollectionDeclaration,
  touch: Document,
  key: Document,
): Promise<'free' | 'locked' | 'slow'> {
  const invalid = { updateOne: { filter: key, update: { $inc: { _id: 1 } }, upsert: true } }
  return database.run('looking for an open transaction', async () => {
    const own = new Session(database.db, database.answerTimeoutMs)
    try {
      await database.collection(declaration).bulkWrite([touch, invalid], { session: own.session, maxTimeMS: PROBE_MS })
      return 'free'
    } catch (error) {
      if (classify(error) === 'conflict') return 'locked'
      if (classify(error) === 'expired') return 'slow'
      if (codeOf(error) === TYPE_MISMATCH) return 'free'
      throw error
    } finally {
      await own.end()
    }
  })
}
