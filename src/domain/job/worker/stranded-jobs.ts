/**
 * Stranded jobs: jobs that are not due yet, and whose kind or version no worker has. After a rollback or a rename they would
 * otherwise be noticed only days later, as `no-worker`.
 *
 * Each look reads one index entry for each kind and version, and one page of each that seems stranded.
 *
 * @module
 */

import { FIRST_ID, type JobPages, type JobQueue, type PagedJob } from '../../../contracts/store/admin/job-pages.ts'
import type { ProcessRow } from '../../../contracts/store/process-rows.ts'
import type { Store } from '../../../contracts/store/store.ts'
import { controlName, withoutScope } from '../../claim/limits.ts'
import type { Finding } from '../../standstill/finding.ts'
import { hasKind, timedWorkersIn } from '../../standstill/timed-workers.ts'

const JOBS_MAX = 100
/** The process that has started younger jobs may not have written its first row. */
const NEW_MS = 180_000

interface Stranded extends JobQueue {
  readonly count: number
  readonly oldestMs: number
}

/** By the rows of all running processes. If none has a worker, the workers may be too short-lived to report. */
export async function strandedFindings(store: Store<unknown>, running: readonly ProcessRow[]): Promise<Finding[]> {
  if (!running.some(({ parts }) => parts.some(({ part }) => part === 'worker' || part === 'listener'))) return []
  const timed = await timedWorkersIn(store)
  const all = await laterJobs(
    store,
    ({ kind, version }) =>
      !hasKind(timed.kinds, kind, version) && !running.some(({ kinds = [] }) => hasKind(kinds, kind, version)),
  )
  return all
    .filter(({ oldestMs }) => oldestMs >= NEW_MS)
    .map(({ kind, version, count, oldestMs }) => ({
      of: 'operations',
      state: 'no-handler',
      name: `${withoutScope(kind)} ${version}`,
      count,
      oldestMs,
    }))
}

/** One for each defined kind and version that `isLacking` selects, if it has jobs for later. */
export async function laterJobs(store: Store<unknown>, isLacking: (queue: JobQueue) => boolean): Promise<Stranded[]> {
  const pages = await store.jobPages?.()
  if (pages === undefined) return []
  const { queues, nowMs } = await pages.queues()
  const found = new Map<string, Stranded>()
  for (const queue of queues) {
    const [kind, version] = [controlName(queue.kind), Math.abs(queue.version)]
    const jobs = isLacking({ kind, version })
      ? (await dueAfter(pages, queue, nowMs)).filter(({ isHeld }) => !isHeld)
      : []
    if (jobs.length === 0) continue
    const { count = 0, oldestMs = 0 } = found.get(`${kind} ${version}`) ?? {}
    const agesMs = jobs.map(({ createdAtMs }) => Math.round(nowMs - createdAtMs))
    found.set(`${kind} ${version}`, {
      kind,
      version,
      count: count + jobs.length,
      oldestMs: Math.max(oldestMs, ...agesMs),
    })
  }
  return [...found.values()]
}

/** Whether a job of these queues runs. It is due at the end of its lease, so before most delayed jobs. Undefined without pages. */
export async function hasHeldJob(
  store: Store<unknown>,
  isWanted: (queue: JobQueue) => boolean,
): Promise<boolean | undefined> {
  const pages = await store.jobPages?.()
  if (pages === undefined) return undefined
  const { queues, nowMs } = await pages.queues()
  for (const queue of queues.filter(isWanted))
    if ((await dueAfter(pages, queue, nowMs)).some(({ isHeld }) => isHeld)) return true
  return false
}

/** For each of these queues, the time until its first job is due. A store without pages knows only the due ones. */
export async function nextJobs(
  store: Store<unknown>,
  isWanted: (queue: JobQueue) => boolean,
): Promise<{ readonly kind: string; readonly inMs: number }[]> {
  const pages = await store.jobPages?.()
  if (pages === undefined)
    return (await store.jobs.overdue()).filter(isWanted).map(({ kind, overdueMs }) => ({ kind, inMs: -overdueMs }))
  const { queues, nowMs } = await pages.queues()
  const next = []
  for (const queue of queues.filter(isWanted)) {
    const [first] = await pages.page(queue, { atMicros: 0, id: FIRST_ID }, 1)
    if (first !== undefined) next.push({ kind: queue.kind, inMs: Math.floor(first.atMicros / 1_000) - nowMs })
  }
  return next
}

function dueAfter(pages: JobPages, queue: JobQueue, nowMs: number): Promise<readonly PagedJob[]> {
  return pages.page(queue, { atMicros: Math.ceil(nowMs + 1) * 1_000, id: FIRST_ID }, JOBS_MAX)
}
