/**
 * Refused work in memory.
 *
 * @module
 */

import type { RefusedEntry, RefusedListing, RefusedWork } from '../../../src/contracts/store/effect/refused-work.ts'
import type { EffectIntent, FencedAnswer, Lease } from '../../../src/contracts/store/job/job-store.ts'
import type { NewRecord } from '../../../src/contracts/store/operation/operation-store.ts'
import { isRunOf } from '../../../src/domain/stored/runs-per-key.ts'
import { reopenedStepRow } from '../../../src/domain/stored/step-rows.ts'
import type { MemoryJobReplacing } from './job-replace.ts'
import { withStep } from './job-steps.ts'
import type { JobTable } from './job-table.ts'
import type { JobRow } from './records.ts'

export class MemoryRefused implements RefusedWork<Lease, EffectIntent> {
  readonly #table: JobTable
  readonly #runs: MemoryJobReplacing
  #count = 0

  constructor(table: JobTable, runs: MemoryJobReplacing) {
    this.#table = table
    this.#runs = runs
  }

  /** Ends the job and lists it. A look-up between the two would remove a record that has expired already. */
  finish(job: JobRow, record: NewRecord, { state, reason }: RefusedListing): void {
    const { records, now } = this.#table
    const isNewest = this.#runs.newest(this.#runs.seriesOf(job.id)) === job.id
    this.#table.finish(job, record)
    if (!isNewest) return
    records.put({ ...job, reason })
    records.refused.set(job.id, { state, sinceMs: now, position: String(++this.#count) })
  }

  async page(limit: number, after = '0'): Promise<RefusedEntry[]> {
    return this.#entries()
      .filter(({ position }) => Number(position) > Number(after))
      .slice(0, limit)
  }

  async find(id: string, withRuns = false): Promise<RefusedEntry | undefined> {
    return this.#entries().findLast((entry) => (withRuns ? isRunOf(entry.id, id) : entry.id === id))
  }

  async markRead(id: string): Promise<void> {
    const { refused } = this.#table.records
    const entry = refused.get(id)
    if (entry?.state === 'unread') refused.set(id, { ...entry, state: 'read' })
  }

  async reopen(lease: Lease, name: string, intent: EffectIntent): Promise<FencedAnswer> {
    const job = this.#table.writable(lease)
    if (typeof job === 'string') return job
    const step = job.steps.get(name)
    if (step !== undefined) this.#table.put(withStep(job, reopenedStepRow(step, intent, lease.fence)))
    return 'stored'
  }

  #entries(): RefusedEntry[] {
    const { records, now } = this.#table
    return Array.from(records.refused, ([id, entry]) => {
      const { scope, kind, version, reason, payload } = records.job(id) as JobRow
      return { id, scope, kind: kind ?? '', version, reason, payload, ...entry, ageMs: now - entry.sinceMs }
    })
  }
}
