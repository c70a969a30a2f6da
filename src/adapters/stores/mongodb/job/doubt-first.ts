/**
 * Doubt first: `moveDoubtAhead`. Only jobs that have steps leave the server.
 *
 * @module
 */

import type { DoubtScan, Scanned } from '../../../../contracts/store/job/overdue.ts'
import { LOOKS_PROVEN } from '../../../../contracts/store/job/step-formats.ts'
import { HEAD_START_MAX_MS } from '../../../../domain/claim/head-starts.ts'
import { literal } from '../connection/expressions.ts'
import type { JobRecords } from './document-access.ts'
import { HAS_DUE_TIME, JOBS, type JobDocument, STEPS } from './documents.ts'
import { hasHeadStarts } from './head-starts.ts'
import { jobFields } from './update-expressions.ts'

const DOING = 'moving jobs in doubt ahead'
const IN_DOUBT = [{ state: 'unknown' }, { state: 'intended', 'effect.looks': { $lt: LOOKS_PROVEN } }]

export async function moveDoubtAhead(records: JobRecords, scan: DoubtScan): Promise<Scanned> {
  const { database } = records
  const now = await database.now()
  const find = (until: Date, more: object, options: object) => {
    const dueAt = { ...HAS_DUE_TIME['job.dueAt'], $gt: new Date(scan.afterMs), $lte: until }
    const filter = { 'job.kind': scan.kind, 'job.version': scan.version, 'job.dueAt': dueAt, ...more }
    const all = { hint: 'due', sort: { 'job.dueAt': 1 }, projection: { 'job.dueAt': 1 }, ...options }
    return database.run(DOING, () => database.collection(JOBS).find<JobDocument>(filter, all).toArray())
  }
  const cutAt = (await find(now, {}, { skip: scan.limit - 1, limit: 1 }))[0]?.job.dueAt ?? undefined
  const begun = await find(cutAt ?? now, { 'job.steppedAt': { $ne: null } }, {})
  const open = { operation: { $in: begun.map(({ _id }) => _id) }, $or: IN_DOUBT }
  const calls = await database.run(DOING, () =>
    database
      .collection(STEPS)
      .find(open, { projection: { operation: 1 } })
      .toArray(),
  )
  const at = new Date(now.getTime() - scan.overdueMs)
  const isOvertaken = calls.length > 0 && (await hasHeadStarts(database))
  const moved = {
    'job.dueAt': { $min: ['$job.dueAt', literal(at)] },
    ...(isOvertaken && jobFields({ headStartMs: HEAD_START_MAX_MS })),
  }
  for (const id of new Set(calls.map(({ operation }) => operation)))
    await records.update(DOING, id, { 'job.dueAt': { $lte: now, ...(!isOvertaken && { $gt: at }) } }, moved)
  return { nowMs: now.getTime(), cutAtMs: cutAt?.getTime() }
}
