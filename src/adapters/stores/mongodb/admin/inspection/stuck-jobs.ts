/**
 * Why unfinished operations stand still, and the calls that no outcome accounts for.
 *
 * @module
 */

import { CALL_FAILS_MS } from '../../../../../contracts/store/admin/inspector.ts'
import { LOOKS_PROVEN } from '../../../../../contracts/store/job/step-formats.ts'
import { controlName } from '../../../../../domain/claim/limits.ts'
import { keyInPayload } from '../../../../../domain/job/naming/key-in-payload.ts'
import type { Document } from '../../driver-types.ts'
import { JOBS, type JobDocument, STEPS, UNACCOUNTED, UNACCOUNTED_FORMAT, UNFINISHED } from '../../job/documents.ts'
import { MongoLimits } from '../../job/limits.ts'
import { OPERATION_FORMAT } from '../../operation/documents.ts'
import { candidateIds } from './candidates.ts'
import { aggregated, firstOf, firstRows, type Group, groupsOf, isBy, type Look } from './grouping-stages.ts'

/** The limit applies after backlogs are left out, so this many groups of each state are read. */
const GROUPS_MAX = 1_000
/** More ids would not fit twice into one command, so all documents are judged then. */
const IDS_MAX = 100_000

export async function operations(look: Look): Promise<Group[]> {
  const judged = await judgedBy(look)
  const held = await heldIds(look, judged)
  const found = await groupsOf({ ...look, limit: GROUPS_MAX }, JOBS, OPERATION_FORMAT, withSteps(look, judged, held), {
    state: stateOf(look),
    by: ['$job.kind', '$job.version', '$call.name'],
    since: {
      $cond: [{ $eq: ['$judged', 'no-worker'] }, '$job.dueAt', { $ifNull: ['$call.since', '$job.createdAt'] }],
    },
    first: {
      order: { $cond: [{ $eq: ['$judged', 'no-worker'] }, '$job.dueAt', '$job.createdAt'] },
      id: '$_id',
      name: '$job.kind',
      version: '$job.version',
      scope: '$scope',
      effect: '$call.name',
      providerKey: '$call.providerKey',
      attempts: { $add: ['$job.failures', '$job.claims'] },
      dueAt: { $cond: ['$held', null, '$job.dueAt'] },
      lastError: '$job.reason',
    },
  })
  const standing = await withoutBacklogs(look, found, held)
  const shown: Group[] = []
  for (const state of new Set(standing.map((group) => group.state))) {
    const kept = standing.filter((group) => group.state === state)
    const leftOut = found.filter((group) => group.state === state).length - kept.length
    for (const group of kept.slice(0, look.limit)) {
      const key = await keyOf(look, group.first.id)
      shown.push({ ...group, groups: group.groups - leftOut, first: { ...group.first, key } })
    }
  }
  return shown
}

export function effects(look: Look): Promise<Group[]> {
  const open = [{ $match: { accountedAt: null } }, ...firstRows(look, { foundAt: 1 })]
  return groupsOf(look, UNACCOUNTED, UNACCOUNTED_FORMAT, open, {
    state: 'unaccounted',
    by: '$effect',
    since: '$foundAt',
    first: { order: '$foundAt', id: '$operation', name: '$effect' },
  })
}

async function judgedBy(look: Look): Promise<Document[]> {
  const ids = await candidateIds({ ...look, rowsMax: look.rowsMax ?? IDS_MAX + 1 })
  if (ids.length > IDS_MAX) return [{ $match: { state: { $in: UNFINISHED } } }]
  // The limit keeps later conditions from choosing another index. An operation may have ended since its id was read.
  return [{ $match: { _id: { $in: ids } } }, { $limit: IDS_MAX }, { $match: { state: { $in: UNFINISHED } } }]
}

/** A run of `latest` does not stand still while its older run is one of these. */
async function heldIds(look: Look, unfinished: readonly Document[]): Promise<string[]> {
  const held = await aggregated<{ readonly _id: string }>(look, JOBS, [
    ...unfinished,
    { $match: { state: 'processing', 'job.leaseUntil': { $gt: look.now } } },
    { $project: { _id: 1 } },
  ])
  return held.map(({ _id }) => _id)
}

/** Steps explain only an operation that has an owner, or that no worker will take. So a backlog costs no look-up. */
function withSteps(look: Look, unfinished: readonly Document[], held: readonly string[]): Document[] {
  const { now, still } = look
  const isBehind = { 'job.behind': { $in: held }, state: 'processing' }
  const needsSteps = { state: 'processing', $or: [{ 'job.leaseUntil': { $gt: now } }, { 'job.dueAt': null }] }
  const light = { $unset: ['job.payload', 'job.events', 'fingerprint'] }
  const step = { name: 1, type: 1, state: 1, looks: '$effect.looks', providerKey: '$effect.providerKey' }
  const times = { since: '$effect.firstAttemptAt', lastAt: '$effect.lastAttemptAt' }
  const pipeline = [{ $sort: { position: 1 } }, { $project: { ...step, ...times } }]
  const hangs = { $and: [{ $lt: ['$$this.looks', LOOKS_PROVEN] }, isBy('$$this.since', still)] }
  const failedLately = { $gt: ['$$this.lastAt', new Date(now.getTime() - CALL_FAILS_MS)] }
  const fails = {
    $and: [{ $gt: ['$job.failures', 0] }, isBy('$job.createdAt', still), failedLately, { $not: '$isHalfDone' }],
  }
  const troubled = { $and: [{ $eq: ['$$this.state', 'intended'] }, { $cond: ['$held', hangs, fails] }] }
  const mayHaveActed = {
    $and: [
      { $ne: ['$$this.state', 'refused'] },
      { $or: [{ $ne: ['$$this.state', 'intended'] }, { $lt: ['$$this.looks', LOOKS_PROVEN] }] },
    ],
  }
  const isGivenUp = { $and: [{ $gt: ['$job.kind', null] }, { $ne: ['$job.reason', 'RequestRefused'] }] }
  const isLeft = { $and: [{ $ne: ['$$this.type', 'memo'] }, { $or: [mayHaveActed, isGivenUp] }] }
  return [
    ...unfinished,
    { $match: needsSteps },
    light,
    { $lookup: { from: STEPS.name, localField: '_id', foreignField: 'operation', pipeline, as: 'steps' } },
    {
      $unionWith: {
        coll: JOBS.name,
        pipeline: [...unfinished, { $match: { $nor: [needsSteps, isBehind] } }, light, { $set: { steps: [] } }],
      },
    },
    { $set: { held: { $gt: ['$job.leaseUntil', now] } } },
    { $set: { isHalfDone: { $and: [{ $not: '$held' }, someStep(isLeft)] } } },
    { $set: { call: { $first: { $filter: { input: '$steps', cond: troubled } } } } },
  ]
}

function stateOf({ still }: Look): unknown {
  const isJob = { $gt: ['$job.kind', null] }
  const hasFailed = { $or: [{ $gt: ['$job.failures', 0] }, { $eq: ['$job.reason', 'SECRET_MISSING'] }] }
  const keepsFailing = {
    $or: [{ $gt: ['$job.claims', 2] }, { $cond: ['$held', { $gt: ['$job.failures', 1] }, hasFailed] }],
  }
  const hasCalled = someStep({ $and: [{ $eq: ['$$this.type', 'effect'] }, { $eq: ['$$this.state', 'done'] }] })
  const isStill = { $lte: [{ $max: ['$job.steppedAt', { $max: '$steps.lastAt' }] }, still] }
  return firstOf(
    [{ $ne: ['$state', 'processing'] }, '$state'],
    ['$isHalfDone', 'needs-caller'],
    ['$call', { $cond: ['$held', 'call-hangs', 'call-fails'] }],
    [{ $and: [{ $not: '$held' }, isBy('$job.dueAt', still)] }, 'no-worker'],
    [{ $gt: ['$job.createdAt', still] }, null],
    [{ $and: ['$job.dueAt', keepsFailing] }, 'job-fails'],
    [{ $and: ['$held', hasCalled, isStill] }, 'hangs-after-call'],
    [{ $and: ['$held', isJob] }, 'job-hangs'],
  )
}

function someStep(condition: Document): Document {
  return { $anyElementTrue: [{ $map: { input: '$steps', in: condition } }] }
}

/**
 * A job may run for hours, so it counts as hanging only while others wait. Workers take the oldest job first, so younger jobs
 * of any kind may wait for the backlog of a kind that runs, unless that waits for its limit.
 */
async function withoutBacklogs(look: Look, groups: readonly Group[], held: readonly string[]): Promise<Group[]> {
  const due = groups.filter(({ state }) => state === 'no-worker')
  if (due.length === 0) return groups.filter(({ state }) => state !== 'job-hangs')
  const running = await aggregated<{ readonly _id: readonly [string | null, number] }>(look, JOBS, [
    { $match: { _id: { $in: held } } },
    { $group: { _id: ['$job.kind', '$job.version'] } },
  ])
  const limited = running.length === 0 ? [] : await new MongoLimits(look.database).limited()
  const backlogs = due.filter(
    ({ first }) =>
      !limited.some(({ name }) => name === controlName(first.name ?? '')) &&
      running.some(({ _id }) => _id[0] === first.name && _id[1] === first.version),
  )
  return groups.filter(
    ({ state, since }) => state !== 'no-worker' || backlogs.every((backlog) => since < backlog.since),
  )
}

/** A payload may have megabytes, so it stays out of the groups. */
async function keyOf({ database }: Look, id: string): Promise<string | null> {
  const found = await database.run('reading the key of a job', () =>
    database.collection(JOBS).findOne<Partial<JobDocument>>({ _id: id }, { projection: { 'job.payload': 1 } }),
  )
  return keyInPayload(found?.job?.payload ?? null)
}
