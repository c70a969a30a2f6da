/**
 * The inspector in memory: judges each unfinished row, and then groups the rows.
 *
 * @module
 */

import {
  CALL_FAILS_MS,
  type Inspector,
  type Standstill,
  type StandstillPlace,
  type StandstillState,
} from '../../../src/contracts/store/admin/inspector.ts'
import type { JobSummary } from '../../../src/contracts/store/job/job-store.ts'
import { LOOKS_PROVEN } from '../../../src/contracts/store/job/step-formats.ts'
import { controlName } from '../../../src/domain/claim/limits.ts'
import type { EffectRow } from '../../../src/domain/stored/step-rows.ts'
import type { MemoryInbox } from './inbox.ts'
import type { MemoryJobs } from './jobs.ts'
import type { MemoryOutbox } from './outbox.ts'
import type { JobRow, MemoryRecords } from './records.ts'

interface Tables {
  readonly records: MemoryRecords
  readonly jobs: MemoryJobs
  readonly outbox: MemoryOutbox
  readonly inbox: MemoryInbox
}

type Judged = Omit<Standstill, 'of' | 'count' | 'groups'>
type Judge = (tables: Tables, nowMs: number, stillMs: number) => Promise<Judged[]> | Judged[]

const ALL = Number.POSITIVE_INFINITY
const JUDGES: Record<StandstillPlace, Judge> = { operations, effects, outbox, inbox, transactions: () => [] }
const PARKED = { returned: 'no-queue', refused: 'broker-refuses', unconfirmed: 'unconfirmed' } as const

export function memoryInspector(tables: Tables): Inspector {
  return {
    standstills: async (of, { stillMs, limit }) =>
      grouped(of, await JUDGES[of](tables, tables.inbox.database.now(), stillMs), limit),
    // It judges every row, so none counts against `rowsMax`.
    processing: async () => 0,
    async lanes() {
      const { pending } = tables.outbox.unsettled()
      const views = tables.outbox.ownership.views()
      const numbers = new Set([...views, ...pending].map(({ lane }) => lane))
      return Array.from(numbers, (lane) => {
        const first = pending.find((row) => row.lane === lane)
        const leaseLeftMs = views.find((view) => view.lane === lane)?.leaseLeftMs || null
        return { lane, leaseLeftMs, oldestMs: first ? tables.inbox.database.now() - first.createdAtMs : null }
      })
    },
    audit: async (id) => tables.outbox.audit.filter(({ subject }) => subject.startsWith(id)),
  }
}

function grouped(of: StandstillPlace, rows: Judged[], limit: number): Standstill[] {
  const states = new Map<StandstillState, Map<string, Judged & { count: number }>>()
  for (const row of rows.sort(oldestFirst)) {
    const { state, name, version, consumer, first } = row
    const key = JSON.stringify([name, version, consumer, first.effect, state === 'key-stopped' && first.key])
    const groups = states.get(state) ?? new Map<string, Judged & { count: number }>()
    const group = groups.get(key) ?? { ...row, count: 0 }
    group.count += 1
    states.set(state, groups.set(key, group))
  }
  return [...states.values()]
    .flatMap((groups) => [...groups.values()].slice(0, limit).map((group) => ({ of, ...group, groups: groups.size })))
    .sort(oldestFirst)
}

function oldestFirst(one: Judged, other: Judged): number {
  return other.oldestMs - one.oldestMs
}

async function operations({ jobs, records }: Tables, nowMs: number, stillMs: number): Promise<Judged[]> {
  const all = await jobs.list({ states: ['processing', 'unknown', 'parked'], limit: ALL })
  const halfDone = new Set((await jobs.list({ states: ['unknown'], limit: ALL })).map(({ id }) => id))
  const running = all.filter(({ leaseLeftMs }) => leaseLeftMs !== null)
  const judged = all.flatMap((job): Judged[] => {
    const stored = records.job(job.id)
    const { dueAtMs = null, steps } = stored ?? {}
    const isHeld = job.leaseLeftMs !== null
    const dueInMs = isHeld || dueAtMs === null ? undefined : dueAtMs - nowMs
    const tried = { attempts: job.failures + job.claims, dueInMs, lastError: job.reason ?? undefined }
    const first = { id: job.id, scope: job.scope, key: job.key ?? undefined, ...tried }
    const row = { name: job.kind ?? undefined, version: job.version, oldestMs: job.ageMs, first }
    if (job.state !== 'processing') return [{ ...row, state: job.state }]
    if (!isHeld && running.some(({ id }) => id === job.behind)) return []
    if (halfDone.has(job.id)) return [{ ...row, state: 'needs-caller' }]
    for (const { name, state, effect } of steps?.values() ?? []) {
      if (state !== 'intended' || effect === undefined) continue
      const problem = callState(job, effect, nowMs, stillMs)
      const call = { ...first, effect: name, providerKey: effect.providerKey }
      if (problem) return [{ ...row, state: problem, oldestMs: nowMs - effect.firstAttemptAtMs, first: call }]
    }
    if (dueInMs !== undefined && -dueInMs >= stillMs) return [{ ...row, state: 'no-worker', oldestMs: -dueInMs }]
    if (job.ageMs < stillMs) return []
    if (dueAtMs !== null && keepsFailing(job)) return [{ ...row, state: 'job-fails' }]
    if (isHeld && stored && isStillAfterCall(stored, nowMs - stillMs)) return [{ ...row, state: 'hangs-after-call' }]
    return isHeld && job.kind !== null ? [{ ...row, state: 'job-hangs' }] : []
  })
  const limited = await jobs.controls.limited()
  // Workers take the oldest job first, so younger jobs of any kind may wait for the backlog of a kind that runs.
  const backlogMs = judged
    .filter((row) => !limited.some(({ name }) => name === controlName(row.name ?? '')))
    .filter((row) => running.some(({ kind, version }) => kind === row.name && version === row.version))
    .reduce((most, { state, oldestMs }) => (state === 'no-worker' ? Math.max(most, oldestMs) : most), -1)
  // A job may run for hours, so it counts as hanging only while others wait.
  if (!judged.some(({ state }) => state === 'no-worker')) return judged.filter(({ state }) => state !== 'job-hangs')
  return judged.filter(({ state, oldestMs }) => state !== 'no-worker' || oldestMs > backlogMs)
}

function callState(job: JobSummary, effect: EffectRow, nowMs: number, stillMs: number): StandstillState | undefined {
  if (job.leaseLeftMs !== null) {
    return effect.looks < LOOKS_PROVEN && nowMs - effect.firstAttemptAtMs >= stillMs ? 'call-hangs' : undefined
  }
  const hasFailed = job.dueInMs === null && job.failures > 0 && job.ageMs >= stillMs
  return hasFailed && nowMs - effect.lastAttemptAtMs < CALL_FAILS_MS ? 'call-fails' : undefined
}

function isStillAfterCall({ steps, steppedAtMs = 0 }: JobRow, sinceMs: number): boolean {
  const all = [...steps.values()]
  const isStill = steppedAtMs <= sinceMs && all.every(({ effect }) => (effect?.lastAttemptAtMs ?? 0) <= sinceMs)
  return isStill && all.some(({ type, state }) => type === 'effect' && state === 'done')
}

function keepsFailing({ leaseLeftMs, failures, claims, reason }: JobSummary): boolean {
  return claims > 2 || (leaseLeftMs === null ? failures > 0 || reason === 'SECRET_MISSING' : failures > 1)
}

async function effects({ jobs }: Tables): Promise<Judged[]> {
  const calls = await jobs.unaccounted(ALL)
  return calls.map(({ id, effect, ageMs }) => ({ state: 'unaccounted', name: effect, oldestMs: ageMs, first: { id } }))
}

function outbox(tables: Tables, nowMs: number, stillMs: number): Judged[] {
  const { pending, parked, quarantined } = tables.outbox.unsettled()
  const { ownership } = tables.outbox
  type Row = (typeof pending)[number] & Partial<Pick<(typeof parked)[number], 'attempts' | 'lastError' | 'nextAtMs'>>
  const judged = (state: StandstillState, row: Row, first = row): Judged => {
    const { id, topic, orderingKey, attempts, lastError, nextAtMs = null } = first
    const tried = {
      attempts,
      lastError: lastError ?? undefined,
      dueInMs: nextAtMs === null ? undefined : nextAtMs - nowMs,
    }
    return {
      state,
      name: topic,
      oldestMs: nowMs - row.createdAtMs,
      first: { id, key: orderingKey ?? undefined, ...tried },
    }
  }
  const unpublished = (row: Row): Judged[] => {
    if (nowMs - row.createdAtMs < stillMs) return []
    if (ownership.isForeign) return [judged('other-cluster', row)]
    return [judged(ownership.live().some(({ lane }) => lane === row.lane) ? 'relay-stalled' : 'no-relay', row)]
  }
  const blockers = [...quarantined.filter(({ stopsKey }) => stopsKey), ...parked]
  return [
    ...pending.flatMap(unpublished),
    ...quarantined.map((row) => judged('quarantined', row)),
    ...parked.flatMap((row) => {
      if (row.reason === 'redriven') return unpublished(row)
      if (row.reason !== 'behind') return judged(PARKED[row.reason], row)
      const blocker = blockers.find(({ orderingKey }) => orderingKey === row.orderingKey)
      return judged('key-stopped', row, blocker)
    }),
  ]
}

async function inbox(tables: Tables, nowMs: number, stillMs: number): Promise<Judged[]> {
  const rows = [...tables.inbox.waiting.values()]
  type Row = (typeof rows)[number]
  const isHeld = (row: Row) => row.owner !== undefined && row.dueAtMs > nowMs
  const isOld = (row: Row) => nowMs - row.createdAtMs >= stillMs
  const fails = (row: Row) => row.reason === 'failed' && isOld(row)
  const blocks = (row: Row) => row.reason === 'no-handler' || row.reason === 'quarantined' || fails(row)
  const busy = new Set(rows.filter(isHeld).map(({ mark }) => mark.consumer))
  const stateOf = (row: Row, head: Row): StandstillState | undefined => {
    if (row.reason === 'quarantined') return undefined
    if (isHeld(row) && !fails(row)) return isOld(row) ? 'handler-hangs' : undefined
    if (row.reason === 'no-handler') return row.reason
    if (row.reason !== 'failed' && blocks(head)) return 'key-stopped'
    if (nowMs - row.dueAtMs >= stillMs && !busy.has(row.mark.consumer)) return 'no-consumer'
    return fails(row) ? 'handler-fails' : undefined
  }
  const heads = new Map<string, Row>()
  const waiting = rows.flatMap((row): Judged[] => {
    const key = JSON.stringify([row.mark.consumer, row.delivery.orderingKey ?? row.seq])
    const head = heads.get(key) ?? row
    if (blocks(head)) heads.set(key, head)
    const state = stateOf(row, head)
    if (state === undefined) return []
    const { mark, delivery, attempts, lastError, reason, owner, dueAtMs } = state === 'key-stopped' ? head : row
    const dueInMs = owner === undefined && reason === 'failed' ? dueAtMs - nowMs : undefined
    const first = { id: mark.messageId, key: delivery.orderingKey, attempts, lastError, dueInMs }
    const name = delivery.type ?? delivery.topic
    return [{ state, consumer: mark.consumer, name, oldestMs: nowMs - row.createdAtMs, first }]
  })
  const quarantined = (await tables.inbox.listQuarantine({ limit: ALL })).map(
    ({ id, consumer, type, topic, receivedAt }): Judged => ({
      state: 'quarantined',
      consumer,
      name: type ?? topic,
      oldestMs: nowMs - receivedAt.getTime(),
      first: { id },
    }),
  )
  return [...waiting, ...quarantined]
}
