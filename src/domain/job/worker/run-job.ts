/**
 * Runs a job that a worker has claimed, in a batch or alone, and reports its end.
 *
 * @module
 */

import type { DueJob } from '../../../contracts/store/job/job-store.ts'
import type { LeaseKeeper } from '../../lease/lease.ts'
import { reportNotStored } from '../../lease/warnings.ts'
import type { Engine } from '../../operation/engine.ts'
import { mayBeLaterRun } from '../../stored/runs-per-key.ts'
import type { DefinedKind } from '../kind.ts'
import type { Attempted } from '../owner/claimed.ts'
import { KindPaused } from '../owner/pause-and-limit.ts'
import { type AttemptHost, attemptDueJob } from './attempt-due-job.ts'
import { Batches, mayJoinBatch } from './batches.ts'
import type { Polls } from './polls.ts'
import type { Prefetch } from './prefetch.ts'
import type { WorkerReports } from './reports.ts'
import type { JobEnd, SlotHooks } from './running.ts'
import { definedName } from './slots.ts'

interface Parts<Tx> {
  readonly engine: Engine<Tx>
  readonly keeper: LeaseKeeper
  readonly reports: WorkerReports
  readonly polls: Polls
  readonly prefetch: Prefetch
  readonly pollMs: number
  readonly kindOf: (name: string) => DefinedKind<Tx> | undefined
}

export class JobRunner<Tx> {
  readonly #parts: Parts<Tx>
  readonly #host: AttemptHost<Tx>
  readonly #batches: Batches<Tx>

  constructor(parts: Parts<Tx>) {
    const { engine, keeper, reports } = parts
    this.#parts = parts
    this.#host = { engine, keeper, reporter: reports.warnings }
    this.#batches = new Batches({
      ...this.#host,
      emit: (event) => reports.emit(event),
      alone: async (job, startedMs) => (await this.#runAlone(job, startedMs, {}))?.kind === 'completed',
    })
  }

  /** Never rejects. */
  async run(job: DueJob, startedMs: number, slot: SlotHooks): Promise<JobEnd> {
    const { kindOf, polls } = this.#parts
    const kind = kindOf(job.kind ?? '')
    if (kind !== undefined && mayJoinBatch(job, kind)) {
      await this.#batches.run(kind, job, startedMs)
      return { mayFreeJob: true }
    }
    const pollAtStart = polls.last
    const ended = await this.#runAlone(job, startedMs, slot)
    return { mayFreeJob: this.#mayRunAgainSoon(ended) || polls.hasMissedSince(pollAtStart) || this.#mayHoldBack(job) }
  }

  /** Resolves with undefined for a run of `latest` that has to wait for an older one. */
  async #runAlone(job: DueJob, startedMs: number, slot: SlotHooks): Promise<Attempted | undefined> {
    const { kindOf, reports, prefetch } = this.#parts
    let ended: Attempted | undefined
    try {
      ended = await attemptDueJob(this.#host, kindOf(definedName(job.kind)), job, startedMs, slot)
    } catch (error) {
      // The store has not learned of this end, so the job is due again when its lease has run out.
      reportNotStored(reports.warnings, job.id, 'start', error)
      ended = { kind: 'released', state: 'processing', reason: 'unreported', error }
    }
    if (ended?.kind === 'released' && ended.error instanceof KindPaused) void prefetch.giveBack()
    if (ended !== undefined) await reports.attemptEnded(job, ended)
    return ended
  }

  /** Whether the job itself may be due before the next regular poll. */
  #mayRunAgainSoon(ended: Attempted | undefined): boolean {
    if (ended?.kind === 'released') return (ended.restsMs ?? 0) <= this.#parts.pollMs
    return ended?.kind !== 'completed'
  }

  /** Whether other jobs may wait for this one, because of a limit on running jobs or the order of the runs of `latest`. */
  #mayHoldBack({ kind, run, id }: DueJob): boolean {
    const { concurrency, perScope } = this.#parts.kindOf(definedName(kind))?.settings.limit ?? {}
    return (concurrency ?? perScope) !== undefined || run?.hasRuns === true || mayBeLaterRun(id)
  }
}
