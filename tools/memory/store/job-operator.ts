/**
 * What operators and webhooks read of leased operations in memory. ./job-changes.ts writes their acts.
 *
 * @module
 */

import type { Unaccounted } from '../../../src/contracts/store/effect/unaccounted-calls.ts'
import { type JobEvent } from '../../../src/contracts/store/job/job-event.ts'
import {
  type EffectReference,
  type FoundEffect,
  type JobRecord,
  type JobSummary,
} from '../../../src/contracts/store/job/job-store.ts'
import type { DoubtScan, OverdueKind, Scanned } from '../../../src/contracts/store/job/overdue.ts'
import { HEAD_START_MAX_MS } from '../../../src/domain/claim/head-starts.ts'
import { isGivenUp } from '../../../src/domain/job/finish/given-up.ts'
import { keyInPayload } from '../../../src/domain/job/naming/key-in-payload.ts'
import { isInDoubt } from '../../../src/domain/stored/call-doubt.ts'
import { ATTEMPT_ENDS, summaryIn } from '../../../src/domain/stored/failure-text.ts'
import { type StepRow, unknownEffectsOf } from '../../../src/domain/stored/step-rows.ts'
import type { JobTable } from './job-table.ts'
import { type JobRow, recordOf } from './records.ts'
import type { MemoryUnaccounted } from './unaccounted.ts'

export class MemoryJobOperator implements Unaccounted {
  readonly #table: JobTable
  readonly #unaccounted: MemoryUnaccounted

  constructor(table: JobTable) {
    this.#table = table
    this.#unaccounted = table.unaccounted
  }

  clear(): void {
    this.#unaccounted.clear()
  }

  get table(): JobTable {
    return this.#table
  }

  async effect(reference: EffectReference): Promise<FoundEffect | undefined> {
    const named = 'id' in reference ? reference : (reference.of ?? reference)
    const { records } = this.#table
    const jobs = 'id' in named ? [records.job(named.id) ?? []].flat() : records.allJobs()
    const isMeant = (step: StepRow) => ('id' in named ? step.name === named.name : hasKey(step, named.providerKey))
    const [first, second] = jobs.flatMap(({ id, steps }) =>
      [...steps.values()]
        .filter(isMeant)
        .flatMap(({ name, effect }) => (effect === undefined ? [] : { id, name, effect })),
    )
    if (first === undefined) return undefined
    const { id, name, effect } = first
    const flags = { ...(second !== undefined && { isShared: true }), ...(effect.attempts > 1 && { isRepeated: true }) }
    return { id, name, requestHash: effect.requestHash, ...flags }
  }

  unaccounted: Unaccounted['unaccounted'] = (limit) => this.#unaccounted.unaccounted(limit)

  async list(filter: {
    readonly states: readonly JobRecord['state'][]
    readonly limit: number
    readonly after?: string | undefined
  }): Promise<readonly JobSummary[]> {
    const jobs = this.#table.records.jobs()
    const inDoubt = filter.states.includes('unknown')
    // The one that `after` names may have been finished since.
    const after = filter.after === undefined ? undefined : this.#table.records.job(filter.after)
    const isAfter = ({ createdAtMs, id }: JobRow) =>
      after === undefined || createdAtMs > after.createdAtMs || (createdAtMs === after.createdAtMs && id > after.id)
    return jobs
      .filter((job) => isAfter(job) && (filter.states.includes(job.state) || (inDoubt && this.#isLeftOpen(job))))
      .slice(0, filter.limit)
      .map((job) => summaryOf(job, this.#table.isHeld(job), this.#table.now))
  }

  async overdue(): Promise<readonly OverdueKind[]> {
    const oldest = new Map<string, OverdueKind>()
    for (const { kind, version, dueAtMs } of this.#table.records.jobs()) {
      if (kind === null || dueAtMs === null || dueAtMs > this.#table.now) continue
      const overdueMs = this.#table.now - dueAtMs
      const name = `${kind}@${version}`
      if (overdueMs >= (oldest.get(name)?.overdueMs ?? 0)) oldest.set(name, { kind, version, overdueMs })
    }
    return [...oldest.values()]
  }

  async moveDoubtAhead({ kind, version, afterMs, overdueMs }: DoubtScan): Promise<Scanned> {
    const { records, locked, now } = this.#table
    const hasOvertaking = records.jobs().some((job) => job.headStartMs !== undefined && job.dueAtMs !== null)
    const headStartMs = hasOvertaking ? HEAD_START_MAX_MS : undefined
    for (const job of records.jobs()) {
      const { dueAtMs, steps } = job
      if (job.kind !== kind || job.version !== version || locked.has(job.id)) continue
      const hasDoubt = steps.values().some(({ state, effect }) => isInDoubt(state, effect?.looks))
      if (hasDoubt && dueAtMs !== null && dueAtMs > afterMs && dueAtMs <= now)
        this.#table.put({ ...job, headStartMs, dueAtMs: Math.min(dueAtMs, now - overdueMs) })
    }
    return { nowMs: now, cutAtMs: undefined }
  }

  async lastEnds(ids: readonly string[]): Promise<ReadonlyMap<string, string>> {
    const endOf = (id: string) =>
      this.#table.records.job(id)?.events.findLast(({ event }) => ATTEMPT_ENDS.includes(event))
    return new Map(ids.map((id) => [id, summaryIn(endOf(id)?.detail ?? '')]))
  }

  async history(id: string): Promise<readonly JobEvent[]> {
    return this.#table.records.job(id)?.events ?? []
  }

  /** A closure without an owner that is, or may be, half done. No worker will take it. */
  #isLeftOpen(job: JobRow): boolean {
    if (job.dueAtMs !== null || job.state !== 'processing' || this.#table.isHeld(job)) return false
    return [...job.steps.values()].some(
      ({ state, type, effect }) =>
        isInDoubt(state, effect?.looks) || (type !== 'memo' && (state === 'done' || isGivenUp(job))),
    )
  }
}

function hasKey({ effect }: StepRow, providerKey: string): boolean {
  return effect !== undefined && (effect.providerKey === providerKey || effect.formerKeys.includes(providerKey))
}

function summaryOf(job: JobRow, isHeld: boolean, nowMs: number): JobSummary {
  const {
    payload,
    fingerprint: _fingerprint,
    token: _token,
    trace: _trace,
    excused: _excused,
    ...visible
  } = recordOf(job, nowMs)
  const unknownEffects = unknownEffectsOf([...job.steps.values()], isHeld, nowMs)
  return { ...visible, key: keyInPayload(payload), unknownEffects }
}
