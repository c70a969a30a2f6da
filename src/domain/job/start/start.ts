/**
 * Start: stores a job by itself, in a transaction that the caller passes, or in the guarded transaction around the caller.
 *
 * @module
 */

import type { NewJob } from '../../../contracts/store/job/job-store.ts'
import type { LatestAnswer } from '../../../contracts/store/job/replace.ts'
import { OTHER_KIND } from '../../../fingerprint/difference.ts'
import { isOnceError, OnceError } from '../../../shared/errors.ts'
import { storedTrace } from '../../../shared/events/stored-trace.ts'
import { backoffMs, pause } from '../../../shared/waiting.ts'
import { ownCodeOf } from '../../operation/call-event.ts'
import type { Engine } from '../../operation/engine.ts'
import { expiredOf } from '../../operation/expired/detect-expiry.ts'
import { startExpired } from '../../operation/expired/expired-key.ts'
import { hasMissingValue } from '../../operation/missing-value.ts'
import { newJob, type RequestedJob } from '../../operation/new-job-record.ts'
import { refuseOther, reused } from '../../operation/operation.ts'
import { writeJoined } from '../../operation/optional-store-methods.ts'
import { screenKey, weaknessOf } from '../../operation/weak-key.ts'
import { isCancelled } from '../../stored/cancel-flag.ts'
import { joinedOf, type WorkInTransaction, workInTransaction } from '../../transaction/current-work.ts'
import type { Cause } from '../../transaction/links.ts'
import { lineageOf, type Tie } from '../family/cause.ts'
import type { LeaseSettings } from '../options.ts'
import type { StartSettings } from './options.ts'
import { refuseRestart } from './start-after-cancel.ts'

/**
 * - `started`: this call stored the job.
 * - `exists`: a job with this key and payload exists, finished or not.
 * - `replaced`: a waiting job got this payload.
 */
export type Started = 'started' | 'exists' | 'replaced'

/** One call of `start` or `startIn`, with its arguments checked. */
export interface Start<Tx> {
  readonly engine: Engine<Tx>
  readonly name: string
  readonly wanted: RequestedJob
  readonly settings: LeaseSettings
  readonly how: StartSettings
  readonly isOurKey: boolean
  /** The work to which the job is linked. */
  readonly starter?: WorkInTransaction | undefined
  /** Of the work or step around the call. */
  readonly cause: Cause | undefined
  readonly tie: Tie | undefined
  readonly savepointToken?: unknown
  /** True after `storeNew` has stored the job. False if the job probably exists. */
  readonly isStored?: boolean
}

const START = { minMs: 20, maxMs: 1_000 }
const REPEATS = { started: undefined, exists: 'repeated', replaced: 'replaced' } as const
const STARTS_MAX = 5
/** More, because a work that starts the same job holds its key until it commits. */
const JOINED_STARTS_MAX = 10

/** Whether a start has failed only because an operator has ended or erased its job. */
export function isClosedByOperator(error: unknown): boolean {
  return isOnceError(error, 'ERASED') || isOnceError(error, 'NOT_APPLIED')
}

export function startAlone<Tx>(start: Start<Tx>): Promise<Started> {
  return admitted(start, (how) => store(start, how))
}

export async function startIn<Tx>(start: Start<Tx>, tx: Tx, savepointToken: unknown): Promise<Started> {
  if (savepointToken === undefined) await start.engine.store.operations.assertTransaction(tx)
  const work = workInTransaction()
  if (work !== undefined) work.hasStartedJob = true
  const linked = { ...start, savepointToken, starter: work?.open === true ? work : undefined }
  return await admitted(linked, async (how) => startedOf(await storeIn(linked, how, tx)), tx)
}

/** The newest job that a work has started under a key, without its payload. Another connection does not see it. */
interface OwnJob {
  readonly job: NewJob
  readonly isPostponed: boolean
}

const ownJobs = /* @__PURE__ */ new WeakMap<object, Map<string, OwnJob>>()
/** Works whose last start found its job. Their next one probably does too, so it looks first. */
const foundLast = /* @__PURE__ */ new WeakSet<WorkInTransaction>()

export function isStartPostponed(work: WorkInTransaction, id: string): boolean {
  return ownJobs.get(work)?.get(id)?.isPostponed === true
}

/** If the transaction cannot take the job now, it gets the job just before its commit. */
export async function startJoined<Tx>(given: Start<Tx>, work: WorkInTransaction): Promise<Started> {
  const start = { ...given, starter: work }
  const { engine, wanted, settings } = start
  const tx = work.tx as Tx
  const write = (on: Tx) => startOn(foundLast.has(work) ? { ...start, isStored: false } : start, on)
  const jobs = ownJobs.get(work) ?? new Map<string, OwnJob>()
  ownJobs.set(work, jobs)
  const remember = (isPostponed: boolean) =>
    jobs.set(wanted.attempt.id, { job: newJob(engine, { ...wanted, payload: '' }, settings.version), isPostponed })
  if (start.isStored === true) {
    remember(false)
    await screen(start)
    return noteAnswer(start, 'started')
  }
  const earlier = jobs.get(wanted.attempt.id)
  // A later start of a postponed key must not overtake the first.
  const started = earlier?.isPostponed === true ? undefined : await writeJoined(engine.store, tx, write)
  if (started !== undefined) {
    if (started === 'exists') foundLast.add(work)
    else {
      foundLast.delete(work)
      remember(false)
    }
    return started
  }
  await screen(start)
  const answer = await foreseen(start, earlier?.job).catch((error: unknown) => refuse(start, error))
  // A rollback to a savepoint may have undone a job that this work has written.
  if (answer === 'exists' && earlier?.isPostponed !== false) {
    engine.repeats.add(wanted.attempt.id, 'job', 'repeated')
    foundKeyInUse(start)
    return answer
  }
  remember(true)
  // The caller's span is no longer active before the commit.
  const later = { ...start, wanted: { ...wanted, trace: storedTrace(engine.reporter.events) } }
  joinedOf(work).postponed.push(() => catchUp(later, tx, answer))
  return answer
}

/** Stores the first jobs in one statement, as long as each is new and no rule applies to its key. Returns their count. */
export async function storeNew<Tx>(starts: readonly Start<Tx>[], work: WorkInTransaction): Promise<number> {
  const end = starts.findIndex((start) => !isUsual(start, work))
  const usual = end === -1 ? starts : starts.slice(0, end)
  const store = usual[0]?.engine.store
  if (store?.jobs.enqueueNewIn === undefined) return 0
  const jobs = usual.map((start) => ({ job: jobOf({ ...start, starter: work }), delayMs: start.how.delayMs }))
  return (await writeJoined(store, work.tx as Tx, async (tx) => await store.jobs.enqueueNewIn?.(tx, jobs))) ?? 0
}

function isUsual<Tx>({ engine, wanted, settings, how, isOurKey }: Start<Tx>, work: WorkInTransaction): boolean {
  if (changesExisting(how) || isStartPostponed(work, wanted.attempt.id)) return false
  const mayBeRefused =
    [wanted.attempt.scope, wanted.key].some(hasMissingValue) ||
    ((settings.weakKeys ?? engine.weakKeys) === 'refuse' && weaknessOf(wanted.key) !== undefined)
  return (isOurKey || !mayBeRefused) && expiredOf(engine, wanted.attempt, settings) === undefined
}

function screen<Tx>({ engine, wanted, settings, how, isOurKey }: Start<Tx>, tx?: Tx): Promise<void> | undefined {
  if (isOurKey) return undefined
  return screenKey(engine, wanted.attempt, wanted.key, { rule: settings.weakKeys, tx, changes: changesExisting(how) })
}

function changesExisting({ latest, replaceInMs }: StartSettings): boolean {
  return latest || replaceInMs !== undefined
}

/** The caller may have acted on `started`, so the work must not commit if another call has started the job meanwhile. */
async function catchUp<Tx>(start: Start<Tx>, tx: Tx, answer: Started): Promise<void> {
  const started = await startOn({ ...start, isOurKey: true }, tx)
  if (answer !== 'started' || started === 'started' || start.how.latest) return
  // A job of `startIn` in this very transaction is not visible there.
  if ((await start.engine.store.operations.lookup(start.wanted.attempt.id)) === undefined) return
  throw new OnceError('OPERATION_IN_PROGRESS', 'Another call has started the same job, so this work was rolled back')
}

/** The answer of a postponed start, read on another connection. If another payload takes the key meanwhile, the work fails. */
async function foreseen<Tx>({ engine, wanted, how }: Start<Tx>, earlier: NewJob | undefined): Promise<Started> {
  const { id, fingerprint } = wanted.attempt
  const record = earlier ?? (await engine.store.operations.lookup(id))
  if (record === undefined) return 'started'
  if (changesExisting(how)) {
    if (earlier !== undefined) return 'replaced'
    const job = await engine.store.jobs.find(id)
    if (job?.state === 'processing' && job.fence === 0n && job.kind === wanted.kind && !isCancelled(job))
      return 'replaced'
    if (how.latest) return 'started'
  }
  refuseOther(record, fingerprint, engine.secrets, wanted.kind)
  return 'exists'
}

/** Sends every statement through the work's connection, because the works may hold all connections. */
function startOn<Tx>(start: Start<Tx>, tx: Tx): Promise<Started> {
  const storeWith = async (how: StartSettings): Promise<Started> => {
    const { jobs } = start.engine.store
    const mayBeNew = start.isStored === undefined && !changesExisting(how)
    if (mayBeNew && (await jobs.enqueueNewIn?.(tx, [{ job: jobOf(start), delayMs: how.delayMs }])) === 1)
      return 'started'
    for (let tries = 1; ; tries++) {
      // Storing locks the key until the commit, even if the job exists. Other requests that start it would have to wait.
      if (!changesExisting(how) && (await existsIn(start, tx))) return 'exists'
      const answer = await storeIn(start, how, tx)
      if (answer !== 'busy' || tries === JOINED_STARTS_MAX) return startedOf(answer)
      await pause(backoffMs(tries, START))
    }
  }
  return admitted(start, storeWith, tx)
}

/** Applies `weakKeys` and `whenExpired`. */
async function admitted<Tx>(
  start: Start<Tx>,
  storeWith: (how: StartSettings) => Promise<Started>,
  tx?: Tx,
): Promise<Started> {
  const { engine, name, wanted, settings, how } = start
  const screening = screen(start, tx)
  if (screening !== undefined) await screening
  // `latest` runs a key again on purpose.
  const expired = how.latest ? undefined : expiredOf(engine, wanted.attempt, settings)
  const delayed = (delayMs?: number) => storeWith(delayMs === undefined ? how : { delayMs, latest: false })
  const storing = expired === undefined ? storeWith(how) : startExpired(expired, name, delayed, tx)
  return noteAnswer(start, await storing.catch((error: unknown) => refuse(start, error)))
}

/** Counts the answer, and links the job. */
function noteAnswer<Tx>(start: Start<Tx>, started: Started): Started {
  const { engine, name, wanted, starter } = start
  engine.repeats.add(wanted.attempt.id, 'job', REPEATS[started])
  engine.followUp.jobs.added()
  if (started === 'exists') foundKeyInUse(start)
  if (starter !== undefined && started !== 'exists') (starter.jobs ??= []).push([wanted.attempt.id, name])
  return started
}

function foundKeyInUse<Tx>({ engine, name, wanted, how }: Start<Tx>): void {
  if (how.delayMs > 0 || how.replaceInMs !== undefined) refuseRestart(engine.reporter, name, wanted.attempt.id)
}

function refuse<Tx>(start: Start<Tx>, error: unknown): never {
  const { engine, wanted } = start
  engine.repeats.add(wanted.attempt.id, 'job', ownCodeOf(error))
  if (isOnceError(error, 'IDEMPOTENCY_KEY_REUSED')) foundKeyInUse(start)
  throw error
}

/** The stored form, with the work that has caused it. */
function jobOf<Tx>({ engine, wanted, settings, how, starter, cause, tie }: Start<Tx>): NewJob {
  const plain = newJob(engine, wanted, settings.version)
  const { headStartMs, delayMaxMs } = how
  const job = (headStartMs ?? delayMaxMs) === undefined ? plain : { ...plain, headStartMs, delayMaxMs }
  return cause === undefined && tie === undefined ? job : { ...job, ...lineageOf(cause, tie, starter !== undefined) }
}

async function store<Tx>(start: Start<Tx>, { delayMs, replaceInMs, latest }: StartSettings): Promise<Started> {
  const { engine, wanted } = start
  const job = jobOf(start)
  for (let tries = 1; tries <= STARTS_MAX; tries++) {
    if (latest) {
      const wish = await engine.store.jobs.latest(job, delayMs)
      if (wish !== 'busy') return startedOf(wish)
      await pause(backoffMs(tries, START))
      continue
    }
    const answer = await engine.store.jobs.enqueue(job, delayMs)
    if (answer === 'stored') return 'started'
    const replaces = answer === 'exists' && replaceInMs !== undefined
    const replaced = replaces ? await engine.store.jobs.replace(job, replaceInMs) : 'started'
    if (replaced === 'replaced') return 'replaced'
    if (answer !== 'busy' && replaced === 'started') {
      const record = await engine.store.operations.lookup(job.id)
      if (record !== undefined) {
        if (record.token === job.token) return 'started'
        refuseOther(record, wanted.attempt.fingerprint, engine.secrets, wanted.kind)
        const found = await engine.store.jobs.find(job.id)
        if (found !== undefined && found.kind !== wanted.kind) throw reused(OTHER_KIND)
        return 'exists'
      }
    }
    await pause(backoffMs(tries, START))
  }
  throw inProgress()
}

async function storeIn<Tx>(
  start: Start<Tx>,
  { delayMs, replaceInMs, latest }: StartSettings,
  tx: Tx,
): Promise<Started | LatestAnswer> {
  const { engine, savepointToken } = start
  const stored = { ...jobOf(start), savepointToken }
  if (latest) return await engine.store.jobs.latestIn(tx, stored, delayMs)
  const answer = await engine.store.jobs.enqueueIn(tx, stored, delayMs)
  if (answer !== 'exists') return answer === 'stored' ? 'started' : 'busy'
  if (replaceInMs !== undefined) {
    const replaced = await engine.store.jobs.replaceIn(tx, stored, replaceInMs)
    if (replaced === 'replaced' || replaced === 'busy') return replaced
  }
  return (await existsIn(start, tx)) ? 'exists' : 'busy'
}

/** @throws {OnceError} IDEMPOTENCY_KEY_REUSED */
async function existsIn<Tx>({ engine, wanted: { attempt, kind } }: Start<Tx>, tx: Tx): Promise<boolean> {
  const record = await engine.store.operations.lookupIn(tx, attempt.id)
  if (record !== undefined) refuseOther(record, attempt.fingerprint, engine.secrets, kind)
  return record !== undefined
}

function startedOf(answer: Started | LatestAnswer): Started {
  if (answer === 'busy') throw inProgress()
  if (answer === 'other') throw reused(OTHER_KIND)
  return answer
}

function inProgress(): OnceError {
  return new OnceError('OPERATION_IN_PROGRESS', 'An uncommitted transaction uses this key')
}
