/**
 * Refused jobs on MongoDB. Functions that take a session throw the driver's errors.
 *
 * The `purgeAt` of a listed job lies a thousand years after its refusal. So every release's purge spares it, and the index of
 * the purge has the list in its order.
 *
 * @module
 */

import type { Act, VersionedAct } from '../../../../contracts/store/admin-act.ts'
import type {
  RefusedListing,
  RefusedRow,
  RefusedWork,
  RerunAnswer,
} from '../../../../contracts/store/effect/refused-work.ts'
import { isRunOf, runIdsOf } from '../../../../contracts/store/rules/job-runs-per-key.ts'
import { randomUUID } from '../../../../shared/crypto.ts'
import { fromNow, literal, NOW } from '../connection/expressions.ts'
import type { Document, MongoSession } from '../driver-types.ts'
import { takeKey } from '../operation/take-key.ts'
import { audit } from '../schema/audit-log-documents.ts'
import type { JobRecords } from './document-access.ts'
import { type JobFields, LATEST, LATEST_FORMAT, UNACCOUNTED } from './documents.ts'
import { hasChanged, type ReadOperation } from './rows.ts'
import { inAct } from './short-transactions.ts'
import { happened, jobFields, newJobFields } from './update-expressions.ts'

const SPARED_MS = 1_000 * 365 * 86_400_000
const LISTING = 'listing refused jobs'

type Leased = ReadOperation & { readonly job: JobFields }
type Listed = Leased & { readonly job: { readonly refused: NonNullable<JobFields['refused']> } }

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
    rerun: (id, runId, act) =>
      inAct(database, 'redriving an operation', (session) => rerun(records, session, id, runId, act)),
    close: (id, act) =>
      inAct(database, 'closing a refused job', async (session) =>
        (await unlistRefused(records, session, await records.read(id, session), act)) ? 'accounted' : 'notFound',
      ),
  }
}

/** The fields to set after those of the outcome. */
export async function listRefused(
  records: JobRecords,
  session: MongoSession,
  found: Leased,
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

/** Returns whether the job was listed. Listed calls still need its payload. */
export async function unlistRefused(
  records: JobRecords,
  session: MongoSession,
  found: ReadOperation | undefined,
  act?: Act,
): Promise<boolean> {
  if (!isListed(found)) return false
  const { database } = records
  const call = await database.collection(UNACCOUNTED).findOne({ accountedAt: null, operation: found._id }, { session })
  await records.updateIn(session, found._id, {
    ...jobFields({ reason: null, ...(call === null && { payload: null }) }),
    'job.refused': '$$REMOVE',
    purgeAt: { $min: ['$expiresAt', '$responseExpiresAt'] },
  })
  if (act === undefined) return true
  const entry = { act: 'operation.close', subject: found._id, actor: act.actor, reason: act.reason, detail: '{}' }
  await audit(database, session, [entry])
  return true
}

async function rerun(
  records: JobRecords,
  session: MongoSession,
  id: string,
  runId: string,
  act: VersionedAct,
): Promise<RerunAnswer> {
  const { database } = records
  const found = await records.read(id, session)
  if (!isListed(found) || found.job.refused.state === 'half-done' || found.job.payload === null) return 'notFound'
  if (hasChanged(found, act)) return 'busy'
  if (await hasNewerRun(records, session, found)) return 'outdated'
  const expiresAt = { $add: [NOW, { $subtract: ['$expiresAt', '$job.refused.at'] }] }
  await records.updateIn(session, id, { expiresAt, ...jobFields({ rerun: runId }) })
  await unlistRefused(records, session, found)
  const run = { ...found.job, id: runId, token: randomUUID(), scope: found.scope, fingerprint: found.fingerprint }
  await takeKey(database, undefined, session, runId, newJobFields(run, 0))
  await records.updateIn(session, runId, happened('redriven', act.reason))
  const latest = database.collection(LATEST)
  const series = (await latest.findOne({ job: id }, { session }))?._id ?? id
  await latest.updateOne({ _id: series }, { $set: { format: LATEST_FORMAT, job: runId } }, { session, upsert: true })
  const detail = JSON.stringify({ run: runId })
  await audit(database, session, [
    { act: 'operation.rerun', subject: id, actor: act.actor, reason: act.reason, detail },
  ])
  return 'redriven'
}

async function hasNewerRun(records: JobRecords, session: MongoSession, { _id, scope, job }: Leased): Promise<boolean> {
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
