/**
 * Batches: the new jobs of a kind with `handleBatch` that one claim has brought, each with a slot.
 *
 * One more statement claims enough further jobs to fill a batch for each of those slots. With fewer jobs, the batches are still
 * as full as they can be, and the other slots are free again at once.
 *
 * @module
 */

import type { BatchJob, DueJob } from '../../../contracts/store/job/job-store.ts'
import { reportNotStored } from '../../lease/warnings.ts'
import { decryptedPayload } from '../encryption/encrypted.ts'
import type { DefinedKind } from '../kind.ts'
import { jobOf } from '../payload/stored-job.ts'
import { keyIdOfRun } from '../replace/run-order.ts'
import { type BatchParts, BatchRun, type Member } from './batch-run.ts'

/** Of one statement. */
const JOBS_MAX = 2_000

interface Gathered {
  readonly jobs: DueJob[]
  /** The claimed jobs and the further ones. */
  readonly members: Promise<Member[]>
}

export function mayJoinBatch<Tx>(job: DueJob, { settings }: DefinedKind<Tx>): boolean {
  if ((settings.batch?.max ?? 1) === 1 || job.fence !== 1n || job.version !== settings.version) return false
  try {
    return keyIdOfRun(job, jobOf(decryptedPayload(job, settings.encryption)).key) === undefined
  } catch {
    // The ordinary attempt reports an unreadable payload.
    return false
  }
}

export class Batches<Tx> {
  readonly #parts: BatchParts<Tx>
  /** By kind, while the jobs of a claim start. */
  readonly #gathered: Map<string, Gathered> = new Map()

  constructor(parts: BatchParts<Tx>) {
    this.#parts = parts
  }

  /** Runs the batch of this job's slot, if there is one. Never rejects. */
  async run(kind: DefinedKind<Tx>, job: DueJob, startedMs: number): Promise<void> {
    const { jobs, members } = this.#gathered.get(kind.name) ?? this.#gather(kind, startedMs)
    const max = kind.settings.batch?.max ?? 1
    const from = (jobs.push(job) - 1) * max
    await new BatchRun(this.#parts, kind).run((await members).slice(from, from + max))
  }

  #gather(kind: DefinedKind<Tx>, startedMs: number): Gathered {
    const jobs: DueJob[] = []
    // All jobs of the claim start before the next microtask.
    const members = Promise.resolve().then(() => {
      this.#gathered.delete(kind.name)
      return this.#fill(jobs, kind.settings.batch?.max ?? 1, startedMs)
    })
    this.#gathered.set(kind.name, { jobs, members })
    return { jobs, members }
  }

  /** If the store's answer is lost, the leases of the further jobs run out. */
  async #fill(jobs: readonly DueJob[], max: number, startedMs: number): Promise<Member[]> {
    const { engine, keeper, reporter } = this.#parts
    const first = jobs[0] as DueJob
    const hold = (job: BatchJob, token: string): Member => ({
      job,
      held: keeper.hold({ id: job.id, token, fence: 1n, scope: job.scope }, first.leaseMs, startedMs),
    })
    const members = jobs.map((job) => hold(job, job.token))
    try {
      const further = await engine.store.jobs.claimAlong?.(first, Math.min(jobs.length * (max - 1), JOBS_MAX))
      for (const job of further ?? []) members.push(hold(job, first.token))
    } catch (error) {
      reportNotStored(reporter, first.id, 'start', error)
    }
    return members
  }
}
