/**
 * Refused jobs on MongoDB. Functions that take a session throw the driver's errors.
 *
 * The `purgeAt` of a listed job lies a thousand years after its refusal. So every release's purge spares it, and the index of
 * the purge has the list in its order.
 *
 * @module
 */

import type { RefusedListing, RefusedRow, RefusedWork } from '../../../../contracts/store/effect/refused-work.ts'
import type { WriteOf } from '../../../../contracts/store/job/job-changes.ts'
import { isRunOf, runIdsOf } from '../../../../domain/stored/runs-per-key.ts'
import { randomUUID } from '../../../../shared/crypto.ts'
import { fromNow, literal, NOW } from '../connection/expressions.ts'
import type { Document, MongoSession } from '../driver-types.ts'
import { takeKey } from '../operation/take-key.ts'
import type { JobRecords } from './document-access.ts'
import { type JobFields, LATEST, LATEST_FORMAT, UNACCOUNTED } from './documents.ts'
import { type ReadLeased, type ReadOperation } from './rows.ts'
import { happened, jobFields, newJobFields } from './update-expressions.ts'

const SPARED_MS = 1_000 * 365 * 86_400_000
const LISTING = 'listing refused jobs'

type Listed = ReadLeased & { readonly job: { readonly refused: NonNullable<JobFields['refused']> } }

export function refusedJobs(records: JobRecords): Omit<RefusedWork<never, never>, 'reopen'> {
  const { database } = records
  return {
    async page(limit, after = '0 ') {
      const [sinceMs, id] = after.split(' ')
      const at = new Date(Number(sinceMs) + SPARED_MS)
      const filter = { purgeAt: { $gte: at }, $nor: [{ purgeAt: at, _id: { $lte: id } }] }
      const stages = [{ $unset: ['job.payload', 'job.events'] }, { $sort: { purgeAt: 1, _id: 1 } }, { $limit: limit }]
      return (await database.run(LISTING, () => records.readAll(filter, stages))).filter(isListed).map(rowOf)
    },
    async find(id, withRuns = false) {
      const [$gte, $lte] = runIdsOf(id)
      const filter = { _id: withRuns ? { $gte, $lte } : id, 'job.refused': { $exists: true } }
      const runs = await database.run(LISTING, () => records.readAll(filter, [{ $sort: { 'job.createdAt': -1 } }]))
      const found = runs.filter(isListed).find(({ _id }) => isRunOf(_id, id))
      return found && { ...rowOf(found), payload: found.job.payload }
    },
    async markRead(id) {
      const [unread, read] = [{ 'job.refused.state': 'unread' }, { 'job.refused.state': 'read' }]
      await database.transaction('marking a refused job', (session) => records.updateIn(session, id, read, unread))
    },
  }
}

/** The fields to set after those of the outcome. */
export async function listRefused(
  records: JobRecords,
  session: MongoSession,
  found: ReadLeased,
  listing: RefusedListing | undefined,
): Promise<Document> {
  if (listing === undefined || (await hasNewerRun(records, session, found))) return {}
  return {
    'job.payload': '$job.payload',
    'job.reason': literal(listing.reason),
    'job.refused': { state: listing.state, at: NOW },
    purgeAt: fromNow(SPARED_MS),
  }
}

/** Listed calls still need the job's payload. */
export async function unlistRefused(
  records: JobRecords,
  session: MongoSession,
  found: ReadOperation | undefined,
): Promise<void> {
  if (!isListed(found)) return
  const { database } = records
  const call = await database.collection(UNACCOUNTED).findOne({ accountedAt: null, operation: found._id }, { session })
  await records.updateIn(session, found._id, {
    ...jobFields({ reason: null, ...(call === null && { payload: null }) }),
    'job.refused': '$$REMOVE',
    purgeAt: { $min: ['$expiresAt', '$responseExpiresAt'] },
  })
}

export async function startRun(
  records: JobRecords,
  session: MongoSession,
  found: ReadLeased,
  { runId, keyId, reason }: WriteOf<'startRun'>,
): Promise<void> {
  const { database } = records
  const expiresAt = { $add: [NOW, { $subtract: ['$expiresAt', '$job.refused.at'] }] }
  await records.updateIn(session, found._id, { expiresAt, ...jobFields({ rerun: runId }) })
  await unlistRefused(records, session, found)
  const run = { ...found.job, id: runId, token: randomUUID(), scope: found.scope, fingerprint: found.fingerprint }
  await takeKey(database, undefined, session, runId, newJobFields({ ...run, compensatesEarly: undefined }, 0))
  await records.updateIn(session, runId, happened('redriven', reason))
  const newest = { $set: { format: LATEST_FORMAT, job: runId } }
  await database.collection(LATEST).updateOne({ _id: keyId }, newest, { session, upsert: true })
}

export async function hasNewerRun(
  records: JobRecords,
  session: MongoSession,
  { _id, scope, job }: ReadLeased,
): Promise<boolean> {
  const [$gte, $lte] = runIdsOf(_id)
  const newer = { _id: { $gte, $lte }, scope, 'job.createdAt': { $gt: job.createdAt } }
  return (await records.readAll(newer, [{ $limit: 1 }], { session })).length > 0
}

function isListed(found: ReadOperation | undefined): found is Listed {
  return found?.job?.refused !== undefined
}

function rowOf({ _id: id, scope, now, job: { kind, version, reason, refused } }: Listed): RefusedRow {
  const sinceMs = refused.at.getTime()
  const times = { position: `${sinceMs} ${id}`, sinceMs, ageMs: now.getTime() - sinceMs }
  return { id, scope, kind: kind ?? '', version, state: refused.state, reason, ...times }
}
