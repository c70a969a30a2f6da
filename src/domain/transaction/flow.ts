/**
 * The guarded transaction: open, ask, run the work within its time, write the record, commit, report the end.
 *
 * Operations, routes without a key, messages and job steps all run through this file. Each brings a `Guard`, and decides
 * from the `End` whether to try again. The flow itself tries once.
 *
 * The five numbered steps call each other instead of awaiting each other, because on Node.js 20 AsyncLocalStorage runs a
 * hook for every promise. The rare paths below them are ordinary async functions.
 *
 * @module
 */

import type { WorkFailure } from '../../contracts/store/operation.ts'
import type { OutboxRow } from '../../contracts/store/outbox.ts'
import type { StoreTraits } from '../../contracts/store/traits.ts'
import {
  type AnyVerdict,
  type CommitEnd,
  endByVerdict,
  type GuardedTransaction,
} from '../../contracts/store/transaction.ts'
import { wordsOf } from '../../shared/cause.ts'
import { withReason } from '../../shared/error-reason.ts'
import { OnceError } from '../../shared/errors.ts'
import { OutboxBuffer } from '../outbox/buffer.ts'
import type { OutboxLimits } from '../outbox/options.ts'
import { conflictFactsOf, withConflictFacts } from './contention.ts'
import { type LiveWorkContext, TransactionContext } from './context.ts'
import type { Origin } from './joined.ts'
import { storedLinks } from './links.ts'
import { startWork, type WorkInTransaction } from './running.ts'

// ARCHITECTURE.md has the table of ends, with each kind's reaction.
/** How a transaction ended. */
export type End<Verdict, Record> =
  | { readonly kind: 'committed'; readonly record: Record; readonly outputs: number }
  /** The answer to COMMIT was lost, so it may have taken place. After each end below, we have committed nothing. */
  | { readonly kind: 'unresolved'; readonly record: Record }
  /** The verdict was against the work. */
  | { readonly kind: 'refused'; readonly verdict: Verdict }
  /** Another transaction wrote the record first. */
  | { readonly kind: 'exists' }
  /** The lease was lost. */
  | { readonly kind: 'fenced' }
  /** The guard chose to roll back a work that had returned. */
  | { readonly kind: 'discarded' }
  /** Deadlock or serialization failure. `error` is undefined if it happened at the commit. */
  | { readonly kind: 'conflict'; readonly error: unknown }
  | { readonly kind: 'connectionLost' | 'timedOut' | 'stopped' | 'endedByWork'; readonly error: Error }
  /** The work threw, or its result cannot be recorded. */
  | { readonly kind: 'failed'; readonly error: unknown }
  | { readonly kind: 'storeFailed'; readonly error: unknown; readonly during: 'open' | 'ask' | 'commit' }

/** The part that differs by kind. `T` is the store's transaction. */
export interface Guard<
  Tx,
  Verdict,
  Record,
  Result = End<Verdict, Record>,
  T = GuardedTransaction<Tx, Verdict, Record>,
> {
  /** The operation that the work must not claim again. With it, the record is an object and gets `links`. */
  readonly id?: string
  readonly stop?: StopSource
  /** Opens the store's transaction, with the question in it. */
  open(): Promise<T>
  /** Calls the user's code. `verdict` is undefined if the question travels with the first statement. */
  work(context: LiveWorkContext<Tx>, verdict: Verdict | undefined, transaction: T): unknown
  /** The record for the work's result, or DISCARD to roll back. */
  record(value: unknown): Record | typeof DISCARD
  /** Whether a rollback is final, so that the work does not run again. Default: if the end is `discarded`. */
  isRefusal?(end: End<Verdict, Record>): boolean
  /** Turns the end into the result of `runGuarded`. Called once, and must not throw. */
  report(end: End<Verdict, Record>): Result | Promise<Result>
}

export const DISCARD: unique symbol = Symbol('discard')

export interface FlowOptions {
  /** Ask before any of the user's code runs. Costs one round trip. */
  readonly eager: boolean
  readonly timeoutMs: number
  /**
   * - `callback`: its caller gets its errors, so an error of its own stands, unless one of its statements met a lost connection.
   * - `route`: its failure becomes a response, which may only be sent if the verdict allows the work.
   * - `consumer`: its failures are counted against the message.
   */
  readonly workKind: 'callback' | 'route' | 'consumer'
}

/** The parts of the engine or the consumer that the flow needs. */
export interface FlowHost {
  readonly store: { failureOf(error: unknown): WorkFailure }
  readonly outbox: OutboxLimits
  readonly traits?: StoreTraits | undefined
  /** Without it, no call joins the work. */
  readonly origin?: Origin | undefined
  /** Called after a commit that added messages. */
  readonly afterCommit?: ((rows: readonly OutboxRow[]) => void) | undefined
}

/** A consumer that stops, or a lease that ends. Cheaper than an AbortSignal. */
export interface StopSource {
  /** Calls the listener at once if the source has already stopped. */
  listen(listener: (reason: Error) => void): void
  ignore(listener: (reason: Error) => void): void
}

/** Runs one transaction. The connection has been released when `guard.report` is called. */
export function runGuarded<Tx, V extends AnyVerdict, R, Result, T extends GuardedTransaction<Tx, V, R>>(
  host: FlowHost,
  guard: Guard<Tx, V, R, Result, T>,
  options: FlowOptions,
): Promise<Result> {
  return new Promise((resolve) => {
    const report = (end: End<V, R>) => resolve(guard.report(end))
    // 1. Open.
    guard.open().then(
      (transaction) => new Flow(host, guard, options, transaction, report).ask(),
      (error: unknown) => report({ kind: 'storeFailed', error, during: 'open' }),
    )
  })
}

class Flow<Tx, V extends AnyVerdict, R, T extends GuardedTransaction<Tx, V, R>> {
  readonly #host: FlowHost
  readonly #guard: Guard<Tx, V, R, unknown, T>
  readonly #options: FlowOptions
  readonly #transaction: T
  readonly #report: (end: End<V, R>) => void
  readonly #outbox: OutboxBuffer
  readonly #context: TransactionContext<Tx>
  #phase: 'open' | 'cutOff' | 'committing' | 'ended' = 'open'
  #timer: NodeJS.Timeout | undefined
  #running: WorkInTransaction | undefined

  constructor(
    host: FlowHost,
    guard: Guard<Tx, V, R, unknown, T>,
    options: FlowOptions,
    transaction: T,
    report: (end: End<V, R>) => void,
  ) {
    this.#host = host
    this.#guard = guard
    this.#options = options
    this.#transaction = transaction
    this.#report = report
    this.#outbox = new OutboxBuffer(host.outbox, guard.id)
    this.#context = new TransactionContext(transaction, this.#outbox.outbox, guard.id)
  }

  /** 2. Ask now, or let the question travel with the work's first statement. */
  ask(): void {
    this.#guard.stop?.listen(this.#stop)
    if (this.#phase !== 'open') return
    if (!this.#options.eager && this.#host.traits?.asksFirst !== true) return this.#work(undefined)
    this.#transaction.ask().then(
      (verdict) => {
        const refusal = refusalBy(verdict)
        return refusal === undefined ? this.#work(verdict) : this.#rollBack(refusal)
      },
      (error: unknown) => this.#rollBack(this.#storeFailure(error, 'ask')),
    )
  }

  /** 3. Run the work within its time. A work that was cut off may end later, which changes nothing. */
  #work(verdict: V | undefined): void {
    if (this.#phase !== 'open') return
    const deadlineMs = performance.now() + this.#options.timeoutMs
    this.#timer = setTimeout(() => this.#timeOut(undefined), this.#options.timeoutMs)
    this.#running = startWork(
      () => this.#guard.work(this.#context, verdict, this.#transaction),
      (value) => this.#commit(value),
      // On a busy machine the server's limit can come before our timer.
      (error) => (performance.now() >= deadlineMs ? this.#timeOut(error) : this.#fail(error)),
      this.#context,
      this.#guard.id,
      this.#host.origin,
    )
  }

  /** 4. Write the record and the messages, and commit. */
  #commit(value: unknown): void {
    if (this.#phase !== 'open') return
    // The work caught a conflict. Its result may be a reaction to that, and must not become final.
    if (this.#transaction.conflict !== undefined) return this.#fail(this.#transaction.conflict)
    try {
      const record = this.#guard.record(value)
      if (record === DISCARD) return this.#rollBack(this.#whyDiscarded())
      const joined = this.#running?.joined
      if (joined === undefined || joined.postponed.length === 0) return this.#write(record)
      joined
        .catchUp()
        .then(() => this.#write(record))
        .catch((error: unknown) => this.#fail(error))
    } catch (error) {
      this.#fail(error)
    }
  }

  #write(record: R): void {
    clearTimeout(this.#timer)
    if (this.#phase !== 'open') return
    const rows = this.#outbox.end()
    const links = storedLinks(this.#running, rows)
    const committing = this.#transaction.commit(links === undefined ? record : { ...record, links }, rows)
    this.#phase = 'committing'
    committing.then(
      (kind) => this.#afterCommit(kind, record, rows),
      (error: unknown) => this.#rollBack(this.#whyNotCommitted(error)),
    )
  }

  #afterCommit(kind: CommitEnd, record: R, rows: readonly OutboxRow[]): void {
    switch (kind) {
      case 'committed':
        if (rows.length > 0) this.#wakeRelay(rows)
        return this.#end({ kind, record, outputs: rows.length })
      case 'unresolved':
        return this.#end({ kind, record })
      case 'refused':
        return this.#rollBack(this.#transaction.ask().then((verdict) => ({ kind, verdict })))
      case 'conflict':
        // The store may know of a conflict in a call that the work had not awaited.
        return this.#end(
          (conflictFactsOf(this.#transaction.conflict) && this.#conflict(undefined)) ?? { kind, error: undefined },
        )
      case 'endedByWork':
        return this.#end(endedByWork(this.#transaction.endedByWorkHint))
      case 'exists':
      case 'fenced':
        return this.#end({ kind })
    }
  }

  #wakeRelay(rows: readonly OutboxRow[]): void {
    try {
      this.#host.afterCommit?.(rows)
    } catch {
      // The commit stands, and the relay finds the rows at its next poll.
    }
  }

  /** 5. Report. The first end counts. */
  #end(end: End<V, R>): void {
    if (this.#phase === 'ended') return
    this.#phase = 'ended'
    clearTimeout(this.#timer)
    this.#guard.stop?.ignore(this.#stop)
    this.#outbox.end()
    if (this.#running !== undefined) this.#endJoined(this.#running, end)
    this.#report(end)
  }

  #endJoined(work: WorkInTransaction, end: End<V, R>): void {
    if (end.kind === 'committed' || end.kind === 'unresolved') return work.joined?.committed()
    work.isUndone = true
    work.isRefusal ||= this.#guard.isRefusal?.(end) ?? end.kind === 'discarded'
    if (work.isRefusal && work.origin !== undefined) work.joined?.dropped(work.origin.reporter)
  }

  #fail(error: unknown): void {
    if (this.#phase === 'open') this.#rollBack(this.#whyFailed(error))
  }

  #timeOut(cause: unknown): void {
    const { workKind, timeoutMs } = this.#options
    const limit = `${timeoutMs} ms (${workKind === 'consumer' ? 'handlerTimeoutMs' : 'timeoutMs'})`
    const error =
      this.#running?.isLeftOpen?.() === true
        ? leftOpen(limit)
        : new OnceError('TOO_BUSY', `The work ran longer than ${limit} and was rolled back`, { cause })
    withReason('timedOut', error)
    if (!this.#cutOff(error)) return
    // A duplicate that hangs is still a duplicate. A question that the cut left unanswered explains nothing.
    this.#rollBack(
      this.#refusal().then((end) =>
        end?.kind === 'refused' || end?.kind === 'fenced' ? end : { kind: 'timedOut', error },
      ),
    )
  }

  readonly #stop = (error: Error): void => {
    if (this.#cutOff(error)) this.#rollBack({ kind: 'stopped', error })
  }

  /** Not while COMMIT is under way: the store limits that wait, and a cut would hide the answer. */
  #cutOff(reason: Error): boolean {
    if (this.#phase !== 'open') return false
    this.#phase = 'cutOff'
    this.#context.abort(reason)
    this.#transaction.abort(reason)
    return true
  }

  /** Waits for the reason, rolls back, and reports. Reading a thrown value can itself throw (a getter, a proxy). */
  #rollBack(reason: End<V, R> | Promise<End<V, R>>): void {
    clearTimeout(this.#timer)
    void Promise.resolve(reason)
      .catch((): End<V, R> => ({ kind: 'failed', error: new Error('the handler threw an object that cannot be read') }))
      .then((end) => {
        const report = () => this.#end(end)
        return this.#transaction.rollback().then(report, report)
      })
  }

  /** The verdict comes first: after a refusal the work's statements only report an aborted transaction. */
  async #whyFailed(error: unknown): Promise<End<V, R>> {
    const { workKind } = this.#options
    const end =
      (await this.#refusal(workKind === 'route')) ?? this.#conflict(error) ?? this.#outage() ?? this.#staleRead()
    if (end !== undefined) return end
    const isOwn = this.#transaction.hasMetLoss !== true && this.#host.store.failureOf(error) === 'other'
    if (workKind === 'callback' && isOwn) return { kind: 'failed', error }
    // Only the rollback shows whether the lost connection was ours, and not one to a cache or an API.
    return (await this.#connectionLoss(error)) ?? { kind: 'failed', error }
  }

  /** A rejection or an error response stands only if it is not the work's reaction to a broken transaction. */
  async #whyDiscarded(): Promise<End<V, R>> {
    const refusal = (await this.#refusal()) ?? this.#outage() ?? this.#staleRead()
    if (refusal !== undefined) return refusal
    try {
      if (!(await this.#transaction.untouched())) return endedByWork()
    } catch (error) {
      return this.#storeFailure(error, 'ask')
    }
    return (await this.#connectionLoss(undefined)) ?? { kind: 'discarded' }
  }

  async #whyNotCommitted(error: unknown): Promise<End<V, R>> {
    return (await this.#refusal()) ?? this.#outage() ?? this.#storeFailure(error, 'commit')
  }

  /** The end that the question forces, if any. An unsent question is sent only with `mustAsk`. */
  async #refusal(mustAsk = false): Promise<End<V, R> | undefined> {
    if (!mustAsk && !this.#transaction.isAsked) return undefined
    try {
      return refusalBy(await this.#transaction.ask())
    } catch (error) {
      return this.#storeFailure(error, 'ask')
    }
  }

  #storeFailure(error: unknown, during: 'ask' | 'commit'): End<V, R> {
    return this.#conflict(error) ?? { kind: 'storeFailed', error, during }
  }

  #conflict(thrown: unknown): End<V, R> | undefined {
    const error = this.#host.store.failureOf(thrown) === 'retry' ? thrown : this.#transaction.conflict
    if (error === undefined) return undefined
    const facts = conflictFactsOf(this.#transaction.conflict)
    if (facts?.overload !== undefined) return { kind: 'timedOut', error: facts.overload }
    return { kind: 'conflict', error: withConflictFacts(error, facts) }
  }

  /** A framework turns the error of a route into a response, which would hide the cause. Other callers get the error. */
  #outage(): End<V, R> | undefined {
    const error = this.#options.workKind === 'route' ? this.#transaction.outage : undefined
    return error === undefined ? undefined : { kind: 'storeFailed', error, during: 'commit' }
  }

  #staleRead(): End<V, R> | undefined {
    const error = this.#transaction.staleRead
    return error === undefined ? undefined : { kind: 'storeFailed', error, during: 'commit' }
  }

  async #connectionLoss(cause: unknown): Promise<End<V, R> | undefined> {
    return (await this.#transaction.rollback()) === 'lost'
      ? { kind: 'connectionLost', error: connectionLost(cause) }
      : undefined
  }
}

/** The server's own time limit, for a process that cannot roll back any more. It comes a little after ours. */
export function serverLimitMs(timeoutMs: number): number {
  return timeoutMs + SERVER_LATER_MS
}

const SERVER_LATER_MS = 500

export function connectionLost(cause: unknown): OnceError {
  const message = 'The connection to the database was lost before the commit'
  // `wordsOf` would take the status of our own error for the answer of an HTTP server.
  const words = cause instanceof OnceError ? cause.message.split(` ${cause.hint}`)[0] : wordsOf(cause)
  return new OnceError('STORE_UNAVAILABLE', words === undefined ? message : `${message}: ${words}`, { cause })
}

function leftOpen(limit: string): OnceError {
  const message = `The work had ended, but its transaction or cursor on the guarded pool was still open after ${limit}`
  const cause = withReason('leftOpen', new Error('a transaction or cursor was left open'))
  return new OnceError('TOO_BUSY', message, { cause, hint: 'End it before the work returns.' })
}

function endedByWork(hint?: string): End<never, never> {
  const error = new OnceError('NOT_A_TRANSACTION', 'The work ended its transaction itself, with COMMIT or ROLLBACK', {
    hint,
  })
  return { kind: 'endedByWork', error }
}

function refusalBy<V extends AnyVerdict>(verdict: V): End<V, never> | undefined {
  const kind = endByVerdict(verdict)
  if (kind === undefined) return undefined
  return kind === 'fenced' ? { kind } : { kind, verdict }
}
