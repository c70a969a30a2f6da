/**
 * Step reads: the steps of several operations in one command (../../../../domain/stored/step-reads.ts).
 *
 * Steps may be on another shard than the lease. There the level `majority` passes over a step that is only prepared, and a
 * new primary may have an older majority. A snapshot has everything up to the takeover, because mongos has seen its time.
 *
 * @module
 */

import { SMALL_STEP_BYTES, STEPS_BYTES_MAX } from '../../../../contracts/store/job/job-store.ts'
import { ENCRYPTED, NO_RESULT } from '../../../../contracts/store/job/step-formats.ts'
import { OUTCOME_VERSION } from '../../../../domain/operation/outcome.ts'
import type { ReadStep, StepsRequest } from '../../../../domain/stored/step-reads.ts'
import { stepRecordOf } from '../../../../domain/stored/step-rows.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { literal, NOW } from '../connection/expressions.ts'
import type { Document } from '../driver-types.ts'
import { STEPS, type StepDocument } from './documents.ts'
import { HAS_OUTPUT_NAME, LAST_OUTPUT, NO_OUTPUT } from './output.ts'
import { type Read, stepKey, stepRowOf } from './rows.ts'

type Found = Read<StepDocument> & {
  readonly stamp?: number | null
  readonly isRest?: boolean
  readonly isLeftOut?: true
}

const IS_FINAL = {
  $and: [{ $eq: ['$state', 'done'] }, { $ne: ['$resultVersion', NO_RESULT] }, { $not: HAS_OUTPUT_NAME }],
}
const STAMP = { $cond: [IS_FINAL, { $abs: { $mod: [{ $toHashedIndexKey: '$$ROOT' }, { $toLong: 2 ** 40 }] } }, null] }

export async function readSteps(
  database: MongoDatabase,
  requests: readonly StepsRequest[],
): Promise<readonly (() => readonly ReadStep[])[]> {
  const $or = requests.map(({ id, name, withOutput }) =>
    name === undefined ? { operation: id, ...(withOutput !== true && NO_OUTPUT) } : stepKey(id, name),
  )
  const pipeline = [
    { $match: { $or } },
    ...(requests.some(({ withOutput }) => withOutput) ? LAST_OUTPUT : []),
    ...(requests.some(({ isReplay }) => isReplay) ? [{ $set: { stamp: STAMP } }] : []),
    ...(requests.some(({ mayLeaveOut }) => mayLeaveOut) ? withoutLarge(requests) : []),
    ...(requests.some(({ known }) => known) ? withoutKnown(requests) : []),
    { $sort: { position: 1, name: 1 } },
    { $set: { now: NOW } },
  ]
  const options = requests.every(({ mayBeStale }) => mayBeStale) ? {} : { readConcern: { level: 'snapshot' } }
  const found = await database.run('reading the steps of an operation', () =>
    database.collection(STEPS).aggregate<Found>(pipeline, options).toArray(),
  )
  const steps = Map.groupBy(found, ({ operation }) => operation)
  return requests.map(
    ({ id }) =>
      () =>
        (steps.get(id) ?? []).map(readStepOf),
  )
}

function withoutLarge(requests: readonly StepsRequest[]): Document[] {
  const bytes = { $add: ['$result', '$effect.request'].map((text) => ({ $strLenBytes: { $ifNull: [text, ''] } })) }
  const isLeftOut = {
    $and: [
      { $in: ['$operation', literal(requests.flatMap(({ id, mayLeaveOut }) => (mayLeaveOut ? [id] : [])))] },
      { $eq: ['$state', 'done'] },
      { $gte: ['$position', 0] },
      { $in: ['$resultVersion', [OUTCOME_VERSION, OUTCOME_VERSION + ENCRYPTED]] },
      { $gt: [bytes, SMALL_STEP_BYTES] },
      { $gt: ['$allBytes', STEPS_BYTES_MAX] },
    ],
  }
  const effect = { $cond: ['$effect', { $mergeObjects: ['$effect', { request: '' }] }, '$$REMOVE'] }
  const emptied = { $mergeObjects: ['$$ROOT', { result: null, isLeftOut: true, effect }] }
  return [
    { $setWindowFields: { partitionBy: '$operation', output: { allBytes: { $sum: bytes } } } },
    { $replaceWith: { $cond: [isLeftOut, emptied, '$$ROOT'] } },
  ]
}

function withoutKnown(requests: readonly StepsRequest[]): Document[] {
  const place = { $indexOfArray: [literal(requests.map(({ id }) => id)), '$operation'] }
  const fence = { $arrayElemAt: [requests.map(({ known }) => Number(known?.fence ?? 0)), place] }
  const sum = { $arrayElemAt: [requests.map(({ known }) => known?.sum ?? -1), place] }
  const isKnown = { $and: [{ $ne: ['$stamp', null] }, { $lt: ['$fence', fence] }] }
  return [
    { $setWindowFields: { partitionBy: '$operation', output: { sum: { $sum: { $cond: [isKnown, '$stamp', 0] } } } } },
    { $set: { isRest: { $eq: ['$sum', sum] } } },
    { $match: { $expr: { $not: { $and: ['$isRest', isKnown] } } } },
  ]
}

function readStepOf(found: Found): ReadStep {
  return {
    step: { ...stepRecordOf(stepRowOf(found), found.now.getTime()), ...(found.isLeftOut && { isLeftOut: true }) },
    stamp: found.stamp ?? null,
    isRest: found.isRest === true,
  }
}
