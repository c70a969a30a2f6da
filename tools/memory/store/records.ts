/**
 * The table of records: one row for each key, finished or leased.
 *
 * @module
 */

import { ERASED, type StoredOperation } from '../../../src/contracts/store/admin/eraser.ts'
import type { RefusedRow } from '../../../src/contracts/store/effect/refused-work.ts'
import type { JobEvent } from '../../../src/contracts/store/job/job-event.ts'
import type { JobRecord, NewJob } from '../../../src/contracts/store/job/job-store.ts'
import type { RunFacts } from '../../../src/contracts/store/job/runs-per-key.ts'
import type {
  NewRecord,
  OperationRecord,
  PurgedOperations,
} from '../../../src/contracts/store/operation/operation-store.ts'
import type { PurgeBatch } from '../../../src/contracts/store/purge.ts'
import { isLivingParent } from '../../../src/domain/stored/causes.ts'
import { isOutput } from '../../../src/domain/stored/output-rows.ts'
import { runIdsOf } from '../../../src/domain/stored/runs-per-key.ts'
import type { StepRow } from '../../../src/domain/stored/step-rows.ts'
import { withWait } from '../../../src/domain/stored/wait-names.ts'
import type { MemoryDatabase } from './database.ts'
import { batchOf, overdueMs } from './retention.ts'

/** A record with an outcome. */
export interface Finished extends OperationRecord {
  readonly expiresAtMs: number
  readonly responseExpiresAtMs: number
}

/** A leased operation. It stays with its record when it is finished: steps and history go when the record goes. */
export interface JobRow
  extends NewJob,
    Pick<JobRecord, 'state' | 'fence' | 'claims' | 'failures' | 'reason' | 'behind'> {
  readonly run?: RunFacts | undefined
  readonly createdAtMs: number
  readonly leaseUntilMs: number | null
  readonly dueAtMs: number | null
  readonly excused?: number | undefined
  readonly waitingSinceMs?: number | null | undefined
  readonly waits?: { readonly end: string; readonly untilMs: number } | undefined
  /** A proof or a signal has come while this fence was the newest. */
  readonly alertedFence?: bigint | undefined
  readonly signals?: number | undefined
  readonly lateSignals?: readonly string[] | undefined
  readonly steps: ReadonlyMap<string, StepRow>
  /** When the newest step was added. */
  readonly steppedAtMs?: number | undefined
  /** The run that a redrive has started for this refused job. */
  readonly rerun?: string | undefined
  readonly events: readonly JobEvent[]
}

export interface Row {
  readonly finished?: Finished | undefined
  readonly job?: JobRow | undefined
}

/** The details of these events hold only names and states. */
const OWN_DETAIL: readonly JobEvent['event'][] = ['resolved', 'undone', 'replaced', 'unaccounted']

export class MemoryRecords {
  /** Ids whose outcome an operator has stored and no look-up has returned yet. */
  readonly provisional: Set<string> = new Set()
  /** The jobs that are listed as refused, oldest first. Their rows stay after they have expired. */
  readonly refused: Map<string, Pick<RefusedRow, 'state' | 'sinceMs' | 'position'>> = new Map()
  readonly #database: MemoryDatabase
  readonly #rows: Map<string, Row> = new Map()

  constructor(database: MemoryDatabase) {
    this.#database = database
  }

  clear(): void {
    this.#rows.clear()
    this.provisional.clear()
    this.refused.clear()
  }

  /** Whether the key is taken. An expired record frees it at once. */
  has(id: string): boolean {
    if (this.finished(id) !== undefined || this.unfinished(id) !== undefined) return true
    if (!this.refused.has(id) && !this.#isNeeded(id)) this.#rows.delete(id)
    return false
  }

  /** Also if it has expired. */
  row(id: string): Row | undefined {
    return this.#rows.get(id)
  }

  /** All leased operations, expired ones too, in the order in which they were stored. */
  storedJobs(): JobRow[] {
    return [...this.#rows.values()].flatMap(({ job }) => job ?? [])
  }

  /** A child stays while its parent is unfinished. */
  #isNeeded(id: string): boolean {
    const family = this.#rows.get(id)?.job?.family
    const parent = this.unfinished(family?.parent ?? '')
    return (
      family !== undefined && isLivingParent(parent && { isFinished: false, startedAtMs: parent.createdAtMs }, family)
    )
  }

  /** The live record, by the store's clock. */
  finished(id: string): Finished | undefined {
    const record = this.#rows.get(id)?.finished
    if (record === undefined || record.expiresAtMs <= this.#database.now()) return undefined
    return record.responseExpiresAtMs > this.#database.now() ? record : { ...record, response: undefined }
  }

  unfinished(id: string): JobRow | undefined {
    const row = this.#rows.get(id)
    return row?.finished === undefined ? row?.job : undefined
  }

  /** All leased operations that are not finished, oldest first. */
  jobs(): JobRow[] {
    return this.allJobs().filter(({ id }) => this.unfinished(id) !== undefined)
  }

  allJobs(): JobRow[] {
    return [...this.#rows.keys()]
      .flatMap((id) => this.job(id) ?? [])
      .sort((one, other) => one.createdAtMs - other.createdAtMs || (one.id < other.id ? -1 : 1))
  }

  /** The leased operation, also when it has its outcome. */
  job(id: string): JobRow | undefined {
    return this.has(id) || this.refused.has(id) ? this.#rows.get(id)?.job : undefined
  }

  /** Stores or changes a leased operation. */
  put(job: JobRow): void {
    this.#rows.set(job.id, { ...this.#rows.get(job.id), job })
  }

  /** A new operation takes the place of the refused jobs of its key. */
  makeWayFor(id: string): void {
    const [first, last] = runIdsOf(id)
    if (this.refused.has(id) || !this.has(id)) this.#rows.delete(id)
    for (const listed of this.refused.keys()) if (listed >= first && listed <= last) this.refused.delete(listed)
  }

  ageJobs(ms: number): void {
    for (const job of this.allJobs()) {
      this.put({ ...job, steps: new Map([...job.steps].map(([name, step]) => [name, withOlderCall(step, ms)])) })
    }
    for (const job of this.jobs().filter(({ kind }) => kind !== null)) {
      const dueAtMs = job.leaseUntilMs ?? (job.dueAtMs && job.dueAtMs - ms)
      const waits = job.waits && { ...job.waits, untilMs: job.waits.untilMs - ms }
      this.put({ ...job, createdAtMs: job.createdAtMs - ms, dueAtMs, waits })
    }
    for (const { family, ...job } of this.storedJobs()) {
      if (family?.parentStartMs !== undefined && this.unfinished(family.parent ?? '') !== undefined)
        this.put({ ...job, family: { ...family, parentStartMs: family.parentStartMs - ms } })
    }
  }

  ageKeys(ms: number): void {
    for (const [id, { job, finished }] of this.#rows) {
      if (finished === undefined) continue
      const earlier = { expiresAtMs: finished.expiresAtMs - ms, responseExpiresAtMs: finished.responseExpiresAtMs - ms }
      this.#rows.set(id, { job, finished: { ...finished, ...earlier } })
    }
  }

  endLeases(): number {
    const endedMs = this.#database.now() - 1
    const leased = this.jobs().filter(({ leaseUntilMs }) => (leaseUntilMs ?? 0) > endedMs)
    for (const job of leased) this.put({ ...job, leaseUntilMs: endedMs, dueAtMs: job.dueAtMs && endedMs })
    return leased.length
  }

  prolong(id: string, ms: number): void {
    const { job, finished } = this.#rows.get(id) ?? {}
    if (finished) this.#rows.set(id, { job, finished: { ...finished, expiresAtMs: finished.expiresAtMs + ms } })
  }

  isFinal(id: string): boolean {
    return this.finished(id) !== undefined && !this.provisional.has(id)
  }

  /** Removes the provisional outcome, if there is one. */
  reopen(job: JobRow): void {
    this.provisional.delete(job.id)
    this.#rows.set(job.id, { job })
  }

  /** Stores an outcome. A leased operation has it in its own row. */
  keep(record: NewRecord): void {
    this.refused.delete(record.id)
    const finished = finishedRow(record, this.#database.now())
    this.#rows.set(record.id, { job: this.unfinished(record.id), finished })
  }

  /** Removes expired records, and erases expired responses of others; not of those that are busy. */
  purge(batch: PurgeBatch, busy: (id: string) => boolean): PurgedOperations {
    const before = this.#database.now() - batch.graceMs
    const free = new Map([...this.#finished()].filter(([id]) => !busy(id) && !this.#isNeeded(id)))
    const { taken, after } = batchOf(free, dueAtMs, before, batch)
    let erased = 0
    for (const [id, finished] of taken) {
      if (finished.expiresAtMs <= before) this.#rows.delete(id)
      else
        this.#rows.set(id, {
          job: withoutOutput(this.#withoutRequests(id)),
          finished: { ...finished, response: undefined },
        })
      if (finished.expiresAtMs > before) erased += 1
    }
    return { removed: taken.length - erased, erased, after }
  }

  /** All operations, expired and erased ones too. */
  stored(): StoredOperation[] {
    return [...this.#rows].flatMap(([id, { finished, job }]) => {
      const { scope, fingerprint } = finished ?? job ?? {}
      if (scope === undefined || fingerprint === undefined) return []
      const isFinished = finished !== undefined && !this.provisional.has(id)
      const isErased = fingerprint.value.byteLength === 0
      const content = (isFinished ? finished.outcome : job?.payload) ?? undefined
      const hasData =
        !isFinished ||
        (content ?? finished.response) !== undefined ||
        [...(job?.steps.values() ?? [])].some(
          ({ result, effect }) => result !== null || (effect?.request ?? 'null') !== 'null',
        ) ||
        (job?.events ?? []).some(({ event, detail }) => detail !== null && !OWN_DETAIL.includes(event))
      const named = { id, scope, kind: job?.kind ?? null, digests: fingerprint.memberDigests }
      return {
        ...named,
        startedBy: job?.startedBy,
        family: job?.family,
        isFinished,
        isErased,
        hasData,
        mayBeOldRun: false,
        content,
      }
    })
  }

  /** Empties a finished operation. States and provider keys stay, so that a late webhook still finds its call decided. */
  erase(id: string): void {
    const { finished, job } = this.#rows.get(id) ?? {}
    if (finished === undefined) return
    const fingerprint = { mode: finished.fingerprint.mode, value: new Uint8Array(0), keyId: null }
    const outcomeVersion = finished.notApplied === true ? finished.outcomeVersion : ERASED
    const emptied = { request: 'null', requestHash: '', facts: undefined, referenceHash: null }
    const steps = [...(job?.steps ?? [])].map(([name, { effect, ...step }]): [string, StepRow] => [
      name,
      { ...step, result: null, idHash: null, extraHashes: undefined, effect: effect && { ...effect, ...emptied } },
    ])
    const events = (job?.events ?? []).map((one) => (OWN_DETAIL.includes(one.event) ? one : { ...one, detail: null }))
    this.#rows.set(id, {
      finished: { ...finished, fingerprint, outcomeVersion, outcome: null, response: undefined },
      job: job && { ...job, fingerprint, payload: null, reason: null, trace: undefined, steps: new Map(steps), events },
    })
  }

  /** Removes the requests of these calls, which were kept for an undo. */
  forgetRequests(id: string, isOver?: (step: StepRow) => boolean): void {
    const job = this.#withoutRequests(id, isOver)
    if (job !== undefined) this.put(job)
  }

  #withoutRequests(id: string, isOver: (step: StepRow) => boolean = () => true): JobRow | undefined {
    const job = this.#rows.get(id)?.job
    if (job === undefined) return undefined
    const steps = [...job.steps].map(([name, step]): [string, StepRow] => [
      name,
      step.effect === undefined || !isOver(step) ? step : { ...step, effect: { ...step.effect, request: 'null' } },
    ])
    return { ...job, steps: new Map(steps) }
  }

  overdueMs(graceMs: number): number {
    // A child is never late, because its parent may just have ended.
    const late = [...this.#finished().values()].filter(
      ({ id }) => this.row(id)?.job?.family?.parentStartMs === undefined,
    )
    return overdueMs(late, dueAtMs, this.#database.now() - graceMs)
  }

  /** The records that a purge may take, when they are due. */
  #finished(): Map<string, Finished> {
    return new Map(
      [...this.#rows].flatMap(([id, { finished }]) =>
        finished === undefined || this.refused.has(id) ? [] : [[id, finished]],
      ),
    )
  }
}

export function finishedRow(record: NewRecord, nowMs: number): Finished {
  const responseExpiresAtMs = nowMs + (record.responseRetentionMs ?? 0)
  return { ...record, expiresAtMs: nowMs + record.retentionMs, responseExpiresAtMs }
}

/** When the record has to be looked at next. */
function dueAtMs(record: Finished): number {
  return record.response === undefined ? record.expiresAtMs : Math.min(record.expiresAtMs, record.responseExpiresAtMs)
}

/** Milliseconds until an instant; null when it is over, or there is none. */
export function leftMs(untilMs: number | null, nowMs: number): number | null {
  return untilMs !== null && untilMs > nowMs ? untilMs - nowMs : null
}

/** Every change of the due time ends a wait. */
export function awaitedBy({ waits, dueAtMs, leaseUntilMs }: JobRow): string | undefined {
  return leaseUntilMs === null && waits?.untilMs === dueAtMs ? waits.end : undefined
}

/** An operation in the form that the store returns. */
export function recordOf(job: JobRow, nowMs: number): JobRecord {
  const {
    createdAtMs,
    leaseUntilMs,
    dueAtMs,
    excused,
    waitingSinceMs = null,
    steps: _steps,
    events: _events,
    retentionMs: _retentionMs,
    run: _run,
    compensatesEarly: _compensatesEarly,
    headStartMs: _headStartMs,
    delayMaxMs: _delayMaxMs,
    waits: _waits,
    alertedFence: _alertedFence,
    signals = 0,
    lateSignals: _lateSignals,
    ...told
  } = job
  return {
    ...told,
    ...withWait(awaitedBy(job)),
    ...(signals > 0 && { hasSignals: true }),
    leaseLeftMs: leftMs(leaseUntilMs, nowMs),
    dueInMs: dueAtMs === null ? null : Math.max(0, dueAtMs - nowMs),
    ageMs: nowMs - createdAtMs,
    startedAtMs: createdAtMs,
    ...(excused !== undefined && {
      excused: { attempts: excused, waitedMs: waitingSinceMs === null ? null : nowMs - waitingSinceMs },
    }),
  }
}

function withOlderCall(step: StepRow, ms: number): StepRow {
  const { state, effect } = step
  if (effect === undefined || (state !== 'intended' && state !== 'unknown')) return step
  const attempts = { firstAttemptAtMs: effect.firstAttemptAtMs - ms, lastAttemptAtMs: effect.lastAttemptAtMs - ms }
  const unknownSinceMs = effect.unknownSinceMs === null ? null : effect.unknownSinceMs - ms
  return { ...step, effect: { ...effect, ...attempts, unknownSinceMs } }
}

/** The output of a route's steps is a part of its response. */
function withoutOutput(job: JobRow | undefined): JobRow | undefined {
  return job && { ...job, steps: new Map([...job.steps].filter(([, step]) => !isOutput(step))) }
}
