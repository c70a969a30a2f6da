/**
 * The pauses and limits of kinds in memory.
 *
 * @module
 */

import {
  type ClaimLimit,
  type HeldJobs,
  type HoldCause,
  type KindControls,
  TURN_TAKEN_MS,
} from '../../../src/contracts/store/job/limits.ts'
import {
  type Allowance,
  afterFasterRate,
  allowance,
  allowanceAfterRival,
  controlName,
  nextTurnInMs,
} from '../../../src/domain/claim/limits.ts'
import { isRival, isShared, type Share } from '../../../src/domain/claim/shares.ts'
import { lastTurnAfter, needsTurn, rateHold, turnInMs, withinRates } from '../../../src/domain/claim/tenant-rates.ts'
import { countByScope, inTurns } from '../../../src/domain/claim/turns.ts'
import { type ControlRow, controlRow, controlTable, pauseOf } from './controls.ts'
import type { JobTable } from './job-table.ts'
import type { JobRow } from './records.ts'
import { limitOfScope } from './tenants.ts'

const OPEN: Allowance = { room: Number.POSITIVE_INFINITY, opensInMs: 0 }

export class MemoryLimits implements KindControls {
  readonly #table: JobTable

  constructor(table: JobTable) {
    this.#table = table
  }

  async isPaused(name: string): Promise<boolean> {
    return this.hasPause(name)
  }

  async note(name: string, fact: string): Promise<void> {
    const row = this.#row(name)
    row.notes = new Set(row.notes).add(fact)
  }

  async notes(name: string): Promise<readonly string[]> {
    return [...(this.#row(name).notes ?? [])]
  }

  async holdBack(name: string, forMs: number, cause: HoldCause): Promise<void> {
    const row = this.#row(name)
    const [scope, untilMs] = [cause.scope ?? '', this.#table.now + forMs]
    row.holds ??= new Map()
    if (untilMs > (row.holds.get(scope)?.untilMs ?? 0)) row.holds.set(scope, { ...cause, untilMs })
    if (scope === '') row.nextAtMs = Math.max(row.nextAtMs ?? 0, untilMs)
  }

  async postpone(name: string, byMs: number): Promise<void> {
    const row = this.#row(name)
    row.nextAtMs = (row.nextAtMs ?? 0) + byMs
  }

  async held(limit: number): Promise<readonly HeldJobs[]> {
    const { now, records } = this.#table
    const rows = this.#ofKinds()
    const holds = rows.flatMap(({ name: kind, holds: all = [] }) =>
      Array.from(
        all,
        ([, { untilMs, ...by }]): HeldJobs => ({ kind, cause: 'retry-after', ...by, endsInMs: untilMs - now }),
      ),
    )
    const due = records.jobs().filter(({ dueAtMs }) => dueAtMs !== null && dueAtMs <= now)
    const inTurn = rows.filter(({ perScope }) => perScope !== undefined)
    const atRate = inTurn.flatMap((row) =>
      [...(row.turnsAtMs?.keys() ?? [])].flatMap((scope) => {
        const hold = rateHold(limitOfScope(row, scope), now)
        return hold === undefined ? [] : { kind: row.name, scope, ...hold }
      }),
    )
    const atConcurrency = inTurn.flatMap((row) =>
      [...countByScope(this.#running(row))]
        .filter(([scope, running]) => running >= limitOfScope(row, scope).concurrency)
        .map(([scope, running]): HeldJobs => ({ kind: row.name, scope, cause: 'per-scope', running })),
    )
    const full = [...atRate, ...atConcurrency].filter(({ kind, scope }) =>
      due.some((job) => job.scope === scope && controlName(job.kind ?? '') === kind),
    )
    const open = holds.filter(({ endsInMs = 0 }) => endsInMs > 0)
    open.sort((one, other) => Number(one.scope !== undefined) - Number(other.scope !== undefined))
    return [...open.slice(0, limit), ...full.slice(0, limit)]
  }

  async due(...[queue, limit, beside = []]: Parameters<KindControls['due']>): ReturnType<KindControls['due']> {
    const { now, records } = this.#table
    return records
      .jobs()
      .filter(({ kind, version, scope }) => kind === queue.kind && version === queue.version && !beside.includes(scope))
      .flatMap(({ scope, dueAtMs, behind }) => {
        const isBehind = this.#table.isHeld(records.unfinished(behind ?? ''))
        return dueAtMs === null || dueAtMs > now ? [] : { scope, overdueMs: now - dueAtMs, isBehind }
      })
      .sort((one, other) => other.overdueMs - one.overdueMs)
      .slice(0, limit)
  }

  /** Those of the due jobs of a kind with `perScope` that may be claimed, in their order. */
  turns(limit: ClaimLimit, due: readonly JobRow[], nowMs: number): JobRow[] {
    if (due.length === 0 || this.allowance(limit, nowMs).room === 0) return []
    const row = this.#stored(limit, 0, nowMs)
    const running = countByScope(this.#running(row))
    const isHeld = (scope: string) => (row.holds?.get(scope)?.untilMs ?? 0) > nowMs
    const roomOf = (scope: string) =>
      isHeld(scope) ? 0 : limitOfScope(row, scope).concurrency - (running.get(scope) ?? 0)
    return inTurns(
      withinRates(due, (scope) => limitOfScope(row, scope), nowMs),
      row.lastScope ?? '',
      roomOf,
    )
  }

  /** Above 0 while the job waits for the rate of its scope. */
  turnInMs(limit: ClaimLimit | undefined, job: JobRow, nowMs: number): number {
    if (limit?.perScope === undefined || !needsTurn(job)) return 0
    return turnInMs(limitOfScope(this.#row(limit.name), job.scope), nowMs)
  }

  async limited(): ReturnType<KindControls['limited']> {
    return this.#ofKinds()
      .filter(({ nextAtMs = 0 }) => nextAtMs > this.#table.now - TURN_TAKEN_MS)
      .map(({ name, versions = [], nextAtMs = 0 }) => ({ name, versions, nextInMs: nextAtMs - this.#table.now }))
  }

  hasPause(name: string | null | undefined): boolean {
    return typeof name === 'string' && pauseOf(this.#table.operations.database, 'kind', name) !== undefined
  }

  allowance(limit: ClaimLimit | undefined, nowMs: number, hasRival = false): Allowance {
    if (limit === undefined) return OPEN
    const row = this.#row(limit.name)
    row.running = this.#running(row).map(({ id }) => id)
    return (hasRival ? allowanceAfterRival : allowance)(limit, this.#nextInMs(limit, nowMs), row.running.length)
  }

  /** @param job - As it was before the claim. */
  use(limit: ClaimLimit, job: JobRow, nowMs: number): void {
    const { id, scope } = job
    const row = this.#stored(limit, 1, nowMs)
    const rate = limitOfScope(row, scope)
    if (limit.perScope !== undefined && rate.everyMs !== undefined && needsTurn(job))
      row.turnsAtMs = (row.turnsAtMs ?? new Map<string, number>()).set(scope, lastTurnAfter(rate, 1, nowMs))
    row.running = (limit.concurrency ?? limit.perScope) === undefined ? [] : [...(row.running ?? []), id]
    row.lastScope = scope
  }

  hasRival(limit: ClaimLimit, own: readonly Share[], nowMs: number): boolean {
    return this.#ofKinds().some(
      ({ name: kind, share }) =>
        share?.limit === limit.name &&
        share.atMs > nowMs - TURN_TAKEN_MS &&
        !this.hasPause(kind) &&
        isRival({ kind, sinceMs: share.sinceMs }, own),
    )
  }

  /** Copies the next turn and the hold of a shared limit to the controls of its kinds. */
  share({ name }: ClaimLimit, shares: readonly Share[], waits: boolean, nowMs: number): void {
    const { nextAtMs = 0, everyMs, holds } = this.#row(name)
    const hold = holds?.get('')
    for (const { kind, versions, sinceMs } of shares) {
      const row = this.#row(kind)
      row.share = { limit: name, atMs: nowMs, sinceMs: waits ? sinceMs : undefined }
      const hasNewHold = hold !== undefined && hold.untilMs > Math.max(row.holds?.get('')?.untilMs ?? 0, nowMs)
      if (hasNewHold) row.holds = new Map(row.holds).set('', hold)
      if (hasNewHold || sinceMs !== undefined)
        Object.assign(row, { versions, everyMs, nextAtMs: Math.max(row.nextAtMs ?? 0, nextAtMs, nowMs) })
    }
  }

  #ofKinds(): ControlRow[] {
    return [...controlTable(this.#table.operations.database).values()].filter(({ name }) => !isShared(name))
  }

  #stored(limit: ClaimLimit, claims: number, nowMs: number): ControlRow {
    const row = this.#row(limit.name)
    const nextAtMs = nowMs + nextTurnInMs(limit, this.#nextInMs(limit, nowMs), claims)
    const { versions, perScope, everyMs, scopeEveryMs } = limit
    return Object.assign(row, { nextAtMs, versions, perScope, everyMs, scopeEveryMs })
  }

  #nextInMs(limit: ClaimLimit, nowMs: number): number {
    const { nextAtMs = 0, everyMs, holds } = this.#row(limit.name)
    return afterFasterRate(limit, nextAtMs - nowMs, everyMs, (holds?.get('')?.untilMs ?? 0) - nowMs)
  }

  #running({ running = [] }: ControlRow): JobRow[] {
    return running.flatMap((id) => this.#table.records.unfinished(id) ?? []).filter((job) => this.#table.isHeld(job))
  }

  #row(name: string): ControlRow {
    return controlRow(this.#table.operations.database, 'kind', name)
  }
}
