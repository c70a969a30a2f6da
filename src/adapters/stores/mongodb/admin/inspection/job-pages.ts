/**
 * The pages of `once.admin.jobs` on MongoDB. Loaded at their first use.
 *
 * @module
 */

import {
  type JobPages,
  type JobRange,
  PAYLOAD_START_CHARS,
  type PagedJob,
} from '../../../../../contracts/store/admin/job-pages.ts'
import type { MongoDatabase } from '../../connection/call-runner.ts'
import { NOW } from '../../connection/expressions.ts'
import type { Document } from '../../driver-types.ts'
import { HAS_DUE_TIME, JOBS } from '../../job/documents.ts'
import { HOLDS_KEY } from '../../operation/documents.ts'
import { kindsWithDueTime } from './backlogs.ts'

const ROW = {
  id: '$_id',
  scope: 1,
  state: 1,
  kind: { $ifNull: ['$job.kind', null] },
  version: '$job.version',
  failures: '$job.failures',
  createdAtMs: { $toDouble: '$job.createdAt' },
  waitsFor: { $cond: [{ $eq: ['$job.waitsUntil', '$job.dueAt'] }, '$job.waitsFor', null] },
  isHeld: { $gt: ['$job.leaseUntil', NOW] },
  isExpired: { $not: [HOLDS_KEY] },
}

export function mongoJobPages(database: MongoDatabase): JobPages {
  const read = <Row>(pipeline: readonly Document[], hint?: string): Promise<Row[]> =>
    database.run('listing jobs', () => database.collection(JOBS).aggregate<never>(pipeline, { hint }).toArray())
  return {
    async queues() {
      const kinds = await kindsWithDueTime(database)
      const queues = kinds.map((one) => ({ kind: String(one['job.kind']), version: Number(one['job.version']) }))
      return { queues, nowMs: (await database.now()).getTime() }
    },
    async page(range, after, $limit) {
      const { filter, hint, field } = indexOf(range)
      const [direction, from, to] = range === 'finished' ? [-1, '$lte', '$gte'] : [1, '$gte', '$lte']
      const at = new Date(after.atMicros / 1_000)
      const rest = [filter, { [field]: { [from]: at }, $nor: [{ [field]: at, _id: { [to]: after.id } }] }]
      // The id breaks ties, and not every index has it. So the index finds the end of the page, and only that part is sorted.
      const ending = [
        { $sort: { [field]: direction } },
        { $skip: $limit - 1 },
        { $limit: 1 },
        { $project: { at: `$${field}` } },
      ]
      const ends = await read<{ at: Date }>([{ $match: { $and: rest } }, ...ending], hint)
      const $match = { $and: [...rest, ...ends.map((end) => ({ [field]: { [to]: end.at } }))] }
      const $project = { ...ROW, atMicros: { $multiply: [{ $toDouble: `$${field}` }, 1_000] } }
      const $sort = { atMicros: direction, id: direction }
      const rows = await read<PagedJob>([{ $match }, { $project }, { $sort }, { $limit }], hint)
      if (ends[0] === undefined || rows.length === $limit) return rows
      // Workers have taken jobs between the two reads, and a short page would pass for the last one.
      return [...rows, ...(await this.page(range, rows.at(-1) ?? after, $limit - rows.length))]
    },
    async payloadStarts(ids) {
      const $project = { start: { $substrCP: ['$job.payload', 0, PAYLOAD_START_CHARS] } }
      const jobs = await read<{ _id: string; start: string }>([{ $match: { _id: { $in: ids } } }, { $project }])
      return new Map(jobs.map(({ _id, start }) => [_id, start]))
    },
  }
}

function indexOf(range: JobRange): { filter: Document; hint?: string; field: string } {
  if (range === 'finished') return { filter: {}, field: 'purgeAt' }
  if (typeof range === 'string') return { filter: { state: range }, hint: 'unfinished', field: 'job.createdAt' }
  return {
    filter: { 'job.kind': range.kind, 'job.version': range.version, ...HAS_DUE_TIME },
    hint: 'due',
    field: 'job.dueAt',
  }
}
