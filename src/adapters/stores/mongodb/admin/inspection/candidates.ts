/**
 * Candidates: the operations that a look judges. Each kind of problem has its own bound, and healthy operations
 * are left out before it applies.
 *
 * @module
 */

import { CALL_FAILS_MS, LEASE_SIGHT_MS } from '../../../../../contracts/store/admin/inspector.ts'
import { LOOKS_PROVEN } from '../../../../../contracts/store/job/step-formats.ts'
import type { Document } from '../../driver-types.ts'
import { HAS_DUE_TIME, HAS_FAILED, JOBS, STEPS } from '../../job/documents.ts'
import { kindsWithDueTime } from './backlogs.ts'
import { aggregated, firstRows, type Look } from './grouping-stages.ts'

type Bound = Pick<Look, 'database' | 'now' | 'rowsMax'>

const PROCESSING = { state: 'processing' }
const BY_DUE_TIME = { 'job.dueAt': 1, 'job.createdAt': 1 }

export async function candidateIds(look: Bound): Promise<string[]> {
  const { database, now } = look
  const found = [await failedJobs(look), await requests(look)]
  for (const state of ['unknown', 'parked']) {
    found.push(await idsOf(look, 'unfinished', [{ $match: { state } }, ...firstRows(look, { 'job.createdAt': 1 })]))
  }
  const soon = { 'job.dueAt': { $gt: now, $lte: new Date(now.getTime() + LEASE_SIGHT_MS) } }
  const isInNoWait = { $expr: { $ne: ['$job.waitsUntil', '$job.dueAt'] } }
  const wasClaimed = {
    $or: [{ 'job.leaseUntil': { $gt: now } }, { 'job.fence': { $gt: 0 }, 'job.failures': 0, ...isInNoWait }],
  }
  for (const kind of await kindsWithDueTime(database)) {
    for (const range of [{ 'job.dueAt': { $lte: now } }, { ...soon, ...wasClaimed }]) {
      const $match = { $and: [PROCESSING, HAS_DUE_TIME, kind, range] }
      found.push(await idsOf(look, 'due', [{ $match }, ...firstRows(look, { 'job.dueAt': 1 })]))
    }
  }
  return found.flat()
}

export async function candidateCount(look: Bound): Promise<number> {
  return Math.max((await failedJobs(look)).length, (await requests(look)).length)
}

function failedJobs(look: Bound): Promise<string[]> {
  const $match = { ...PROCESSING, ...HAS_DUE_TIME, $or: HAS_FAILED }
  return idsOf(look, 'troubled', [{ $match }, ...firstRows(look, BY_DUE_TIME)])
}

/** A request that has changed nothing stays for good, and needs no operator. */
function requests(look: Bound): Promise<string[]> {
  const { now, rowsMax } = look
  const isHeld = { 'job.leaseUntil': { $gt: now } }
  const matters = [
    { state: { $nin: ['refused', 'intended'] } },
    { state: 'intended', 'effect.looks': { $lt: LOOKS_PROVEN } },
    { state: 'intended', 'effect.lastAttemptAt': { $gt: new Date(now.getTime() - CALL_FAILS_MS) } },
  ]
  const pipeline = [{ $match: { type: { $ne: 'memo' }, $or: matters } }, { $limit: 1 }, { $project: { _id: 1 } }]
  const isGivenUp = { 'job.kind': { $ne: null }, 'job.reason': { $ne: 'RequestRefused' } }
  return idsOf(look, 'troubled', [
    { $match: { ...PROCESSING, 'job.dueAt': { $type: 'null' }, $or: [isHeld, { 'job.steppedAt': { $ne: null } }] } },
    { $sort: BY_DUE_TIME },
    { $lookup: { from: STEPS.name, localField: '_id', foreignField: 'operation', pipeline, as: 'steps' } },
    { $match: { $or: [isHeld, isGivenUp, { steps: { $ne: [] } }] } },
    { $limit: rowsMax },
  ])
}

async function idsOf(look: Bound, hint: string, stages: readonly Document[]): Promise<string[]> {
  const found = await aggregated<{ readonly _id: string }>(look, JOBS, [...stages, { $project: { _id: 1 } }], hint)
  return found.map(({ _id }) => _id)
}
