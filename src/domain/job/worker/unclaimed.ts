/**
 * Unclaimed: finds due jobs that a worker has no handler for, and that no other worker takes.
 *
 * Workers do not register, so a busy worker elsewhere is only known by the leases that it holds.
 *
 * @module
 */

import type { ClaimableKind, JobStore } from '../../../contracts/store/job.ts'
import type { Reporter } from '../../../shared/reporter.ts'
import { reportUnclaimed } from '../trouble.ts'
import type { WorkerReport } from './events.ts'

const LOOK_MS = 1_500
/** An idle worker with the default `pollMs` takes a job sooner. */
const UNTAKEN_MS = 1_500
/** Pause between two events of one kind and version. A job that is overdue for so long gets one even if other workers are busy. */
const REPEAT_MS = 60_000
/** The oldest jobs that are searched for a lease of another worker. */
const JOBS_MAX = 100

type Store = Pick<JobStore<unknown>, 'overdue' | 'list'>

export class Unclaimed {
  readonly #store: Store
  readonly #claimable: readonly ClaimableKind[]
  readonly #reporter: Reporter
  readonly #emit: (event: WorkerReport) => void
  #lookedMs = Number.NEGATIVE_INFINITY
  #emittedMs = Number.NEGATIVE_INFINITY
  /** When each kind and version of the last look is judged next. */
  #judgeAtMs: ReadonlyMap<string, number> = new Map()

  constructor(
    store: Store,
    claimable: readonly ClaimableKind[],
    reporter: Reporter,
    emit: (event: WorkerReport) => void,
  ) {
    this.#store = store
    this.#claimable = claimable
    this.#reporter = reporter
    this.#emit = emit
  }

  get isDue(): boolean {
    return performance.now() - this.#lookedMs >= LOOK_MS
  }

  /** @throws The errors of the store. */
  async look(): Promise<void> {
    const nowMs = performance.now()
    const waiting = (await this.#store.overdue())
      .filter((job) => job.overdueMs > 0 && !this.#isOurs(job))
      .map((job) => ({ ...job, version: Math.abs(job.version) }))
    this.#lookedMs = nowMs
    if (nowMs - this.#emittedMs >= REPEAT_MS) {
      this.#emittedMs = nowMs
      for (const job of waiting) if (job.overdueMs >= REPEAT_MS) this.#emit({ event: 'unclaimed', ...job })
    }
    const next = new Map<string, number>()
    let othersWork: boolean | undefined
    for (const { kind, version, overdueMs } of waiting) {
      const name = `${kind} ${version}`
      const atMs = this.#judgeAtMs.get(name)
      // Not at first sight: its worker may be starting together with this one.
      const isJudged = atMs !== undefined && nowMs >= atMs && overdueMs >= UNTAKEN_MS
      next.set(name, isJudged ? nowMs + REPEAT_MS : (atMs ?? nowMs))
      if (!isJudged) continue
      othersWork ??= await this.#othersWork()
      if (!othersWork && overdueMs < REPEAT_MS) this.#emit({ event: 'unclaimed', kind, version, overdueMs })
      if (!othersWork) reportUnclaimed(this.#reporter, kind, version, this.#claimable)
    }
    this.#judgeAtMs = next
  }

  async #othersWork(): Promise<boolean> {
    const jobs = await this.#store.list({ states: ['processing'], limit: JOBS_MAX })
    return jobs.some((job) => job.kind !== null && (job.leaseLeftMs ?? 0) > 0 && !this.#isOurs(job))
  }

  #isOurs({ kind, version }: { readonly kind: string | null; readonly version: number }): boolean {
    return this.#claimable.some((one) => one.kind === kind && one.version === version)
  }
}
