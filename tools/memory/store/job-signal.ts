/**
 * Signals in memory. A caller's transaction locks the job against its owner until the transaction ends.
 *
 * @module
 */

import type { Signal, Signalled } from '../../../src/contracts/store/job/signal.ts'
import {
  answerToSignal,
  isKnownLate,
  type Receiver,
  signalRow,
} from '../../../src/contracts/store/rules/signal-answer.ts'
import type { StepRow } from '../../../src/contracts/store/rules/step-row-transitions.ts'
import type { MemoryTx } from './database.ts'
import { hasChanged } from './evidence.ts'
import { withStep } from './job-steps.ts'
import type { JobTable } from './job-table.ts'
import { awaitedBy } from './records.ts'
import type { Audit } from './unaccounted.ts'

export class MemorySignals {
  readonly #table: JobTable
  readonly #audit: Audit
  readonly #newest: (keyId: string) => string
  /** By job, the signals of the transaction that has locked it. */
  readonly #uncommitted: Map<string, readonly StepRow[]> = new Map()

  constructor(table: JobTable, audit: Audit, newest: (keyId: string) => string) {
    this.#table = table
    this.#audit = audit
    this.#newest = newest
  }

  async signal(signal: Signal, tx?: MemoryTx): Promise<Signalled> {
    const { records, unaccounted } = this.#table
    const answer = this.#store(signal, tx)
    const job = answer === 'ended' && signal.isPayment === true ? records.job(signal.id) : undefined
    return job !== undefined && unaccounted.hasLeftCall(job) ? 'listed' : answer
  }

  #store(signal: Signal, tx: MemoryTx | undefined): Signalled {
    const { operations, records, locked, holders } = this.#table
    const { id } = signal
    if (locked.has(id) && (tx === undefined || holders.get(id) !== tx)) return 'busy'
    if (hasChanged(records, id, signal.act)) return 'busy'
    const answer = answerToSignal(signal, this.#receiver(signal, tx), this.#newest(id))
    if (signal.dryRun === true) return answer
    if (answer === 'ended' || answer === 'succeeded') records.provisional.delete(id)
    if (answer === 'ended') this.#keepLate(signal, tx)
    if (answer !== 'delivered' && answer !== 'early') return answer
    if (tx === undefined) {
      this.#apply(signal)
      return answer
    }
    locked.add(id)
    holders.set(id, tx)
    this.#uncommitted.set(id, [...(this.#uncommitted.get(id) ?? []), signalRow(signal, 0n)])
    operations.atEnd(tx, (committed) => {
      for (const held of [locked, holders, this.#uncommitted]) held.delete(id)
      if (committed) this.#apply(signal)
    })
    return answer
  }

  #receiver({ id, kind }: Signal, tx: MemoryTx | undefined): Receiver | undefined {
    const { operations, records, holders } = this.#table
    const stored = records.has(id) ? records.job(id) : undefined
    // A job that this same transaction has started exists only after the commit.
    const job = (tx && operations.jobsOf(tx).get(id)) ?? stored
    if (job?.kind !== kind) return undefined
    const own = this.#uncommitted.get(id) ?? []
    const isCancelledHere = holders.has(id) && own.length === 0
    return {
      state: records.finished(id)?.state ?? 'processing',
      version: isCancelledHere ? -1 : job.version,
      signals: (stored?.signals ?? 0) + own.length,
      lateSignals: stored?.lateSignals,
      steps: new Map([...(stored?.steps ?? []), ...own.map((row) => [row.name, row] as const)]),
    }
  }

  /** Stores it at once, which needs no lock, and takes it back after a rollback. */
  #keepLate({ id, name }: Signal, tx: MemoryTx | undefined): void {
    const { operations, records } = this.#table
    const change = (to: (names: readonly string[]) => readonly string[]) => {
      const job = records.unfinished(id)
      if (job !== undefined) this.#table.put({ ...job, lateSignals: to(job.lateSignals ?? []) })
    }
    if (isKnownLate(name, records.unfinished(id) ?? {})) return
    change((names) => [...names, name])
    if (tx === undefined) return
    operations.atEnd(tx, (committed) => {
      if (!committed) change((names) => names.filter((late) => late !== name))
    })
  }

  #apply(signal: Signal): void {
    const job = this.#table.records.unfinished(signal.id)
    if (job === undefined) return
    const row = signalRow(signal, job.fence)
    const dueAtMs = awaitedBy(job) === row.name ? this.#table.now : job.dueAtMs
    this.#table.put({ ...withStep(job, row), dueAtMs, signals: (job.signals ?? 0) + 1 }, 'resolved', row.name)
    if (signal.act !== undefined) this.#audit('operation.signal', `${job.id}/${signal.name}`, signal.act)
  }
}
