/**
 * The pages of `once.admin.jobs` in memory.
 *
 * @module
 */

import type { Position } from '../../../src/contracts/store/admin/finder.ts'
import type { JobPages, JobRange } from '../../../src/contracts/store/admin/job-pages.ts'
import { awaitedBy, type JobRow, leftMs, type MemoryRecords } from './records.ts'

export function memoryJobPages(records: MemoryRecords, now: () => number): JobPages {
  function timeIn(range: JobRange, job: JobRow): number | null {
    if (records.unfinished(job.id) === undefined)
      return range === 'finished' ? (records.finished(job.id)?.expiresAtMs ?? null) : null
    if (typeof range === 'string') return job.state === range ? job.createdAtMs : null
    return job.kind === range.kind && job.version === range.version ? job.dueAtMs : null
  }
  return {
    async queues() {
      const all = records.jobs().flatMap(({ kind, version, dueAtMs }) => (kind && dueAtMs ? { kind, version } : []))
      return { queues: [...new Map(all.map((one) => [JSON.stringify(one), one])).values()], nowMs: Math.floor(now()) }
    },
    async page(range, after, limit) {
      const order = (one: Position, other: Position) =>
        (range === 'finished' ? -1 : 1) * (one.atMicros - other.atMicros || one.id.localeCompare(other.id, 'en'))
      const rows = records.allJobs().flatMap((job) => {
        const [atMs, { state }] = [timeIn(range, job), records.finished(job.id) ?? job]
        const isHeld = leftMs(job.leaseUntilMs, now()) !== null
        return atMs === null
          ? []
          : { ...job, state, atMicros: Math.floor(atMs * 1_000), isHeld, isExpired: false, waitsFor: awaitedBy(job) }
      })
      const rest = rows.filter((row) => order(row, after) > 0)
      return rest.sort(order).slice(0, limit)
    },
    async payloadStarts(ids) {
      const withPayload = (id: string) => (records.refused.has(id) ? records.job(id) : records.unfinished(id))
      return new Map(ids.map((id) => [id, withPayload(id)?.payload ?? null]))
    },
  }
}
