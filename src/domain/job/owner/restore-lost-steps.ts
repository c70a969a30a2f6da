/**
 * Restore lost steps: after a fail-over that lost steps of an attempt, its owner prepares the next attempt.
 *
 * A call cannot be taken back, so it is stored again from memory, with its answer and the memos that led to it. A transaction runs again.
 * If its new result changes the request of a restored call, the next attempt fails with STEP_CHANGED, as after a deploy.
 *
 * @module
 */

import type { JobRecord, Lease, NewJob, NewStep, StepRecord } from '../../../contracts/store/job/job-store.ts'
import { randomUUID } from '../../../shared/crypto.ts'
import { OnceError } from '../../../shared/errors.ts'
import { backoffMs } from '../../../shared/waiting.ts'
import type { HeldLease } from '../../lease/lease.ts'
import { isOutage } from '../../lease/release-after-outage.ts'
import { reportNotStored } from '../../lease/warnings.ts'
import { isFinal, type WrittenStep, type WrittenSteps } from '../../lease/written-steps.ts'
import { OUTCOME_VERSION } from '../../operation/outcome.ts'
import { givenName, withWait } from '../../stored/wait-names.ts'
import { type OwnerEngine } from '../encryption/owner-engine.ts'
import { lostRow, pathOf } from '../step/failure-rows.ts'
import type { Attempted } from './claimed.ts'
import { CLAIMS_MAX } from './save-after-outage.ts'

type Jobs = OwnerEngine<unknown>['store']['jobs']

const TRY_MS = 60_000
const PAUSE = { minMs: 50, maxMs: 1_000 }
const REASON = 'a fail-over lost steps'
const OTHER_MESSAGE =
  'a fail-over lost a message that the job had read, and a redrive would count a later one as handled'

/** The end of an attempt, after its lost steps are restored. The caller waits for that only if the store has just refused a write. */
export async function afterLostSteps<Tx>(
  engine: OwnerEngine<Tx>,
  held: HeldLease,
  ended: Attempted,
  start: NewJob | undefined,
): Promise<Attempted> {
  const { written } = held
  if (written === undefined || written.byName.size === 0) return ended
  const restore = (isAwaited = false) => restoreLostSteps(engine, held, written, start, isAwaited)
  if (ended.kind === 'completed') void ended.saving?.then((saved) => (saved === undefined ? restore() : undefined))
  else if (ended.kind === 'lost' && performance.now() < held.deadlineMs) return (await restore(true)) ?? ended
  else if (ended.kind === 'lost' || written.mayBeLost) void restore()
  return ended
}

/** Never rejects. @returns undefined if no step was lost, if one cannot be restored, or if the operation has another owner. */
async function restoreLostSteps<Tx>(
  { store, reporter, runs }: OwnerEngine<Tx>,
  held: HeldLease,
  written: WrittenSteps,
  start: NewJob | undefined,
  isAwaited: boolean,
): Promise<Attempted | undefined> {
  const jobs = store.jobs as Jobs
  const untilMs = isAwaited ? held.deadlineMs : performance.now() + TRY_MS
  const tokens = [held.lease.token]
  let tries = 0
  do {
    try {
      const rows = await jobs.steps(held.lease.id, { mayLeaveOut: true })
      const states = new Map(rows.map(({ name, state }) => [name, state]))
      const isLost = ([name, { state }]: [string, WrittenStep]) =>
        state !== undefined && (!states.has(name) || (isFinal(state) && !isFinal(states.get(name))))
      const lost = [...written.byName].filter(isLost)
      const lacksContent =
        lost.some(([, { isForgotten }]) => isForgotten) ||
        written.inherited.some(({ name, isLeftOut }) => isLeftOut && !states.has(name))
      if (lost.length === 0 || lacksContent) return undefined
      const heldMs = performance.now() - held.startedMs
      const job = (await jobs.find(held.lease.id)) ?? (await startAgain(jobs, start, written, held.leaseMs))
      if (job === undefined) return undefined
      // A younger record is a later operation with the same key.
      const isClaimLost = job.fence < held.lease.fence && job.ageMs >= heldMs
      if (!tokens.includes(job.token) && !isClaimLost) return undefined
      const lease = await leaseOn(jobs, job, held.leaseMs, tokens)
      if (lease === undefined) return undefined
      await writeAgain(jobs, lease, written, rows)
      const { state, dueInMs, reason } = releaseOf(job, hasOtherMessage(written, rows))
      await jobs.release(lease, { state, dueInMs, failed: false, reason })
      const error = new OnceError('LEASE_LOST', 'A fail-over of the database has lost steps of this attempt')
      reportNotStored(reporter, lease.id, 'go on', error)
      return { kind: 'released', state, reason, error }
    } catch (error) {
      if (!isOutage(error)) return undefined
    }
    await new Promise((resolve) => {
      const timer = setTimeout(resolve, backoffMs(++tries, PAUSE))
      if (!isAwaited) timer.unref()
    })
  } while (!held.isEnding && !runs.isStopping && performance.now() < untilMs)
  return undefined
}

function releaseOf({ state, dueInMs }: JobRecord, needsPerson: boolean) {
  if (needsPerson) return { state: 'parked', dueInMs: null, reason: OTHER_MESSAGE } as const
  return {
    ...(state === 'unknown' ? { state, dueInMs } : ({ state: 'processing', dueInMs: 0 } as const)),
    reason: REASON,
  }
}

/** A new message takes the first free number, which may be that of a lost one. The restored calls were made for the lost one. */
function hasOtherMessage({ inherited }: WrittenSteps, rows: readonly StepRecord[]): boolean {
  const stored = new Map(rows.filter(({ isLeftOut }) => !isLeftOut).map(({ name, result }) => [name, result]))
  return inherited.some(({ name, result, isLeftOut }) => {
    const signal = withWait(name)?.wait.name ?? ''
    return givenName(signal) !== signal && !isLeftOut && stored.has(name) && stored.get(name) !== result
  })
}

/** Without its operation, the caller's retry would make the calls again. A finished operation keeps its key, so nothing is stored then. */
async function startAgain(jobs: Jobs, start: NewJob | undefined, { byName }: WrittenSteps, leaseMs: number) {
  if (start === undefined || ![...byName.values()].some(({ row }) => row?.type === 'effect')) return undefined
  // A claim would wait for the check of the new server.
  requireStored(await jobs.enqueue(start, leaseMs))
  return await jobs.find(start.id)
}

/** The lease may have ended during the fail-over. @param tokens - Of this owner. Gets that of a takeover. */
async function leaseOn(jobs: Jobs, job: JobRecord, leaseMs: number, tokens: string[]): Promise<Lease | undefined> {
  const { id, token: former } = job
  if (tokens.includes(former) && (job.leaseLeftMs ?? 0) > 0) return { id, token: former, fence: job.fence }
  const token = randomUUID()
  tokens.push(token)
  const taken = await jobs.takeOver({ id, former, token, leaseMs, claimsMax: CLAIMS_MAX, onlyStores: true })
  requireStored(taken.kind)
  return taken.kind === 'claimed' ? { id, token, fence: taken.fence } : undefined
}

async function writeAgain(jobs: Jobs, lease: Lease, written: WrittenSteps, rows: readonly StepRecord[]): Promise<void> {
  const states = new Map(rows.map(({ name, state }) => [name, state]))
  const inherited = written.inherited.filter(({ name }) => !states.has(name) && !written.byName.get(name)?.row)
  const steps = [...inherited.toSorted((a, b) => a.position - b.position).map(asWritten), ...written.byName.values()]
  // Steps after the last call simply run again. That call may have kept its row, if an earlier attempt had stored it.
  const lastCall = steps.findLastIndex(({ row, state, changes }) =>
    row === undefined ? changes.length > 0 : row.type === 'effect' && (state !== undefined || isAnswer(row)),
  )
  const missing = steps
    .slice(0, lastCall + 1)
    .flatMap(({ row, state }) =>
      row === undefined || states.has(row.name) || (state === undefined && !isAnswer(row)) ? [] : [row],
    )
  for (const rowOf of written.output) requireStored(await jobs.writeStep(lease, rowOf()))
  for (const row of rowsToRestore(missing, pathOf(rows).lastNumber)) {
    requireStored(await jobs.writeStep(lease, { ...row, unlessPaused: undefined }))
    if (row.type === 'effect') states.set(row.name, row.state)
  }
  for (const [name, { changes }] of written.byName) {
    if (!states.has(name) || isFinal(states.get(name))) continue
    // Other changes are left out, so a call without an answer stays in doubt.
    const kept = changes.filter(({ to }) => isFinal(to))
    const newKey = changes.findLast(({ to }) => to === 'newKey')
    const isNew = newKey?.to === 'newKey' && !rows.some(({ effect }) => effect?.providerKey === newKey.providerKey)
    for (const change of isNew ? [newKey, ...kept] : kept) requireStored(await jobs.changeEffect(lease, name, change))
  }
}

/** A call without an answer is stored as a new intent, which leaves it in doubt. */
function asWritten(step: StepRecord): WrittenStep {
  const row: NewStep = isFinal(step.state) ? step : { ...step, state: 'intended' }
  return { row, after: [], changes: [], state: row.state }
}

/** A step before a call needs a row that lets it run although later ones are stored. */
function rowsToRestore(missing: readonly NewStep[], lastNumber: number): NewStep[] {
  // Some of the missing rows may be failure rows.
  let number = lastNumber + missing.length
  let hasNewResult = false
  return missing.map((row) => {
    const hasResult = row.result !== null && row.result !== 'null'
    // A memo without a result is there for its writes, and one after a new result may depend on that.
    const isStale = row.type === 'memo' && row.resultVersion === OUTCOME_VERSION && (!hasResult || hasNewResult)
    if (row.type !== 'transaction' && !isStale) return row
    hasNewResult ||= hasResult
    return lostRow(row, ++number)
  })
}

function isAnswer({ type, state }: NewStep): boolean {
  return type === 'effect' && isFinal(state)
}

function requireStored(answer: string): void {
  if (answer === 'unresolved' || answer === 'fenced')
    throw new OnceError('STORE_UNAVAILABLE', 'A step was not restored')
}
