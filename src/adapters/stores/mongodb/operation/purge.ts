/**
 * Purge: removes expired records and erases expired responses. (I13, R40)
 *
 * A TTL index would know no grace, and would leave the steps of a job behind.
 *
 * @module
 */

import type { Family } from '../../../../contracts/store/job/family.ts'
import type { PurgedOperations } from '../../../../contracts/store/operation/operation-store.ts'
import type { PurgeBatch } from '../../../../contracts/store/purge.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import type { MongoSession } from '../driver-types.ts'
import { type LeasedParts, OPERATIONS } from './documents.ts'

/** A transaction must fit into the server's cache, also with large responses. */
const PER_TRANSACTION_MAX = 250

interface Due {
  readonly _id: string
  readonly purgeAt: Date
  readonly expiresAt?: Date
  readonly isLeased?: boolean
  readonly family?: Family
}

type Counts = Pick<PurgedOperations, 'removed' | 'erased'>

export async function purge(
  database: MongoDatabase,
  leased: LeasedParts | undefined,
  { graceMs, limit, after }: PurgeBatch,
): Promise<PurgedOperations> {
  const before = new Date((await database.now()).getTime() - graceMs)
  const spared = (await leased?.spared()) ?? []
  const due = await oldest(database, spared, { purgeAt: { $gte: new Date(Number(after ?? 0)), $lte: before } }, limit)
  const counts = { removed: 0, erased: 0 }
  const children = due.flatMap(({ _id, family }) => (family?.parentStartMs === undefined ? [] : { _id, family }))
  const needed = new Set(await leased?.needed(children))
  const ids = due.map(({ _id }) => _id).filter((id) => !needed.has(id))
  const groups: string[][] = []
  for (let at = 0; at < ids.length; at += PER_TRANSACTION_MAX) groups.push(ids.slice(at, at + PER_TRANSACTION_MAX))
  for (const group of groups) {
    const done = await database.transaction<Counts | undefined>(
      'purging records',
      (session) => purgeGroup(database, leased, session, group, before, spared),
      { onConflict: () => undefined },
    )
    counts.removed += done?.removed ?? 0
    counts.erased += done?.erased ?? 0
    // An attempt is replacing one of them. Halving finds it, and leaves it to the next purge.
    const half = group.length >> 1
    if (done === undefined && half > 0) groups.push(group.slice(0, half), group.slice(half))
  }
  const lastMs = due.length < limit ? undefined : due.at(-1)?.purgeAt.getTime()
  if (lastMs === undefined) return { ...counts, after: undefined }
  // A batch of nothing but held records must not be read again and again.
  return { ...counts, after: String(counts.removed + counts.erased === 0 ? lastMs + 1 : lastMs) }
}

export async function overdueMs(
  database: MongoDatabase,
  leased: LeasedParts | undefined,
  graceMs: number,
): Promise<number> {
  const beforeMs = (await database.now()).getTime() - graceMs
  // A child is never late, because its parent may just have ended.
  const late = { purgeAt: { $lte: new Date(beforeMs) }, 'job.family.parentStartMs': null }
  const [first] = await oldest(database, (await leased?.spared()) ?? [], late, 1)
  return first === undefined ? 0 : beforeMs - first.purgeAt.getTime()
}

function oldest(database: MongoDatabase, spared: readonly string[], due: object, limit: number): Promise<Due[]> {
  const filter = { ...due, $nor: [{ _id: { $in: spared }, responseExpiresAt: null }] }
  const options = { sort: { purgeAt: 1 }, limit, projection: { purgeAt: 1, family: '$job.family' } }
  return database.run('looking for expired records', () =>
    database.collection(OPERATIONS).find<Due>(filter, options).toArray(),
  )
}

async function purgeGroup(
  database: MongoDatabase,
  leased: LeasedParts | undefined,
  session: MongoSession,
  ids: readonly string[],
  before: Date,
  spared: readonly string[],
): Promise<Counts> {
  const records = database.collection(OPERATIONS)
  const projection = { purgeAt: 1, expiresAt: 1, isLeased: { $gt: ['$job', null] } }
  const due = await records
    .find<Due>({ _id: { $in: ids }, purgeAt: { $lte: before } }, { session, projection })
    .toArray()
  const stays = ({ _id, expiresAt }: Due) => expiresAt !== undefined && (expiresAt > before || spared.includes(_id))
  const [removed, erased] = [due.filter((one) => !stays(one)), due.filter(stays)]
  const among = (some: readonly Due[]) => ({ _id: { $in: some.map(({ _id }) => _id) } })
  const leasedOf = (some: readonly Due[]) => some.filter(({ isLeased }) => isLeased).map(({ _id }) => _id)
  if (removed.length > 0) await records.deleteMany(among(removed), { session })
  if (leasedOf(removed).length > 0) await leased?.remove(leasedOf(removed), session)
  const erase = [{ $set: { purgeAt: '$expiresAt' } }, { $unset: ['response', 'responseExpiresAt'] }]
  if (erased.length > 0) await records.updateMany(among(erased), erase, { session })
  if (leasedOf(erased).length > 0) {
    await leased?.forgetRequests(leasedOf(erased), session)
    await leased?.removeOutput(leasedOf(erased), session)
  }
  return { removed: removed.length, erased: erased.length }
}
