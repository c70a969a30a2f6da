/**
 * Families on MongoDB.
 *
 * @module
 */

import type { ChildState, Families, Family, Member, Relative } from '../../../../contracts/store/job/family.ts'
import { isCancelled } from '../../../../domain/stored/cancel-flag.ts'
import { isLivingParent } from '../../../../domain/stored/causes.ts'
import { randomUUID } from '../../../../shared/crypto.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { refuseNewerFormat } from '../connection/errors.ts'
import { literal, NOW } from '../connection/expressions.ts'
import { type FinishedDocument, OPERATION_FORMAT } from '../operation/documents.ts'
import type { JobRecords } from './document-access.ts'
import { HAS_DUE_TIME, JOBS, type JobDocument, type JobFields, LATEST } from './documents.ts'
import { fieldsOf } from './update-expressions.ts'

type Read = (JobDocument | FinishedDocument<JobFields>) & { readonly now: Date }

interface Group {
  readonly _id: Pick<Relative, 'state' | 'isChild'>
  readonly count: number
  readonly first: readonly (Pick<Relative, 'id' | 'kind'> & { readonly at: Date })[]
}

const READING = 'reading the family of a job'
const IS_EXPIRED = { $lte: ['$expiresAt', NOW] }
const IS_CANCELLED = { $and: [{ $eq: ['$state', 'rejected'] }, { $lt: ['$job.version', 0] }] }
const STATE = { $cond: ['$job.refused', 'refused', { $cond: [IS_CANCELLED, 'cancelled', '$state'] }] }

export function families(records: JobRecords): Required<Families> {
  const { database } = records
  return {
    members: (ids) => members(database, ids),
    async latestRuns(ids) {
      const find = () =>
        database
          .collection(LATEST)
          .find<{ _id: string; job: string }>({ _id: { $in: ids } })
          .toArray()
      return new Map((await database.run(READING, find)).map(({ _id, job }) => [_id, job]))
    },
    async moveAhead(id, { kind, version, headStartMs }) {
      const doing = 'moving a parent ahead of its children'
      const filter = { 'job.kind': kind, 'job.version': version, ...HAS_DUE_TIME }
      const options = { sort: { 'job.dueAt': 1 }, projection: { 'job.dueAt': 1 }, hint: 'due' }
      const head = await database.run(doing, () => database.collection(JOBS).findOne<JobDocument>(filter, options))
      if (head === null) return
      const at = new Date(Number(head.job.dueAt) - headStartMs - 1)
      const isBehind = { 'job.dueAt': { $gt: at }, $expr: { $lte: ['$job.dueAt', NOW] } }
      await records.update(doing, id, isBehind, { 'job.dueAt': literal(at) })
    },
    async changeUnstarted(parent, ids, writes) {
      const isChild = { 'job.family.parent': parent, 'job.family.parentStartMs': { $exists: true } }
      const isUnstarted = { state: 'processing', 'job.fence': 0, 'job.steppedAt': null, 'job.compensatesEarly': null }
      const filter = { _id: { $in: ids }, ...isChild, ...isUnstarted }
      const revision = randomUUID()
      const stages = writes.map((write) => ({ $set: { ...fieldsOf(write), 'job.revision': revision } }))
      await database.run('cancelling children', () => database.collection(JOBS).updateMany(filter, stages))
    },
    async relatives(parent, limit) {
      const [own] = await members(database, [parent])
      if (own === undefined) return { counts: {}, first: [] }
      const since = { $ifNull: ['$job.family.parentStartMs', { $toLong: '$job.createdAt' }] }
      const $match = { 'job.family.parent': parent, 'job.rerun': null, $expr: { $gte: [since, own.startedAtMs] } }
      const output = { id: '$_id', kind: '$job.kind', at: '$job.createdAt' }
      const $group = {
        _id: { state: STATE, isChild: { $gt: ['$job.family.parentStartMs', null] } },
        count: { $sum: 1 },
        first: { $topN: { n: limit, sortBy: { 'job.createdAt': 1, _id: 1 }, output } },
      }
      const groups = await database.run(READING, () =>
        database.collection(JOBS).aggregate<Group>([{ $match }, { $group }]).toArray(),
      )
      const counts = groups.flatMap(({ _id, count }): [ChildState, number][] =>
        _id.isChild ? [[_id.state, count]] : [],
      )
      const first = groups.flatMap(({ _id, first: jobs }) =>
        jobs.map(({ at, ...job }) => ({ at, relative: { ...job, ..._id } })),
      )
      return {
        counts: Object.fromEntries(counts),
        first: first.sort((one, other) => Number(one.at) - Number(other.at)).map(({ relative }) => relative),
      }
    },
  }
}

/** The ids of those children whose parent is unfinished. */
export async function neededChildren(
  database: MongoDatabase,
  children: readonly { readonly _id: string; readonly family: Family }[],
): Promise<readonly string[]> {
  if (children.length === 0) return []
  const parents = await members(database, [...new Set(children.flatMap(({ family }) => family.parent ?? []))])
  const byId = new Map(parents.map((parent) => [parent.id, parent]))
  return children.filter(({ family }) => isLivingParent(byId.get(family.parent ?? ''), family)).map(({ _id }) => _id)
}

async function members(database: MongoDatabase, ids: readonly string[]): Promise<Member[]> {
  const pipeline = [
    { $match: { _id: { $in: ids }, state: { $exists: true } } },
    { $unset: ['response', 'job.payload', 'job.events'] },
    { $set: { now: NOW, outcome: { $cond: [IS_EXPIRED, '$outcome', null] } } },
  ]
  const found = await database.run(READING, () => database.collection(JOBS).aggregate<Read>(pipeline).toArray())
  return found.map(toMember)
}

function toMember(found: Read): Member {
  refuseNewerFormat('The record', found, OPERATION_FORMAT)
  const { _id: id, scope, job, now } = found
  const record = 'expiresAt' in found ? found : undefined
  const expired = record !== undefined && record.expiresAt <= now ? record : undefined
  return {
    id,
    scope,
    isFinished: record !== undefined,
    isCancelled: isCancelled(job),
    isDue: job?.dueAt instanceof Date && job.dueAt <= now,
    isRefused: job?.refused !== undefined,
    startedAtMs: Number(job?.createdAt ?? record?.finishedAt ?? 0),
    startedBy: job?.startedBy,
    family: job?.family,
    rerun: job?.rerun,
    expired: expired && { ...expired, id },
  }
}
