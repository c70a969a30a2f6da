/**
 * Start ticks: turns a batch of due schedules into jobs.
 *
 * The jobs are prepared first, because a schema or a look at the previous job must not hold a transaction open. One transaction then
 * moves the schedules that no other process has changed meanwhile, and stores their jobs. So a tick commits once.
 *
 * @module
 */

import type { ScheduleMove, ScheduleRow } from '../../../contracts/store/schedule-rows.ts'
import { inOwnWords, nameOfError } from '../../../shared/error-name.ts'
import { hasReason } from '../../../shared/error-subtype.ts'
import { type ErrorCode, isOnceError } from '../../../shared/errors.ts'
import { inPool } from '../../../shared/in-pool.ts'
import { bounded } from '../../../shared/waiting.ts'
import { CHECKED_TEXT, type DefinedKind, OUR_KEYS } from '../../job/kind.ts'
import { tickKey } from '../../job/naming/tick-key.ts'
import { encodeJob } from '../../job/payload/encode-job.ts'
import { jobOf, type StoredPayload } from '../../job/payload/stored-job.ts'
import type { Superseded } from '../../job/replace/superseded.ts'
import type { Start, Started } from '../../job/start/start.ts'
import { LISTED_JOBS_MAX, startList } from '../../job/start/start-list.ts'
import { identify } from '../../operation/identity.ts'
import { type WorkInTransaction, workInTransaction } from '../../transaction/current-work.ts'
import { isIntended } from '../catch-up.ts'
import type { Tick } from '../cron-ticks.ts'
import { publish, type SchedulerEvent, skippedEvent } from '../events.ts'
import { mergedInto } from '../missed.ts'
import { earlierTick, endEarlier, waitsForPerson } from '../overlap.ts'
import { reportEvent, reportMissed, reportPileUp, reportStoredFailed } from '../warnings.ts'
import { moveToTenants, refuseChangedScope } from './changed-scope.ts'
import type { ScheduleHost, ScheduleName } from './host.ts'
import { hasFormerKey, inOwnTransaction, moveOrRemove, opened, schedulesIn, scopeStartOf, sealed } from './rows.ts'
import { nextStep, nextTick, type Step, stateOf, storedPositionOf } from './stored-position.ts'

/** What one schedule does in the transaction. */
interface Plan {
  readonly row: ScheduleRow
  readonly move: ScheduleMove
  /** Absent if the schedule has failed, and is only postponed. */
  readonly step?: Step
  readonly error?: unknown
  /** Empty if `overlap` leaves the ticks out. */
  readonly starts: readonly { readonly tick: Tick; readonly start: Start<unknown> }[]
  readonly behind?: number | undefined
  readonly replaced?: Superseded | undefined
}

/** After an outage, each schedule may have a hundred jobs. The remaining schedules wait for the next batch. */
const BATCH = { jobsMax: 1_000, charsMax: 16_000_000 }
const PLANNED_AT_ONCE = 8
const MOVED_AT_ONCE = 100
/** The backlog of a tenant raises no alert. A job that waits through one tick may be chance. */
const BEHIND_MAX = 3
const SCHEMA_MS = 10_000
const RETRY = { minMs: 5_000, maxMs: 300_000 }
const OF_STORE: readonly ErrorCode[] = [
  'STORE_UNAVAILABLE',
  'COMMIT_UNRESOLVED',
  'SCHEMA_MISSING',
  'SCHEMA_NEWER',
  'REPLICA_REFUSED',
  'WRONG_ENVIRONMENT',
  'TOO_BUSY',
]

/** @returns whether further schedules may be due at once. @throws The errors of the store. */
export async function startDueTicks<Tx>(host: ScheduleHost<Tx>, waitedMs: number): Promise<boolean> {
  const { rows, nowMs } = await (await schedulesIn(host.engine.store)).due(host.kind.name, LISTED_JOBS_MAX)
  return (await tryToMove(host, rows)) || (await startTicks(host, rows, nowMs, waitedMs))
}

/** The end of the last full page of `moveUnscoped`, because rows without a tenant stay where they are. */
const movedUpTo = new WeakMap<object, Pick<ScheduleRow, 'scope' | 'id'> | undefined>()

/** `erase` finds a schedule only under its tenant, so the move cannot wait for its next tick. @returns whether any has moved. */
export async function moveUnscoped<Tx>(host: ScheduleHost<Tx>): Promise<boolean> {
  const { name } = host.kind
  const page = { kind: name, scopeStart: scopeStartOf(name), after: movedUpTo.get(host), limit: MOVED_AT_ONCE }
  const rows = await (await schedulesIn(host.engine.store)).page({ ...page, withPayload: true })
  movedUpTo.set(host, rows[MOVED_AT_ONCE - 1])
  return await tryToMove(host, rows)
}

/** A move that fails must hold up no tick. */
function tryToMove<Tx>(host: ScheduleHost<Tx>, rows: readonly ScheduleRow[]): Promise<boolean> {
  return moveToTenants(host, rows).catch((error: unknown) => {
    if (isOutage(error)) throw error
    return false
  })
}

/** @returns whether any of the schedules has moved, in this process or in another. */
export async function startTicks<Tx>(
  host: ScheduleHost<Tx>,
  rows: readonly ScheduleRow[],
  nowMs: number,
  waitedMs = 0,
): Promise<boolean> {
  const used = { jobs: 0, chars: 0 }
  const plans = await inPool(rows, PLANNED_AT_ONCE, async (row) => {
    if (used.jobs >= BATCH.jobsMax || used.chars >= BATCH.charsMax) return []
    const plan = await planOf(host, row, nowMs, waitedMs).catch((error: unknown) => postponed(row, nowMs, error))
    used.jobs += plan.starts.length
    used.chars += plan.starts.length * row.payload.length
    return [plan]
  })
  return rows.length > 0 && (await commitInHalves(host, plans.flat(), nowMs))
}

export function preparedTick<Tx>(
  kind: DefinedKind<Tx>,
  { scope, key }: ScheduleName,
  payload: unknown,
  at: Date,
): Promise<Start<unknown>> {
  const job = { scope: JSON.parse(scope) as string[], key: tickKey(key, at.toISOString()), payload, [OUR_KEYS]: true }
  return kind.starter.prepared(job, {})
}

/** The current schema may refuse or misread the payload, so the job gets the output that the schema of its version gave. */
async function tickOfEarlierVersion<Tx>(
  { engine, kind }: ScheduleHost<Tx>,
  row: ScheduleRow,
  { payload, output, version }: StoredPayload & { readonly version: number },
  at: Date,
): Promise<Start<unknown>> {
  const key = tickKey(row.key, at.toISOString())
  const text = encodeJob(key, payload, engine.jobPayloadBytesMax, output)
  const job = { scope: JSON.parse(row.scope) as string[], key, payload, [OUR_KEYS]: true, [CHECKED_TEXT]: text }
  const start = await kind.starter.prepared(job, {})
  return { ...start, settings: { ...start.settings, version } }
}

/** The new value of `behind`. Only a kind with limits by tenant pays for the read. */
async function ticksBehind<Tx>(
  { engine, kind }: ScheduleHost<Tx>,
  row: ScheduleRow,
  { position: { overlap = 'beside', started, behind = 0 }, ticks, isQueued }: Step,
): Promise<number | undefined> {
  if (kind.settings.limit?.perScope === undefined || overlap !== 'beside') return undefined
  if (started === undefined || ticks.length !== 1 || isQueued) return undefined
  const job = await engine.store.jobs.find(identify(JSON.parse(row.scope) as string[], tickKey(row.key, started)).id)
  return job?.fence === 0n ? behind + 1 : undefined
}

async function planOf<Tx>(host: ScheduleHost<Tx>, row: ScheduleRow, nowMs: number, waitedMs: number): Promise<Plan> {
  const { engine, kind } = host
  const step = nextStep(storedPositionOf(row), new Date(nowMs), waitedMs)
  const { overlap = 'beside', started, version = 1 } = step.position
  const text = opened(kind, row)
  refuseChangedScope(host, row, text)
  if (!kind.handlers.has(version))
    throw inOwnWords(new TypeError(`its payload is of version ${version}, for which this process has no handler`))
  const latest = step.isQueued ? undefined : step.ticks.at(-1)
  const earlier =
    overlap === 'beside' || latest === undefined || started === undefined
      ? undefined
      : await earlierTick(engine, JSON.parse(row.scope) as string[], tickKey(row.key, started))
  const isSkipped = overlap === 'skip' && earlier !== undefined && !waitsForPerson(earlier.job)
  const stored = { ...jobOf(text), version }
  const preparing = Promise.all(
    (isSkipped ? [] : step.ticks).map(async (tick) => ({
      tick,
      start: await (version === kind.settings.version
        ? preparedTick(kind, row, stored.payload, tick.at)
        : tickOfEarlierVersion(host, row, stored, tick.at)),
    })),
  )
  const starts = await bounded(preparing, SCHEMA_MS)
  if (starts.kind === 'timeout') throw new Error(`the schema has not responded within ${SCHEMA_MS} ms`)
  const behind = await ticksBehind(host, row, step)
  const position =
    latest === undefined || isSkipped ? step.position : { ...step.position, started: latest.at.toISOString(), behind }
  const renewed = hasFormerKey(kind, row) ? sealed(kind, row.id, text) : undefined
  const move = { ...stateOf(row.id, position, nowMs), from: row.token, payload: renewed }
  return { row, move, step, behind, starts: starts.value, replaced: overlap === 'replace' ? earlier : undefined }
}

/** The schedule keeps its ticks, and leaves the head of the queue to the others. @throws An error of the store. */
function postponed(row: ScheduleRow, nowMs: number, error: unknown): Plan {
  if (isOutage(error)) throw error
  const position = { ...storedPositionOf(row), failure: nameOfError(error) }
  const lateMs = nowMs - (nextTick(position) ?? position).at.getTime()
  const dueAtMs = nowMs + Math.round(Math.min(Math.max(lateMs / 4, RETRY.minMs), RETRY.maxMs))
  return { row, move: { ...stateOf(row.id, position, nowMs), from: row.token, dueAtMs }, error, starts: [] }
}

/** If the transaction fails, the batch is halved until the schedule that is the cause fails alone. */
async function commitInHalves<Tx>(host: ScheduleHost<Tx>, plans: readonly Plan[], nowMs: number): Promise<boolean> {
  try {
    const done = await inOwnTransaction(host.engine, (tx) => write(host, tx, plans))
    for (const [plan, events] of done) report(host, plan, events)
    return true
  } catch (error) {
    if (isOutage(error)) throw error
    const [only] = plans
    if (only !== undefined && plans.length === 1) {
      // On MongoDB, an open transaction of the application may have changed it.
      if (hasReason(error, 'conflict')) return false
      if (only.step === undefined) throw error
      return await commitInHalves(host, [postponed(only.row, nowMs, error)], nowMs)
    }
    const first = await commitInHalves(host, plans.slice(0, plans.length >> 1), nowMs)
    return (await commitInHalves(host, plans.slice(plans.length >> 1), nowMs)) || first
  }
}

/** @returns the plans that this transaction carries out, with the events that only their writes can show. */
async function write<Tx>(
  { engine, kind }: ScheduleHost<Tx>,
  tx: Tx,
  plans: readonly Plan[],
): Promise<ReadonlyMap<Plan, SchedulerEvent[]>> {
  const { name } = kind
  const moves = plans.map(({ move }) => move)
  const moved = new Set(await moveOrRemove(await schedulesIn(engine.store), tx, moves))
  const done = new Map(plans.filter(({ row }) => moved.has(row.id)).map((plan) => [plan, [] as SchedulerEvent[]]))
  const jobs = [...done].flatMap(([plan, events]) => plan.starts.map((one) => ({ ...one, plan, events })))
  const replacing = new Map<Plan, Tick>()
  let answered = 0
  const join: typeof kind.starter.join = (...given) =>
    kind.starter.join(...given).catch((error: unknown): Started => {
      const job = jobs[answered]
      // This tick was started by hand, with other content. It must not hold up the ticks to come.
      if (job === undefined || !isOnceError(error, 'IDEMPOTENCY_KEY_REUSED')) throw error
      job.events.push({ event: 'mismatch', name, tick: job.tick })
      return 'exists'
    })
  const note = (answer: Started) => {
    const job = jobs[answered++]
    // A job that was there before takes no other's place.
    if (job !== undefined && answer === 'started') replacing.set(job.plan, job.tick)
  }
  const starts = jobs.map(({ start }) => start)
  await startList(
    { prepared: async (start) => start, join, answered: note },
    starts,
    workInTransaction() as WorkInTransaction,
  )
  for (const [plan, tick] of replacing) {
    if (plan.replaced === undefined) continue
    const earlier = await endEarlier(
      engine,
      tx,
      kind.settings,
      plan.replaced,
      tickKey(plan.row.key, tick.at.toISOString()),
    )
    if (earlier === 'ended' || earlier === 'kept') done.get(plan)?.push({ event: 'replaced', name, tick, earlier })
  }
  return done
}

/** Events and warnings have the name of the kind, because the key of a schedule may be personal data. */
function report<Tx>(
  { engine: { reporter }, kind: { name } }: ScheduleHost<Tx>,
  plan: Plan,
  written: SchedulerEvent[],
): void {
  const { row, step, starts, error } = plan
  if (step === undefined) return reportStoredFailed(reporter, name, row.id, error)
  if ((plan.behind ?? 0) >= BEHIND_MAX) reportPileUp(reporter, name, row.id)
  const { ticks, missed, times, policy } = step
  const late = missed && skippedEvent(name, 'late', missed)
  const merged = ticks
    .flatMap((tick) => mergedInto(times, tick) ?? [])
    .map((one) => skippedEvent(name, 'daylightSaving', one))
  if (late !== undefined && !isIntended(policy, ticks)) reportMissed(reporter, late, policy)
  for (const event of merged) reportMissed(reporter, event, policy)
  for (const event of written) reportEvent(reporter, event)
  const ofTicks: SchedulerEvent[] =
    starts.length > 0
      ? [{ event: 'ticked', name, ticks }]
      : ticks.map((tick) => skippedEvent(name, 'overlap', { first: tick, last: tick, count: 1 }))
  for (const event of [...written, ...ofTicks, ...merged, ...(late ? [late] : [])]) publish(reporter.events, event)
}

function isOutage(error: unknown): boolean {
  return isOnceError(error) && OF_STORE.includes(error.code) && !hasReason(error, 'conflict')
}
