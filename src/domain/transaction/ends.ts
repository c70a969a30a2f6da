/**
 * Ends: how a guarded transaction (./run-transaction.ts) has ended, and which reason counts if it has several not to commit.
 *
 * @module
 */

import type { WorkFailure } from '../../contracts/store/operation/operation-store.ts'
import type { AnyVerdict, GuardedTransaction } from '../../contracts/store/transaction/guarded-transaction.ts'
import { withReason } from '../../shared/error-subtype.ts'
import { wordsOf } from '../../shared/error-text.ts'
import { OnceError } from '../../shared/errors.ts'
import { conflictFactsOf, withConflictFacts } from './contention.ts'
import { endByVerdict } from './early-end.ts'

// ./README.md has the table of ends, with each kind's reaction.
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
  /** The hooks chose to roll back a work that had returned. */
  | { readonly kind: 'discarded' }
  /** Deadlock or serialization failure. `error` is undefined if it happened at the commit. */
  | { readonly kind: 'conflict'; readonly error: unknown }
  | { readonly kind: 'connectionLost' | 'timedOut' | 'stopped' | 'endedByWork'; readonly error: Error }
  /** The work threw, or its result cannot be recorded. */
  | { readonly kind: 'failed'; readonly error: unknown }
  | { readonly kind: 'storeFailed'; readonly error: unknown; readonly during: 'open' | 'ask' | 'commit' }

/**
 * - `callback`: its caller gets its errors, so an error of its own stands, unless one of its statements met a lost connection.
 * - `route`: its failure becomes a response, which may only be sent if the verdict allows the work.
 * - `consumer`: its failures are counted against the message.
 */
export type WorkKind = 'callback' | 'route' | 'consumer'

export interface FailureJudge {
  failureOf(error: unknown): WorkFailure
}

/** Finds the end of a transaction that does not commit. To know it, a method may send the question or the rollback. */
export class Reasons<V extends AnyVerdict, R> {
  readonly #store: FailureJudge
  readonly #transaction: GuardedTransaction<unknown, V, R>
  readonly #workKind: WorkKind

  constructor(store: FailureJudge, transaction: GuardedTransaction<unknown, V, R>, workKind: WorkKind) {
    this.#store = store
    this.#transaction = transaction
    this.#workKind = workKind
  }

  /** The verdict comes first: after a refusal the work's statements only report an aborted transaction. */
  async whyFailed(error: unknown): Promise<End<V, R>> {
    const workKind = this.#workKind
    const end =
      (await this.refusal(workKind === 'route')) ?? this.conflict(error) ?? this.#outage() ?? this.#staleRead()
    if (end !== undefined) return end
    const isOwn = this.#transaction.hasMetLoss !== true && this.#store.failureOf(error) === 'other'
    if (workKind === 'callback' && isOwn) return { kind: 'failed', error }
    // Only the rollback shows whether the lost connection was ours, and not one to a cache or an API.
    return (await this.#connectionLoss(error)) ?? { kind: 'failed', error }
  }

  /** A rejection or an error response stands only if it is not the work's reaction to a broken transaction. */
  async whyDiscarded(): Promise<End<V, R>> {
    const refusal = (await this.refusal()) ?? this.#outage() ?? this.#staleRead()
    if (refusal !== undefined) return refusal
    try {
      if (!(await this.#transaction.untouched())) return endedByWork()
    } catch (error) {
      return this.storeFailure(error, 'ask')
    }
    return (await this.#connectionLoss(undefined)) ?? { kind: 'discarded' }
  }

  async whyNotCommitted(error: unknown): Promise<End<V, R>> {
    return (await this.refusal()) ?? this.#outage() ?? this.storeFailure(error, 'commit')
  }

  /** The end that the question forces, if any. An unsent question is sent only with `mustAsk`. */
  async refusal(mustAsk = false): Promise<End<V, R> | undefined> {
    if (!mustAsk && !this.#transaction.isAsked) return undefined
    try {
      return refusalBy(await this.#transaction.ask())
    } catch (error) {
      return this.storeFailure(error, 'ask')
    }
  }

  storeFailure(error: unknown, during: 'ask' | 'commit'): End<V, R> {
    return this.conflict(error) ?? { kind: 'storeFailed', error, during }
  }

  conflict(thrown: unknown): End<V, R> | undefined {
    const error = this.#store.failureOf(thrown) === 'retry' ? thrown : this.#transaction.conflict
    if (error === undefined) return undefined
    const facts = conflictFactsOf(this.#transaction.conflict)
    if (facts?.overload !== undefined) return { kind: 'timedOut', error: facts.overload }
    return { kind: 'conflict', error: withConflictFacts(error, facts) }
  }

  /** A framework turns the error of a route into a response, which would hide the cause. Other callers get the error. */
  #outage(): End<V, R> | undefined {
    const error = this.#workKind === 'route' ? this.#transaction.outage : undefined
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

export function connectionLost(cause: unknown): OnceError {
  const message = 'The connection to the database was lost before the commit'
  // `wordsOf` would take the status of our own error for the answer of an HTTP server.
  const words = cause instanceof OnceError ? cause.message.split(` ${cause.hint}`)[0] : wordsOf(cause)
  return new OnceError('STORE_UNAVAILABLE', words === undefined ? message : `${message}: ${words}`, { cause })
}

export function leftOpen(limit: string): OnceError {
  const message = `The work had ended, but its transaction or cursor on the guarded pool was still open after ${limit}`
  const cause = withReason('leftOpen', new Error('a transaction or cursor was left open'))
  return new OnceError('TOO_BUSY', message, { cause, hint: 'End it before the work returns.' })
}

export function endedByWork(hint?: string): End<never, never> {
  const error = new OnceError('NOT_A_TRANSACTION', 'The work ended its transaction itself, with COMMIT or ROLLBACK', {
    hint,
  })
  return { kind: 'endedByWork', error }
}

export function refusalBy<V extends AnyVerdict>(verdict: V): End<V, never> | undefined {
  const kind = endByVerdict(verdict)
  if (kind === undefined) return undefined
  return kind === 'fenced' ? { kind } : { kind, verdict }
}
