/**
 * The guarded transaction: open, ask, run the work within its time, write the record, commit, report the end.
 *
 * Operations, routes without a key, messages and job steps all run through this file. Each brings a `TransactionHooks`, and decides
 * from the `End` whether to try again. The flow itself tries once.
 *
 * The five numbered steps call each other instead of awaiting each other, because every operation takes this path, and each
 * promise costs it time. The rare paths (./ends.ts) are ordinary async functions.
 *
 * @module
 */

import type { OutboxRow } from '../../contracts/store/outbox/outbox-store.ts'
import type { StoreTraits } from '../../contracts/store/traits.ts'
import type {
  AnyVerdict,
  CommitEnd,
  GuardedTransaction,
} from '../../contracts/store/transaction/guarded-transaction.ts'
import { configureBluebirdIfDue } from '../../patches/bluebird.ts'
import { withReason } from '../../shared/error-subtype.ts'
import { OnceError } from '../../shared/errors.ts'
import { isThrownSuccess, redirectAfterRollback } from '../../shared/thrown-success.ts'
import { OutboxBuffer } from '../outbox/buffer.ts'
import type { EventIds } from '../outbox/message.ts'
import type { OutboxLimits } from '../outbox/options.ts'
import { conflictFactsOf } from './contention.ts'
import { type LiveWorkContext, TransactionContext } from './context.ts'
import { noteTransactionEnd, startWork, type WorkInTransaction } from './current-work.ts'
import { type End, endedByWork, type FailureJudge, leftOpen, Reasons, refusalBy, type WorkKind } from './ends.ts'
import { outboxCallers } from './inner-transaction.ts'
import type { Origin } from './joined-calls.ts'
import { type CauseSource, storedLinks } from './links.ts'

/** The part that differs by kind. `T` is the store's transaction. */
export interface TransactionHooks<
  Tx,
  Verdict,
  Record,
  Result = End<Verdict, Record>,
  T = GuardedTransaction<Tx, Verdict, Record>,
> extends CauseSource {
  /** The operation that the work must not claim again. With it, the record is an object and gets `links`. */
  readonly id?: string
  readonly stop?: StopSource
  eventIds?(): EventIds
  /** Opens the store's transaction, with the question in it. */
  open(): Promise<T>
  /** Calls the user's code. `verdict` is undefined if the question travels with the first statement. */
  work(context: LiveWorkContext<Tx>, verdict: Verdict | undefined, transaction: T): unknown
  /** The record for the work's result, or DISCARD to roll back. */
  record(value: unknown): Record | typeof DISCARD
  /** Turns the end into the result of `runGuarded`. Called once, and must not throw. */
  report(end: End<Verdict, Record>): Result | Promise<Result>
}

export const DISCARD: unique symbol = Symbol('discard')

export interface FlowOptions {
  /** Ask before any of the user's code runs. Costs one round trip. */
  readonly eager: boolean
  readonly timeoutMs: number
  readonly workKind: WorkKind
}

/** The parts of the engine or the consumer that the flow needs. */
export interface FlowHost {
  readonly store: FailureJudge & { isUsed?(tx: unknown): boolean }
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

/** Runs one transaction. The connection has been released when `hooks.report` is called. */
export function runGuarded<Tx, V extends AnyVerdict, R, Result, T extends GuardedTransaction<Tx, V, R>>(
  host: FlowHost,
  hooks: TransactionHooks<Tx, V, R, Result, T>,
  options: FlowOptions,
): Promise<Result> {
  return new Promise((resolve) => {
    const report = (end: End<V, R>) => resolve(hooks.report(end))
    // 1. Open.
    hooks.open().then(
      (transaction) => new Flow(host, hooks, options, transaction, report).ask(),
      (error: unknown) => report({ kind: 'storeFailed', error, during: 'open' }),
    )
  })
}

class Flow<Tx, V extends AnyVerdict, R, T extends GuardedTransaction<Tx, V, R>> {
  readonly #host: FlowHost
  readonly #hooks: TransactionHooks<Tx, V, R, unknown, T>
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
    hooks: TransactionHooks<Tx, V, R, unknown, T>,
    options: FlowOptions,
    transaction: T,
    report: (end: End<V, R>) => void,
  ) {
    this.#host = host
    this.#hooks = hooks
    this.#options = options
    this.#transaction = transaction
    this.#report = report
    this.#outbox = new OutboxBuffer(host.outbox, hooks.id, outboxCallers, hooks.eventIds?.())
    this.#context = new TransactionContext(transaction, this.#outbox.outbox, hooks.id)
  }

  /** Made at each use, so that a transaction that commits allocates none. */
  get #reasons(): Reasons<V, R> {
    return new Reasons(this.#host.store, this.#transaction, this.#options.workKind)
  }

  /** 2. Ask now, or let the question travel with the work's first statement. */
  ask(): void {
    this.#hooks.stop?.listen(this.#stop)
    if (this.#phase !== 'open') return
    if (!this.#options.eager && this.#host.traits?.asksFirst !== true) return this.#work(undefined)
    this.#transaction.ask().then(
      (verdict) => {
        const refusal = refusalBy(verdict)
        return refusal === undefined ? this.#work(verdict) : this.#rollBack(refusal)
      },
      (error: unknown) => this.#rollBack(this.#reasons.storeFailure(error, 'ask')),
    )
  }

  /** 3. Run the work within its time. A work that was cut off may end later, which changes nothing. */
  #work(verdict: V | undefined): void {
    if (this.#phase !== 'open') return
    const nowMs = performance.now()
    const deadlineMs = nowMs + this.#options.timeoutMs
    configureBluebirdIfDue(nowMs)
    this.#timer = setTimeout(() => this.#timeOut(undefined), this.#options.timeoutMs)
    this.#running = startWork(
      () => this.#hooks.work(this.#context, verdict, this.#transaction),
      (value) => this.#commit(value),
      // On a busy machine the server's limit can come before our timer.
      (error) => (performance.now() >= deadlineMs ? this.#timeOut(error) : this.#fail(this.#failureOf(error))),
      this.#context,
      this.#hooks,
      this.#host.origin,
      this.#outbox,
    )
  }

  /** The customer must not get a redirect to a page of success, if the writes before it are rolled back. */
  #failureOf(thrown: unknown): unknown {
    if (!isThrownSuccess(thrown)) return thrown
    const hasWritten = this.#host.store.isUsed?.(this.#transaction.tx) !== false || this.#outbox.end().length > 0
    return hasWritten || this.#running?.joined?.hasChanges === true ? redirectAfterRollback() : thrown
  }

  /** 4. Write the record and the messages, and commit. */
  #commit(value: unknown): void {
    if (this.#phase !== 'open') return
    // The work caught a conflict or a refusal. Its result may be a reaction to that, and must not become final.
    const caught = this.#transaction.conflict ?? this.#running?.refusedWrite
    if (caught !== undefined) return this.#fail(caught)
    try {
      const record = this.#hooks.record(value)
      if (record === DISCARD) return this.#rollBack(this.#reasons.whyDiscarded())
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
    this.#outbox.refuseDoubt()
    const links = record === undefined ? undefined : storedLinks(this.#running, rows)
    const committing = this.#transaction.commit(links === undefined ? record : { ...record, links }, rows)
    this.#phase = 'committing'
    committing.then(
      (kind) => this.#afterCommit(kind, record, rows),
      (error: unknown) => this.#rollBack(this.#reasons.whyNotCommitted(error)),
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
          (conflictFactsOf(this.#transaction.conflict) && this.#reasons.conflict(undefined)) ?? {
            kind,
            error: undefined,
          },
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
    this.#hooks.stop?.ignore(this.#stop)
    this.#outbox.end()
    if (this.#running !== undefined) this.#endJoined(this.#running, end)
    this.#report(end)
  }

  #endJoined(work: WorkInTransaction, end: End<V, R>): void {
    noteTransactionEnd(work)
    if (end.kind === 'committed' || end.kind === 'unresolved') return work.joined?.committed()
    work.isUndone = true
    work.undoneAtMs = performance.now()
  }

  #fail(error: unknown): void {
    if (this.#phase === 'open') this.#rollBack(this.#reasons.whyFailed(error))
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
      this.#reasons
        .refusal()
        .then((end) => (end?.kind === 'refused' || end?.kind === 'fenced' ? end : { kind: 'timedOut', error })),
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
    if (this.#running !== undefined) this.#running.isUndone = true
    void Promise.resolve(reason)
      .catch((): End<V, R> => ({ kind: 'failed', error: new Error('the handler threw an object that cannot be read') }))
      .then((end) => {
        const report = () => this.#end(end)
        return this.#transaction.rollback().then(report, report)
      })
  }
}

/** The server's own time limit, for a process that cannot roll back any more. It comes a little after ours. */
export function serverLimitMs(timeoutMs: number): number {
  return timeoutMs + SERVER_LATER_MS
}

const SERVER_LATER_MS = 500
