/**
 * Families in memory.
 *
 * @module
 */

import type {
  ChildState,
  Families,
  Member,
  Queue,
  Relative,
  Relatives,
} from '../../../src/contracts/store/job/family.ts'
import type { RowWrite } from '../../../src/contracts/store/job/job-changes.ts'
import { isCancelled } from '../../../src/domain/stored/cancel-flag.ts'
import type { MemoryJobChanges } from './job-changes.ts'
import type { MemoryJobReplacing } from './job-replace.ts'
import type { JobTable } from './job-table.ts'
import type { JobRow } from './records.ts'

export class MemoryFamilies implements Families {
  readonly #table: JobTable
  readonly #changes: MemoryJobChanges
  readonly #runs: MemoryJobReplacing

  constructor(table: JobTable, changes: MemoryJobChanges, runs: MemoryJobReplacing) {
    this.#runs = runs
    this.#changes = changes
    this.#table = table
  }

  async members(ids: readonly string[]): Promise<Member[]> {
    const { records, now } = this.#table
    return ids.flatMap((id) => {
      const { job, finished } = records.row(id) ?? {}
      const scope = (job ?? finished)?.scope
      if (scope === undefined) return []
      return {
        id,
        scope,
        isFinished: finished !== undefined,
        isCancelled: isCancelled(job),
        isDue: finished === undefined && (job?.dueAtMs ?? Number.POSITIVE_INFINITY) <= now,
        isRefused: records.refused.has(id),
        startedAtMs: job?.createdAtMs ?? 0,
        startedBy: job?.startedBy,
        family: job?.family,
        rerun: job?.rerun,
        expired: finished !== undefined && finished.expiresAtMs <= now ? finished : undefined,
      }
    })
  }

  async latestRuns(ids: readonly string[]): Promise<Map<string, string>> {
    return new Map(ids.map((id) => [id, this.#runs.newest(id)] as const).filter(([id, run]) => run !== id))
  }

  async moveAhead(id: string, { kind, version, headStartMs }: Queue): Promise<void> {
    const { records, locked, now } = this.#table
    const parent = records.unfinished(id)
    if (parent === undefined || parent.dueAtMs === null || parent.dueAtMs > now || locked.has(id)) return
    const dueAtMs = records
      .jobs()
      .filter((job) => job.kind === kind && job.version === version && job.dueAtMs !== null)
      .reduce((first, job) => Math.min(first, Number(job.dueAtMs) - headStartMs - 1), parent.dueAtMs)
    this.#table.put({ ...parent, dueAtMs })
  }

  async changeUnstarted(parent: string, ids: readonly string[], writes: readonly RowWrite[]): Promise<void> {
    const { records, locked } = this.#table
    const isUnstarted = ({ family, state, fence, steps, compensatesEarly }: JobRow) =>
      family?.parent === parent &&
      family.parentStartMs !== undefined &&
      state === 'processing' &&
      fence === 0n &&
      steps.size === 0 &&
      compensatesEarly !== true
    const children = ids.flatMap((id) => (locked.has(id) ? [] : (records.unfinished(id) ?? []))).filter(isUnstarted)
    this.#changes.commit({ jobs: children.map(({ id }) => ({ id, writes })) })
  }

  async relatives(parent: string, limit: number): Promise<Relatives> {
    const { records } = this.#table
    const sinceMs = records.row(parent)?.job?.createdAtMs ?? Number.POSITIVE_INFINITY
    const [children, others] = [new Map<ChildState, number>(), new Map<ChildState, number>()]
    const first: Relative[] = []
    for (const job of records.storedJobs()) {
      const { id, kind, family, rerun, createdAtMs } = job
      if (family?.parent !== parent || rerun !== undefined || (family.parentStartMs ?? createdAtMs) < sinceMs) continue
      const [state, isChild] = [this.#stateOf(job), family.parentStartMs !== undefined]
      const counts = isChild ? children : others
      const count = (counts.get(state) ?? 0) + 1
      counts.set(state, count)
      if (count <= limit) first.push({ id, kind: kind ?? '', state, isChild })
    }
    return { counts: Object.fromEntries(children), first }
  }

  #stateOf(job: JobRow): ChildState {
    const { records } = this.#table
    if (records.refused.has(job.id)) return 'refused'
    const { state } = records.row(job.id)?.finished ?? job
    return state === 'rejected' && isCancelled(job) ? 'cancelled' : state
  }
}
