/**
 * Stranded jobs: jobs that are not due yet, and whose kind or version no worker has. After a rollback or a rename they would
 * otherwise be noticed only days later, as `no-worker`.
 *
 * Each look reads one index entry for each kind and version, and one page of each that seems stranded.
 *
 * @module
 */

import type { JobPages, JobQueue, PagedJob } from '../../../contracts/store/admin/job-pages.ts'
import type { ProcessRow } from '../../../contracts/store/process-rows.ts'
import { controlName } from '../../../contracts/store/rules/job-limits.ts'
import type { Store } from '../../../contracts/store/store.ts'
import { ALL_RUNNING, processes } from '../../process/read.ts'
import type { Finding } from '../../standstill/finding.ts'
import { withoutScope } from '../kind.ts'

const FIRST_ID = '00000000-0000-0000-0000-000000000000'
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
  const all = await laterJobs(store, ({ kind, version }) => !running.some((row) => hasWorker(row, kind, version)))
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

/** The kinds that have jobs, and no worker in any version. */
export async function kindsWithoutWorker(store: Store<unknown>): Promise<string[]> {
  const queues = (await (await store.jobPages?.())?.queues())?.queues ?? []
  const running = await processes(store, ALL_RUNNING)
  const kinds = new Set(queues.map(({ kind }) => controlName(kind)))
  return [...kinds].filter((kind) => !running.some((row) => hasWorker(row, kind)))
}

/** One for each defined kind and version that `isLacking` selects, if it has jobs for later. */
export async function laterJobs(store: Store<unknown>, isLacking: (queue: JobQueue) => boolean): Promise<Stranded[]> {
  const pages = await store.jobPages?.()
  if (pages === undefined) return []
  const { queues, nowMs } = await pages.queues()
  const found = new Map<string, Stranded>()
  for (const queue of queues) {
    const [kind, version] = [controlName(queue.kind), Math.abs(queue.version)]
    const jobs = isLacking({ kind, version }) ? await unheldAfter(pages, queue, nowMs) : []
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

async function unheldAfter(pages: JobPages, queue: JobQueue, nowMs: number): Promise<readonly PagedJob[]> {
  const jobs = await pages.page(queue, { atMicros: Math.ceil(nowMs + 1) * 1_000, id: FIRST_ID }, JOBS_MAX)
  return jobs.filter(({ isHeld }) => !isHeld)
}

function hasWorker({ kinds, parts }: ProcessRow, kind: string, version?: number): boolean {
  const name = withoutScope(kind)
  if (kinds !== undefined)
    return kinds.some((one) => one.name === name && one.versions.includes(version ?? one.versions[0] ?? 0))
  // Release 0.4.0 names neither versions nor the kinds of its listeners.
  return parts.some(({ part, name: own }) => part === 'listener' || (part === 'worker' && own === name))
}
