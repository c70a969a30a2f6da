/**
 * Lets the memory store prefetch jobs, which otherwise only PostgreSQL does. It follows `job_claim` and
 * `job.settle_prefetched`, and passes the same conformance cases.
 */
import { randomUUID } from 'node:crypto'
import type { ClaimableKind, JobStore, PrefetchedJob } from '../../../src/contracts/store/job/job-store.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { controlName } from '../../../src/domain/claim/limits.ts'
import { PREFETCH_BYTES_MAX, whenSettled } from '../../../src/domain/claim/prefetch.ts'
import { pauseOf } from '../../../tools/memory/store/controls.ts'
import type { MemoryTx } from '../../../tools/memory/store/index.ts'
import { JobTable } from '../../../tools/memory/store/job-table.ts'
import type { MemoryOperations } from '../../../tools/memory/store/operations.ts'
import { recordOf } from '../../../tools/memory/store/records.ts'

type Jobs = Required<JobStore<MemoryTx>>

export const tableOf = (store: Store<MemoryTx>): JobTable => new JobTable(store.operations as MemoryOperations)

export function isPrefetched(table: JobTable, id: string): boolean {
  const job = table.records.unfinished(id)
  return job?.claims === 0 && table.isHeld(job)
}

export function prefetchJobs(store: Store<MemoryTx>): void {
  const table = tableOf(store)
  const jobs = store.jobs as Jobs
  const { replace } = jobs
  const claimDue = jobs.claimDue.bind(jobs)
  const settled = <Answer>(id: string, act: () => Promise<Answer>) =>
    whenSettled<Answer>(async (waits) => (waits && isPrefetched(table, id) ? 'prefetched' : await act()))
  Object.assign(jobs, {
    async claimDue(kinds, limit, options) {
      const due = await claimDue(kinds, limit, options)
      const prefetched = prefetch(table, kinds, options?.prefetch ?? 0)
      if (prefetched.length === 0) return due
      return { ...due, prefetched, nextDueInMs: (await claimDue(kinds, 0)).nextDueInMs }
    },
    async settlePrefetched(settlements) {
      for (const { job, hasBegun } of settlements) {
        const row = table.records.unfinished(job.id)
        if (row?.token !== job.token || row.claims > 0 || row.leaseUntilMs === null) continue
        table.put(hasBegun ? { ...row, claims: 1 } : { ...row, fence: 0n, leaseUntilMs: null, dueAtMs: job.wasDueAtMs })
      }
      return settlements.map(() => 'settled')
    },
    replace: (job, delayMs) => settled(job.id, () => replace(job, delayMs)),
  } satisfies Partial<Jobs>)
}

function prefetch(table: JobTable, kinds: readonly ClaimableKind[], limit: number): PrefetchedJob[] {
  const prefetched: PrefetchedJob[] = []
  const { now } = table
  const due = limit === 0 ? [] : table.records.jobs().filter(({ dueAtMs }) => dueAtMs !== null && dueAtMs <= now)
  for (const job of due.sort((one, other) => Number(one.dueAtMs) - Number(other.dueAtMs))) {
    const kind = kinds.find((one) => one.kind === job.kind && one.version === job.version)
    if (kind === undefined || pauseOf(table.operations.database, 'kind', controlName(kind.kind))) continue
    const isSmall = Buffer.byteLength(job.payload ?? '') <= PREFETCH_BYTES_MAX
    if (prefetched.length === limit || kind.mayPrefetch !== true || job.fence > 0n || !isSmall) break
    const { leaseMs } = kind
    const lease = { id: job.id, token: randomUUID(), fence: 1n }
    const owned = table.put({ ...job, ...lease, leaseUntilMs: now + leaseMs, dueAtMs: now + leaseMs })
    prefetched.push({ ...recordOf(owned, now), claims: 1, lease, leaseMs, wasDueAtMs: Number(job.dueAtMs) })
  }
  return prefetched
}
