/**
 * Cancelling in memory. A caller's transaction locks the job against its owner until the transaction ends.
 *
 * @module
 */

import type { Cancel, CancelAnswer } from '../../../src/contracts/store/job/cancel.ts'
import { answerOfRuns, isCancelled, whileCancelling } from '../../../src/contracts/store/rules/cancel.ts'
import { isRunOf } from '../../../src/contracts/store/rules/job-runs-per-key.ts'
import { withheldStepRows } from '../../../src/contracts/store/rules/step-row-transitions.ts'
import type { MemoryTx } from './database.ts'
import { hasChanged } from './evidence.ts'
import { withStep } from './job-steps.ts'
import type { JobTable } from './job-table.ts'
import type { JobRow } from './records.ts'
import type { Audit } from './unaccounted.ts'

export class MemoryJobCancelling {
  readonly #table: JobTable
  readonly #audit: Audit
  readonly #newest: (keyId: string) => string

  constructor(table: JobTable, audit: Audit, newest: (keyId: string) => string) {
    this.#table = table
    this.#audit = audit
    this.#newest = newest
  }

  async cancel(cancel: Cancel, tx?: MemoryTx): Promise<CancelAnswer> {
    const { operations, locked } = this.#table
    if (tx !== undefined) await operations.assertTransaction(tx)
    if (hasChanged(this.#table.records, cancel.id, cancel.act)) return 'busy'
    const ids = this.#namedBy(cancel)
    if (ids.some((id) => locked.has(id) && (tx === undefined || this.#table.holders.get(id) !== tx))) return 'busy'
    const answers = ids.map((id) => this.#answer(id, cancel))
    // A job that this same transaction has started exists only after the commit.
    const own = tx === undefined ? undefined : operations.jobsOf(tx).get(cancel.id)
    if (own !== undefined && (own.kind !== null || cancel.onlyJobs !== true)) answers.push('cancelled')
    if (cancel.dryRun !== true) {
      if (tx === undefined) this.#apply(ids, cancel)
      else this.#atCommit(tx, ids, cancel)
    }
    return answerOfRuns(answers)
  }

  #atCommit(tx: MemoryTx, named: readonly string[], cancel: Cancel): void {
    const { operations, records, locked } = this.#table
    const ids = named.filter((id) => records.unfinished(id) !== undefined || records.refused.has(id))
    const hasOwn = operations.jobsOf(tx).has(cancel.id)
    for (const id of ids) {
      locked.add(id)
      this.#table.holders.set(id, tx)
    }
    operations.atEnd(tx, (committed) => {
      for (const id of ids) {
        locked.delete(id)
        this.#table.holders.delete(id)
      }
      if (committed) this.#apply(hasOwn ? this.#namedBy(cancel) : ids, cancel)
    })
  }

  /** The newest run, and the unfinished ones before it. */
  #namedBy({ id, withRuns }: Pick<Cancel, 'id' | 'withRuns'>): string[] {
    const rerun = this.#table.records.job(id)?.rerun
    if (!withRuns) return rerun === undefined ? [id] : this.#namedBy({ id: rerun, withRuns })
    const runs = this.#table.records.jobs().flatMap((job) => (isRunOf(job.id, id) ? job.id : []))
    return [...new Set([this.#newest(id), ...runs])]
  }

  #answer(id: string, { onlyJobs, withholds, dryRun }: Cancel): CancelAnswer {
    const { records } = this.#table
    const job = records.job(id)
    if (records.refused.has(id)) return 'decided'
    if (!records.has(id) || (onlyJobs === true && typeof job?.kind !== 'string')) return 'notFound'
    const finished = records.finished(id)
    if (job === undefined || finished !== undefined) {
      return isCancelled(job) && finished?.state === 'rejected' && records.isFinal(id) ? 'cancelled' : 'decided'
    }
    if (withholds === true && dryRun !== true && isCancelled(job) && this.#table.isHeld(job)) return 'busy'
    return isCancelled(job) || job.steps.size > 0 ? whileCancelling(job) : 'cancelled'
  }

  #withhold(id: string, { act }: Cancel): void {
    let job = this.#table.records.unfinished(id)
    if (job === undefined) return
    for (const step of withheldStepRows([...job.steps.values()], this.#table.now)) {
      job = this.#table.put(withStep(job, step))
      if (act !== undefined) this.#audit('effect.withhold', `${id}/${step.name}`, act)
    }
  }

  #apply(ids: readonly string[], cancel: Cancel): void {
    const { outcome, act } = cancel
    const { records, now } = this.#table
    for (const id of ids) {
      const answer = this.#answer(id, cancel)
      const wasListed = answer === 'decided' && records.refused.delete(id)
      if (wasListed && act !== undefined) this.#audit('operation.close', id, act)
      if (cancel.withholds === true && (answer === 'cancelling' || answer === 'needsRetry')) this.#withhold(id, cancel)
      const job = records.unfinished(id)
      if (job === undefined || isCancelled(job) || answer === 'notFound') continue
      this.#table.put(cancelledRow(job, outcome.token, now), 'cancelled')
      if (answer === 'cancelled') records.keep({ ...outcome, id, scope: job.scope, fingerprint: job.fingerprint })
      if (act !== undefined) this.#audit('operation.cancel', id, act)
    }
  }
}

export function cancelledRow(job: JobRow, token: string, nowMs: number): JobRow {
  const due = { state: 'processing', leaseUntilMs: null, dueAtMs: nowMs, claims: 0, failures: 0, reason: null } as const
  return { ...job, ...due, version: -job.version, token }
}
