/**
 * Retry loop: decides when an operation is tried, waits, is replayed or gives up.
 *
 * Each try is one guarded transaction: ./attempt.ts has its question and its record, and ../transaction/run-transaction.ts runs it.
 *
 * @module
 */

import type { Attempt, OperationRecord } from '../../contracts/store/operation/operation-store.ts'
import type { OperationVerdict } from '../../contracts/store/transaction/guarded-transaction.ts'
import { notKnown } from '../../fingerprint/difference.ts'
import { sameBytes } from '../../shared/bytes-equal.ts'
import { randomUUID } from '../../shared/crypto.ts'
import { withReason } from '../../shared/error-subtype.ts'
import { isOnceError, OnceError } from '../../shared/errors.ts'
import { processWide } from '../../shared/process-wide.ts'
import { backoffMs, bounded, pause } from '../../shared/waiting.ts'
import type { ExpirySettings } from '../retention/late-repeat-options.ts'
import { AFTER_CONFLICT, Contention } from '../transaction/contention.ts'
import type { LiveWorkContext } from '../transaction/context.ts'
import { refuseNesting } from '../transaction/current-work.ts'
import { connectionLost } from '../transaction/ends.ts'
import type { Turn } from '../transaction/turn.ts'
import { type AttemptEnd, type AttemptOptions, runAttempt } from './attempt.ts'
import { type Call, EVENT_NAME, fromWork } from './call-event.ts'
import type { Engine } from './engine.ts'
import { unlessExpired } from './expired/detect-expiry.ts'
import { firstAttempt } from './identify-and-fingerprint.ts'
import { isFinished } from './is-finished.ts'
import { requirePart } from './missing-store-parts.ts'
import { type Operation, type Outcome, refuseOther, reused, unfinished } from './operation.ts'
import { TRANSACTION_OPTIONS, type TransactionOptions } from './options.ts'
import { type Found, outcomeOfCall, reportingWork } from './outcome-of-call.ts'
import { digestsOf, type NameSource, turnOf } from './serialize-by.ts'
import { screenKey } from './weak-key.ts'

/** How long a lost COMMIT is looked for before COMMIT_UNRESOLVED, milliseconds. */
const VERIFY_MS = 10_000
/** How long a transaction that never reached COMMIT is waited for before STORE_UNAVAILABLE, milliseconds. */
const SETTLE_MS = 2_000
const POLL = { minMs: 50, maxMs: 500 }
const RETRY = { minMs: 5, maxMs: 250 }
/** In a rush, SERIALIZABLE can roll back several tries in a row, also for unrelated rows. Ten tries outlast about half a second. */
const CONFLICTS_MAX = 10
/** Tries that end because the store changed its mind (record gone, owner gone) before we call it busy. */
const TURNS_MAX = 10
/** Further looks for a record that the store has reported, but that its reads do not show yet. */
const STALE_LOOKS_MAX = 4

const atWork = /* @__PURE__ */ processWide('atWork', () => new WeakSet<object>())

/** Whether an error ended a transaction that had a connection and lost it, not one that got none. */
export function wasAtWork(error: object): boolean {
  return atWork.has(error)
}

/** Options that were checked. */
export interface TransactionSettings extends AttemptOptions, ExpirySettings {
  readonly horizonMs?: number | undefined
  readonly whenInProgress: 'reject' | 'wait'
  readonly waitMs: number
  readonly attemptsMax: number
  /** Replaces `attemptsMax` after a conflict. */
  readonly conflictsMax?: number | undefined
  readonly signal: AbortSignal | undefined
  readonly names?: NameSource | undefined
}

/** Implements `once.transaction`; its promises are documented there. */
export async function runTransaction<Tx, T, R>(
  engine: Engine<Tx>,
  operation: Operation,
  work: (context: LiveWorkContext<Tx>) => unknown,
  options?: TransactionOptions,
  isOurKey = false,
  call?: Call,
): Promise<Outcome<T, R>> {
  const first = firstAttempt(engine, operation)
  call?.about(first, operation.key)
  if (typeof work !== 'function') throw new TypeError('once.transaction takes a work function')
  defaults ??= readOptions({})
  const given = engine.horizons.grown(options)
  const settings = given === undefined ? defaults : readOptions(given)
  refuseNesting('once.transaction')
  if (settings.names !== undefined) requirePart(engine.parts, 'once.transaction: serializeBy', 'jobs')
  engine.horizons.stateCall('once.transaction', settings)
  const screening = isOurKey ? undefined : screenKey(engine, first, operation.key)
  if (screening !== undefined) await screening
  const finding = settle(engine, first, work, settings)
  // Runners, webhooks and streams know which of their errors are failures.
  const isOfPart = isOurKey || (options !== undefined && EVENT_NAME in options)
  return await outcomeOfCall(engine, first, isOfPart ? finding : reportingWork(engine, first, finding), isOurKey)
}

/** Runs the work unless there is a record, and gives the record. `first` is the first attempt of this call. */
export function settle<Tx, W>(
  engine: Engine<Tx>,
  first: Attempt,
  work: (context: LiveWorkContext<Tx>) => W,
  settings: TransactionSettings,
): Promise<Found> {
  return unlessExpired(engine, first, settings, () => new Transaction(engine, first, work, settings).run())
}

class Transaction<Tx, W> {
  readonly #engine: Engine<Tx>
  readonly #first: Attempt
  readonly #work: (context: LiveWorkContext<Tx>) => W
  readonly #settings: TransactionSettings
  /** Tokens of this call's attempts: a record with one of them is this call's own work. */
  readonly #tokens: string[] = []
  /** A COMMIT of this call may have taken place, and nothing has decided it yet. */
  #unresolvedCommit = false
  #tries = 0
  #otherPayloads = 0
  #waitUntil = 0
  #polls = 0
  #contention: Contention | undefined
  /** A try of this call has lost the connection that it had. */
  #wasAtWork = false
  #hasWorkStarted = false
  /** The last look-up met a leased operation in progress. */
  #leased = false
  #turn: Turn | undefined

  constructor(
    engine: Engine<Tx>,
    first: Attempt,
    work: (context: LiveWorkContext<Tx>) => W,
    settings: TransactionSettings,
  ) {
    this.#engine = engine
    this.#first = first
    this.#work = (context) => {
      this.#hasWorkStarted = true
      return work(context)
    }
    this.#settings = settings
  }

  run(): Promise<Found> {
    return this.#settings.whenInProgress === 'reject'
      ? this.#tryUntilDecided(this.#engine.inFlight.enter(this.#first))
      : this.#inTurn()
  }

  /** Waits for another attempt of this process, where there is one. */
  async #inTurn(): Promise<Found> {
    const { inFlight } = this.#engine
    this.#waitUntil = performance.now() + this.#settings.waitMs
    for (;;) {
      const leave = inFlight.enter(this.#first)
      const running = leave === undefined ? inFlight.get(this.#first.id) : undefined
      // Another payload is not waited for: the store reports at once that the key is taken (SC10).
      if (running === undefined || !sameBytes(running.payload, this.#first.fingerprint.value)) {
        return await this.#tryUntilDecided(leave)
      }
      const record = await this.#waitInProcess(running.ended)
      if (record !== undefined) return { record, replayed: true }
    }
  }

  /** Runs the tries, and passes the record to the callers that wait in this process. */
  async #tryUntilDecided(leave: ((record: OperationRecord | undefined) => void) | undefined): Promise<Found> {
    let found: Found | undefined
    try {
      if (this.#settings.names !== undefined) found = await this.#joinLines(this.#settings.names, leave === undefined)
      if (found !== undefined) return found
      for (let turn = 0; turn - this.#polls - (this.#contention?.waits ?? 0) < TURNS_MAX; turn++) {
        const attempt = this.#tokens.length === 0 ? this.#first : { ...this.#first, token: randomUUID() }
        this.#tokens.push(attempt.token)
        const settings = turn === 0 ? this.#settings : this.#nextTurn()
        const end = await runAttempt(this.#engine, attempt, this.#work, settings, this.#turn)
        found = end.kind === 'committed' ? { record: end.record, replayed: false } : await this.#decide(attempt, end)
        if (found !== undefined) return found
      }
      throw inProgress()
    } catch (error) {
      // If an earlier try may have committed, a later error must not look like a certain failure.
      const reported = this.#unresolvedCommit ? unresolved(error) : error
      if (this.#wasAtWork && isOnceError(reported)) atWork.add(reported)
      throw reported
    } finally {
      this.#turn?.leave()
      leave?.(found?.record)
    }
  }

  /** A repeat gets its answer first, so it does not wait behind the other works of its names. */
  async #joinLines(names: NameSource, isDuplicate: boolean): Promise<Found | undefined> {
    const found = await this.#lookup()
    if (found !== undefined) return found
    const running = isDuplicate ? this.#engine.inFlight.get(this.#first.id) : undefined
    if (running !== undefined) {
      if (sameBytes(running.payload, this.#first.fingerprint.value)) throw inProgress()
      throw reused(notKnown('the first call is still running'))
    }
    this.#turn = await turnOf(this.#engine.flow, names, this.#settings)
    return undefined
  }

  /** After a conflict the gate clears an expired row; after a wait no user code runs before the verdict. */
  #nextTurn(): TransactionSettings {
    return {
      ...this.#settings,
      gated: true,
      eager: this.#settings.eager || this.#settings.workKind === 'route' || this.#polls > 0,
    }
  }

  /** The operation's column of the table of ends. Undefined means: try again. */
  async #decide(attempt: Attempt, end: Exclude<AttemptEnd, { kind: 'committed' }>): Promise<Found | undefined> {
    switch (end.kind) {
      case 'refused':
        return await this.#refused(end.verdict)
      case 'exists':
        return await this.#refused('recorded')
      case 'conflict':
        return await this.#afterConflict(end.error)
      case 'connectionLost':
        return await this.#afterLoss(attempt, end.error)
      case 'unresolved':
        return await this.#unresolved(attempt, end.record)
      case 'storeFailed':
        if (end.during === 'open') throw end.error
        if (this.#engine.store.operations.failureOf(end.error) !== 'connectionLost')
          return await this.#failed(end.error)
        return await this.#afterLoss(attempt, connectionLost(end.error))
      case 'failed':
      case 'timedOut':
      case 'endedByWork':
        return await this.#failed(fromWork(end.error))
      case 'discarded':
      case 'fenced':
      case 'stopped':
        throw new Error(`an operation cannot end as ${end.kind}`)
    }
  }

  async #refused(verdict: OperationVerdict): Promise<Found | undefined> {
    const found = await this.#lookup()
    if (found !== undefined) return found
    if (verdict === 'otherPayload') return await this.#otherPayload()
    if (verdict === 'busy' || this.#leased) return await this.#waitForOther()
    return this.#engine.traits.exclusive === false ? await this.#afterStaleLook() : undefined
  }

  /** No lock would stop another try here, so it would only run the work again and lose again. */
  async #afterStaleLook(): Promise<Found | undefined> {
    for (let looks = 1; looks <= STALE_LOOKS_MAX; looks++) {
      await pause(backoffMs(looks, POLL), this.#settings.signal)
      const found = await this.#lookup()
      if (found !== undefined) return found
    }
    return await this.#waitForOther()
  }

  /** If another attempt has stored an outcome meanwhile, the caller gets that instead of the error. */
  async #failed(error: unknown): Promise<Found> {
    return (await this.#lookup().catch(() => undefined)) ?? raise(error)
  }

  async #lookup(): Promise<Found | undefined> {
    const record = await this.#engine.store.operations.lookup(this.#first.id, this.#first.partition)
    this.#leased = false
    if (record === undefined) return undefined
    if (isFinished(record)) return { record, replayed: !this.#tokens.includes(record.token) }
    refuseOther(record, this.#first.fingerprint, this.#engine.secrets)
    if (record.state !== 'processing') throw unfinished(record)
    this.#leased = true
    return undefined
  }

  async #waitInProcess(running: Promise<OperationRecord | undefined>): Promise<OperationRecord | undefined> {
    const left = this.#waitUntil - performance.now()
    if (left <= 0 || this.#settings.signal?.aborted === true) throw inProgress()
    const done = this.#engine.inFlight.wait()
    try {
      const ended = await bounded(abortable(running, this.#settings.signal), left)
      if (ended.kind === 'timeout') throw inProgress()
      return ended.value
    } finally {
      done()
    }
  }

  /** Another process works on it: throw OPERATION_IN_PROGRESS, or look again a little later. */
  async #waitForOther(): Promise<Found | undefined> {
    if (this.#settings.whenInProgress === 'reject') throw inProgress()
    this.#polls += 1
    const left = this.#waitUntil - performance.now()
    if (left <= 0 || this.#settings.signal?.aborted === true) throw inProgress()
    await pause(Math.min(left, backoffMs(this.#polls, POLL)), this.#settings.signal)
    return await this.#lookup()
  }

  /**
   * Only the key's lock failed, so another payload may hold it. The holder takes its two locks one after the other, so
   * one failure may be an accident; a second one is not.
   */
  async #otherPayload(): Promise<undefined> {
    this.#otherPayloads += 1
    if (this.#otherPayloads > 1) throw reused(notKnown('the first call is still running'))
    await pause(backoffMs(1, RETRY))
    return undefined
  }

  async #afterConflict(error: unknown): Promise<undefined> {
    const { attemptsMax, conflictsMax = attemptsMax, timeoutMs, signal } = this.#settings
    this.#contention ??= new Contention(this.#engine, timeoutMs)
    // With one attempt the work must never run again, as the middleware of a route.
    if (attemptsMax > 1 && (await this.#contention.waitOut(error, signal))) return undefined
    this.#tries += 1
    // A call that has waited out conflicts has used up its time limit already.
    if (this.#tries >= (this.#contention.waits > 0 ? attemptsMax : conflictsMax) && !this.#isSpared) {
      const message = `The transaction was rolled back by conflicts or lost connections ${this.#tries} times`
      raise(error ?? withReason('conflict', new OnceError('STORE_UNAVAILABLE', message, AFTER_CONFLICT)))
    }
    await pause(backoffMs(this.#tries, RETRY))
    return undefined
  }

  async #afterLoss(attempt: Attempt, error: Error): Promise<Found | undefined> {
    this.#tries += 1
    this.#wasAtWork = true
    if (this.#tries >= this.#settings.attemptsMax && !this.#isSpared) throw error
    if (!this.#canVerify()) {
      await pause(backoffMs(this.#tries, RETRY))
      return undefined
    }
    // Our own old transaction may still hold the locks, so wait until it is over.
    const verdict = await this.#engine.store.operations.verifyCommit(attempt, SETTLE_MS)
    if (verdict === 'unresolved') throw error
    return verdict === 'notCommitted' ? undefined : await this.#lookup()
  }

  /**
   * A work that may run only once gets a second try if it has not started. Idle connections die while an instance is frozen, and a
   * pooler may have lost the prepared gate.
   */
  get #isSpared(): boolean {
    return this.#tries === 1 && !this.#hasWorkStarted
  }

  #canVerify(): boolean {
    return this.#settings.gated && this.#engine.traits.provesNoCommit !== false
  }

  /** The answer to COMMIT was lost. */
  async #unresolved(attempt: Attempt, record: OperationRecord): Promise<Found | undefined> {
    this.#tries += 1
    this.#wasAtWork = true
    if (!this.#canVerify()) return await this.#unresolvedUngated()
    switch (await this.#engine.store.operations.verifyCommit(attempt, VERIFY_MS)) {
      case 'committed':
        return { record, replayed: false }
      case 'other':
        return await this.#lookup()
      case 'notCommitted':
        if (this.#tries >= this.#settings.attemptsMax) throw connectionLost(undefined)
        return undefined
      case 'unresolved':
        throw unresolved()
    }
  }

  /**
   * Without the gate no lock shows when the old transaction is over, and none is needed: a fresh try either meets
   * its record at the constraint or makes the late COMMIT fail there.
   */
  async #unresolvedUngated(): Promise<Found | undefined> {
    this.#unresolvedCommit = true
    const found = await this.#lookup().catch(() => undefined)
    if (found !== undefined) return found
    if (this.#tries >= this.#settings.attemptsMax) throw unresolved()
    await pause(backoffMs(this.#tries, RETRY))
    return undefined
  }
}

function readOptions(options: TransactionOptions): TransactionSettings {
  const read = TRANSACTION_OPTIONS.readers('once.transaction', options)
  const digests = options.serializeBy === undefined ? undefined : digestsOf(options.serializeBy)
  return {
    names: digests && (() => digests),
    whenInProgress: read.whenInProgress(options.whenInProgress),
    waitMs: read.waitMs(options.waitMs),
    isolation: read.isolation(options.isolation),
    timeoutMs: read.timeoutMs(options.timeoutMs),
    attemptsMax: read.attemptsMax(options.attemptsMax),
    conflictsMax: options.attemptsMax ?? CONFLICTS_MAX,
    retentionMs: read.retentionMs(options.retentionMs),
    signal: read.signal(options.signal),
    whenExpired: read.whenExpired(options.whenExpired),
    horizonMs: read.horizonMs(options.horizonMs),
    gated: !read.optimistic(options.optimistic),
    eager: options.optimistic !== true,
    workKind: 'callback',
  }
}

/** Read by the first transaction, and not by an import. */
let defaults: TransactionSettings | undefined

function abortable<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return promise
  return new Promise((resolve, reject) => {
    const abort = () => reject(inProgress())
    signal.addEventListener('abort', abort, { once: true })
    promise.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort))
  })
}

function inProgress(): OnceError {
  return new OnceError('OPERATION_IN_PROGRESS', 'Another process is working on this operation')
}

function unresolved(cause?: unknown): OnceError {
  if (cause instanceof OnceError && cause.code === 'COMMIT_UNRESOLVED') return cause
  return new OnceError('COMMIT_UNRESOLVED', 'The database did not confirm the commit in time', { cause })
}

function raise(error: unknown): never {
  throw error
}
