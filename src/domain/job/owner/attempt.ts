/**
 * Attempt: one ownership of a leased operation, from a claimed lease to an outcome or to giving it back.
 *
 * Every end is reported to the store: completed, failed, unknown, handed back. `claims` counts the unreported ends,
 * which are crashes (I15). A handler's return value is ignored if its lease was lost or one of its effects is open,
 * even one that the handler did not await.
 *
 * @module
 */

import { isCancelled } from '../../../contracts/store/cancel.ts'
import type { JobRecord, Lease, Release, StepRecord } from '../../../contracts/store/job.ts'
import { type Attempt, isFinished, type NewRecord, type OperationRecord } from '../../../contracts/store/operation.ts'
import type { RefusedListing } from '../../../contracts/store/refused.ts'
import { withReason } from '../../../shared/error-reason.ts'
import { isOnceError, OnceError } from '../../../shared/errors.ts'
import { during } from '../../../shared/events/activity.ts'
import { carriersOfTrace } from '../../../shared/events/stored-trace.ts'
import { refusedCallIn } from '../../../shared/refused-reason.ts'
import type { Reporter } from '../../../shared/reporter.ts'
import { backoffMs, pause } from '../../../shared/waiting.ts'
import { EffectRefused, type RefusedEffect } from '../../effect/failure.ts'
import { providerPending, Suspended } from '../../effect/suspended.ts'
import { afterOutage, isOutage, releaseLate } from '../../lease/late-release.ts'
import { type HeldLease, type LeaseKeeper, NOT_OURS } from '../../lease/lease.ts'
import { reportNotStored } from '../../lease/trouble.ts'
import { finisherOf, LeftToCaller } from '../../operation/caller.ts'
import { encodeDone } from '../../operation/done-outcome.ts'
import { Ending, endingOf } from '../../operation/ending.ts'
import type { Engine } from '../../operation/engine.ts'
import { recordWith } from '../../operation/operation.ts'
import { factsOf, named, type Subject } from '../../operation/subject.ts'
import { Watch } from '../../transaction/watch.ts'
import { cancelledEnding } from '../cancel/outcome.ts'
import { type OwnerEngine, ownerEngine, refuseEncrypted } from '../encrypted.ts'
import { afterReplay } from '../outdated.ts'
import type { LeaseSettings } from '../settings.ts'
import { StepHistory } from '../step/history.ts'
import type { LiveOp } from '../step/op.ts'
import { OpRun } from '../step/op-run.ts'
import { compensatingReason, REJECTION_POSITION, Rejection, storedRejection } from '../step/rejection-row.ts'
import { pollingAdvice, reportOpenPayment } from '../step/stale-result.ts'
import { Waiting } from '../step/waiting.ts'
import { reportFailed, reportRefused, reportSlow, reportWaiting } from '../trouble.ts'
import { replayCancelled } from './cancelled.ts'
import { excusedOf, pausesInSlot } from './failure-count.ts'
import { isHandlersError, withDetail } from './failure-detail.ts'
import { endUnfinished } from './job-events.ts'
import { KindGate } from './kind-gate.ts'
import { saveLate } from './late-save.ts'
import { WAIT_RETRY_MS } from './may-take.ts'
import { listingOf, parksHandler, releaseAfterRefusal } from './refusal.ts'
import { type Rejecting, reject, replayAndReject } from './reject.ts'
import { releaseFor } from './release-for.ts'
import { Stopping } from './stopping.ts'
import { followsEndedLease } from './taken-over.ts'

/** A claimed operation. */
export interface Claimed {
  readonly attempt: Attempt
  readonly lease: Lease
  /** Monotonic instant from before the statement that took the lease. */
  readonly startedMs: number
  /** The operation before this claim; undefined for the first claim. */
  readonly job: JobRecord | undefined
  readonly key: string
  /** Set if no caller gets the end of this attempt. Takes the failures that the worker's `onEvent` gets too. */
  readonly workerReporter?: Reporter
  /** Called when only an outcome of so many characters is left to store, which waits for a returned promise. */
  readonly onOutcome?: ((chars: number) => Promise<void> | undefined) | undefined
  readonly onBlocked?: HeldLease['onBlocked']
}

type Handler<Tx> = (op: LiveOp<Tx>) => unknown

/** How an attempt ended. `released`: given back; `error` is thrown to its caller. */
export type Attempted =
  | {
      readonly kind: 'completed'
      readonly record: OperationRecord
      /**
       * The store could not take it yet (`saveLater`). Resolves with the record that is stored in the end; never
       * rejects.
       */
      readonly saving?: Promise<OperationRecord | undefined>
    }
  | {
      readonly kind: 'released'
      readonly state: JobRecord['state']
      readonly reason: string
      readonly error: unknown
      readonly waiting?: Waiting | undefined
    }
  /** Replaced by another owner, or its lease was over: nothing of the late work is stored. */
  | { readonly kind: 'lost'; readonly error: OnceError }

/** How often a write whose answer was lost is repeated at the end of an attempt. */
const WRITES_MAX = 5
const WRITE_PAUSE = { minMs: 20, maxMs: 1_000 }
/** With `saveLater`: how long a caller waits for a store that does not take the outcome, milliseconds. */
const SAVE_WAIT_MS = 1_000

export async function runClaimed<Tx>(
  engine: Engine<Tx>,
  keeper: LeaseKeeper,
  claimed: Claimed,
  handler: Handler<Tx>,
  settings: LeaseSettings,
): Promise<Attempted> {
  const held = keeper.hold(claimed.lease, settings.leaseMs, claimed.startedMs)
  if (claimed.workerReporter !== undefined) held.pausesMax = pausesInSlot(claimed.job, settings)
  held.onBlocked = claimed.onBlocked
  const { controls } = engine.store.jobs
  if (controls && settings.kind) held.gate = new KindGate(controls, settings.kind, settings.limit !== undefined)
  const drop = () => keeper.drop(held)
  try {
    const attempt = new JobAttempt(ownerEngine(engine, settings.encryption), held, claimed, settings)
    const { eventName } = settings
    const isHeard = eventName !== undefined && engine.reporter.events.isHeard
    const ended = await (isHeard
      ? runHeard(engine, claimed, eventName, attempt.run.bind(attempt, handler))
      : attempt.run(handler))
    if (ended.kind === 'completed' && ended.saving !== undefined) void ended.saving.then(drop)
    else drop()
    return ended
  } catch (error) {
    drop()
    throw error
  }
}

/** Runs the attempt of a defined kind as an activity. */
async function runHeard<Tx>(
  { store, reporter }: Engine<Tx>,
  claimed: Claimed,
  kind: string,
  run: () => Promise<Attempted>,
): Promise<Attempted> {
  const { attempt, job, lease, key } = claimed
  const facts = {
    id: lease.id,
    attempt: attemptNumber(job, lease),
    ...(reporter.events.identifies && {
      identity: { key: key || undefined, scope: JSON.parse(attempt.scope) as string[] },
    }),
  }
  if (lease.fence > 1n && (await followsEndedLease(store.jobs, claimed))) {
    reporter.events.emit('job.takenOver', kind, facts)
  }
  const activity = reporter.events.begin('job', kind, facts, carriersOfTrace(job?.trace))
  try {
    const ended = await during(activity, run)
    if (ended.kind === 'completed') activity?.end(ended.record.state === 'rejected' ? 'rejected' : 'succeeded')
    else if (ended.kind === 'lost') activity?.end('leaseLost')
    else if (ended.waiting !== undefined) activity?.end('waiting', ended.waiting.facts)
    else if (activity !== undefined) endUnfinished(activity, ended.state, ended.error)
    return ended
  } catch (error) {
    activity?.end('failed', { reason: 'unreported' })
    throw error
  }
}

class JobAttempt<Tx> {
  readonly #engine: OwnerEngine<Tx>
  readonly #held: HeldLease
  readonly #claimed: Claimed
  readonly #settings: LeaseSettings
  #isCompensating = false
  #advice = ''
  /** Set if the handler has succeeded, and has not waited. */
  #withoutWait: OpRun<Tx> | undefined
  #refused: RefusedListing | undefined
  #compensation: OpRun<Tx>['compensation'] | undefined

  constructor(engine: OwnerEngine<Tx>, held: HeldLease, claimed: Claimed, settings: LeaseSettings) {
    this.#engine = engine
    this.#held = held
    this.#claimed = claimed
    this.#settings = settings
  }

  get #subject(): Subject {
    const { lease, job, key } = this.#claimed
    const { eventName } = this.#settings
    // Only the kind of a webhook is longer than its name in events: it ends with the scope.
    const hasScope = eventName !== undefined && job?.kind?.startsWith(`${eventName}.`) === true
    return { id: lease.id, kind: hasScope ? eventName : (job?.kind ?? null), key }
  }

  async run(handler: Handler<Tx>): Promise<Attempted> {
    try {
      const ending = await this.#handle(handler)
      return ending instanceof Ending ? await this.#complete(ending) : await this.#giveBack(ending.cause)
    } catch (error) {
      // Not an error of the handler: the store is unavailable, the outcome cannot be stored, or the compensation has failed.
      return await this.#giveBack(error)
    }
  }

  /** Runs the handler to its end, to the end of its time, or to the loss of its lease. */
  async #handle(handler: Handler<Tx>): Promise<Ending | { readonly cause: unknown }> {
    const { job, lease } = this.#claimed
    const { unordered, timeoutMs, finishes = false } = this.#settings
    // Only an owner stores steps, so the first one finds none.
    const steps = job === undefined || lease.fence === 1n ? [] : await this.#engine.store.jobs.steps(lease.id)
    refuseEncrypted(steps)
    const rejection = storedRejection(steps)
    this.#isCompensating = rejection !== undefined
    // Without an order, a retry would not notice the steps that a finishing job has stored under other names.
    const isShared = finishes || (unordered && finisherOf(job?.kind) !== undefined)
    const own = rejection === undefined ? steps : steps.filter(({ position }) => position < REJECTION_POSITION)
    const run = this.#open(new StepHistory(own, !unordered, isShared))
    this.#compensation = run.compensation
    if (isCancelled(job)) {
      const decided = rejection ?? cancelledEnding(job, this.#settings.encryption?.ring)
      return afterReplay(job, await replayCancelled(this.#rejecting(run, steps), handler, decided, finishes))
    }
    if (rejection !== undefined) return await replayAndReject(this.#rejecting(run, steps), handler, rejection)
    let ending: Ending
    let refused: RefusedEffect | undefined
    try {
      ending = endingOf(await this.#inTime(() => handler(run.op), timeoutMs))
      if (ending.state === 'succeeded') {
        await this.#leftRunning(run)
        if (run.suspended !== undefined) return { cause: run.suspended }
        run.history.end()
        if (run.waits !== undefined) await run.waits.settle(true)
        if (run.waits === undefined) this.#withoutWait = run
        return ending
      }
    } catch (error) {
      if (!(error instanceof EffectRefused) || parksHandler(error, run, this.#settings))
        return await this.#failed(run, error)
      run.uncaught = error
      refused = { effect: error.effect, ...error.refusal }
      ending = new Ending('rejected', refused)
    }
    ending = await reject(this.#rejecting(run, steps), ending, refused !== undefined)
    if (refused && this.#refused) reportRefused(this.#engine.reporter, named(this.#subject), refused)
    return ending
  }

  async #failed(run: OpRun<Tx>, error: unknown): Promise<{ readonly cause: unknown }> {
    // An answer that arrives now saves the next owner from reconciling it.
    await this.#leftRunning(run).catch(() => {})
    if (run.suspended !== undefined) return { cause: run.suspended }
    await run.threw(error)
    if (this.#settings.eventName !== undefined)
      this.#advice = pollingAdvice(error, run.trail.ended.at(-1), run.history.lastStarted)
    return { cause: error }
  }

  #open(history: StepHistory): OpRun<Tx> {
    const { attempt, job, lease, key } = this.#claimed
    const { version, warnAfterMs, retentionMs, eventName } = this.#settings
    const watch: Watch = new Watch(warnAfterMs, () => {
      if (this.#claimed.workerReporter !== undefined && typeof job?.kind === 'string')
        watch.onEnd = this.#engine.reporter.events.tally.hangs('worker', eventName ?? job.kind, warnAfterMs)
      // An effect reports its own provider, and a route its own requests.
      const isReported = run.isInEffect || this.#settings.saveLater === true
      if (!isReported) reportSlow(this.#engine.reporter, this.#subject, history.lastStarted, this.#settings)
    })
    const run: OpRun<Tx> = new OpRun(this.#engine, this.#held, history, watch, {
      scope: JSON.parse(attempt.scope) as string[],
      attempt: attemptNumber(job, lease),
      key,
      version: Math.abs(job?.version ?? version),
      retentionMs,
    })
    run.reopens = refusedCallIn(job?.reason)
    return run
  }

  #rejecting(run: OpRun<Tx>, rows: readonly StepRecord[]): Rejecting<Tx> {
    return {
      run,
      rows,
      isCancelled: isCancelled(this.#claimed.job),
      outcomeBytesMax: this.#engine.outcomeBytesMax,
      open: (history) => this.#open(history),
      inTime: (handle) => this.#inTime(handle, this.#settings.timeoutMs),
      onJudged: (judgement) => {
        const { job, workerReporter } = this.#claimed
        if (job && workerReporter) this.#refused = listingOf(judgement, run, job, this.#settings)
      },
      onStored: () => {
        this.#isCompensating = true
      },
    }
  }

  /** Waits for steps that the handler has started and not waited for: their results belong to the operation. (I11) */
  async #leftRunning(run: OpRun<Tx>): Promise<void> {
    run.end()
    if (!run.isIdle) await this.#inTime(() => run.idle(), this.#settings.timeoutMs)
  }

  /** Rejects after `timeoutMs` even if the handler ignores its signal. */
  #inTime(handle: () => unknown, timeoutMs: number): Promise<unknown> {
    const held = this.#held
    return new Promise((resolve, refuse) => {
      const timer = setTimeout(() => {
        held.stop(
          withReason('timedOut', new OnceError('TOO_BUSY', `The handler ran longer than ${timeoutMs} ms (timeoutMs)`)),
        )
      }, timeoutMs)
      const end = () => {
        clearTimeout(timer)
        held.ignore(fail)
      }
      const fail = (reason: Error) => {
        end()
        refuse(reason)
      }
      held.listen(fail)
      try {
        Promise.resolve(handle()).then((value) => {
          end()
          resolve(value)
        }, fail)
      } catch (error) {
        fail(error as Error)
      }
    })
  }

  async #complete(ending: Ending): Promise<Attempted> {
    const { secrets, outcomeBytesMax, store } = this.#engine
    const { attempt, lease, job } = this.#claimed
    // The steps are committed, so a result that is too large must not fail the operation.
    const { stored, told } = ending instanceof Rejection ? ending.done : encodeDone(ending.value, outcomeBytesMax)
    // After the encoding, which reads a payment that the handler returns.
    if (this.#withoutWait) reportOpenPayment(this.#withoutWait.port, this.#withoutWait.trail.ended)
    const options = { secrets, retentionMs: this.#settings.retentionMs }
    const made = recordWith({ ...attempt, token: lease.token }, ending.state, stored, options)
    // The fingerprint was stored by the first claim, and stays.
    const plain =
      job === undefined
        ? made
        : { ...made, fingerprint: job.fingerprint, ...(this.#refused && { refused: this.#refused }) }
    const record: NewRecord =
      ending.response === undefined
        ? plain
        : { ...plain, response: ending.response.bytes, responseRetentionMs: ending.response.retentionMs }
    const completed = { kind: 'completed', record: told === stored ? record : { ...record, ...told } } as const
    const { saveLater = false } = this.#settings
    const gathered = this.#claimed.onOutcome?.((told.outcome?.length ?? 0) + (ending.response?.bytes.byteLength ?? 0))
    if (gathered !== undefined) await gathered
    const sinceMs = performance.now()
    let unresolved = false
    for (let tries = 1; tries <= WRITES_MAX; tries++) {
      if (saveLater && tries > 1 && (this.#held.isOver || performance.now() - sinceMs > SAVE_WAIT_MS)) break
      this.#held.check()
      const answer = await store.jobs.complete(lease, record).catch(saveLater ? () => 'unavailable' : unavailable)
      if (answer === 'stored') return completed
      // After a lost answer, our own earlier write may have ended the lease.
      if (answer === 'fenced') return unresolved && (await this.#isCompleted()) ? completed : this.#lost()
      unresolved ||= answer === 'unresolved'
      await pause(backoffMs(tries, WRITE_PAUSE))
    }
    const saving = saveLater ? this.#saveLate(record) : undefined
    if (saving !== undefined) return { ...completed, saving }
    throw new OnceError('COMMIT_UNRESOLVED', 'The database did not confirm that it stored the outcome')
  }

  #saveLate(record: NewRecord): Promise<OperationRecord | undefined> | undefined {
    const { lease } = this.#claimed
    const stopping = () => this.#held.isEnding
    const { store, reporter } = this.#engine
    return saveLate(store, { record, lease, leaseMs: this.#settings.leaseMs, stopping, reporter })
  }

  async #isCompleted(): Promise<boolean> {
    const { id, token } = this.#claimed.lease
    const record = await this.#engine.store.operations.lookup(id)
    return record !== undefined && isFinished(record) && record.token === token
  }

  #lost(): Attempted {
    this.#held.lose(NOT_OURS)
    return { kind: 'lost', error: this.#held.lost as OnceError }
  }

  async #giveBack(cause: unknown): Promise<Attempted> {
    if (this.#held.lost !== undefined) return { kind: 'lost', error: this.#held.lost }
    const isRefused = cause instanceof EffectRefused && this.#engine.store.jobs.refused !== undefined
    const plain = isRefused
      ? releaseAfterRefusal(cause, this.#settings)
      : releaseFor(cause, {
          job: this.#claimed.job,
          settings: this.#settings,
          reporter: this.#engine.reporter,
          held: this.#held,
        })
    const reason = this.#isCompensating ? compensatingReason(plain.reason) : plain.reason
    const compensates = this.#compensation !== undefined && this.#compensation.names.length > 0
    const release = this.#recordError({ ...plain, reason, ...(compensates && { compensates }) }, cause)
    try {
      for (let tries = 1; ; tries++) {
        const answer = await this.#engine.store.jobs.release(this.#claimed.lease, release)
        if (answer === 'stored') return this.#released(release, cause)
        // An earlier write whose answer was lost may have released it. Either way the lease is not ours any more.
        if (answer === 'fenced') return tries > 1 ? this.#released(release, cause) : this.#lost()
        if (tries === WRITES_MAX) throw new OnceError('STORE_UNAVAILABLE', `The answer was lost ${tries} times`)
        await pause(backoffMs(tries, WRITE_PAUSE))
      }
    } catch (error) {
      reportNotStored(this.#engine.reporter, this.#claimed.lease.id, 'give its lease back', error)
      if (!isOutage(error)) return this.#released(release, cause)
      // The store is away, which is the likely cause of the handler's error too.
      const isOwnEnd = !release.failed || cause instanceof Suspended || cause instanceof LeftToCaller
      const late = isOwnEnd ? release : afterOutage(release.reason)
      void releaseLate(this.#engine.store.jobs, this.#held, late)
      return this.#released(late, cause)
    }
  }

  /** Passes the handler's error to `onError`, and adds it to the release. */
  #recordError(release: Release, cause: unknown): Release {
    const { errors } = this.#engine.reporter.events
    const detailed = withDetail(release, cause, errors.hasDetails, this.#settings.encryption?.ring ?? this.#engine.ring)
    // A route passes its own errors.
    if (this.#settings.saveLater === true || !isHandlersError(release, cause)) return detailed
    const facts = factsOf(this.#subject, cause)
    if (this.#claimed.workerReporter === undefined) errors.thrown('run-failed', facts)
    else errors.failed('job-failed', facts)
    return detailed
  }

  #released(release: Release, cause: unknown): Attempted {
    const { state, reason } = release
    const { workerReporter } = this.#claimed
    reportWaiting(workerReporter ?? this.#engine.reporter, this.#subject, release, cause, this.#advice)
    if (workerReporter !== undefined) reportFailed(workerReporter, this.#subject, release, cause, this.#advice)
    const lease = cause instanceof Suspended || cause instanceof Stopping || cause instanceof Waiting
    const waiting = cause instanceof Waiting ? cause : undefined
    return { kind: 'released', state, reason, waiting, error: lease ? this.#callerError(cause, state) : cause }
  }

  /** The error for the caller of an operation that was given back. */
  #callerError(cause: Error, state: JobRecord['state']): unknown {
    if (state === 'unknown') return new OnceError('OUTCOME_UNKNOWN', cause.message, { cause })
    if (cause instanceof Waiting) {
      const retryAfterMs = Math.min(cause.dueInMs, WAIT_RETRY_MS)
      return new OnceError('OPERATION_IN_PROGRESS', `The job ${cause.message}`, { cause, retryAfterMs })
    }
    if (cause instanceof Stopping) return new OnceError('LEASE_LOST', cause.message, { cause })
    return cause.cause ?? providerPending(cause.message, cause)
  }
}

/** Counts failures and crashes. A worker reads its job after the claim, and a caller before it. */
function attemptNumber(job: JobRecord | undefined, { fence }: Lease): number {
  if (job === undefined) return 1
  return 1 + job.failures + excusedOf(job).attempts + Math.max(0, job.fence === fence ? job.claims - 1 : job.claims)
}

function unavailable(error: unknown): 'unavailable' {
  if (isOnceError(error) && error.retryable) return 'unavailable'
  throw error
}
