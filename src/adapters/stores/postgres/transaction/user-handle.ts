/**
 * User's handle: what a work gets as `tx`. It is the client itself, with a `query` of ours, and with what is ours refused.
 *
 * @module
 */

import { OnceError } from '../../../../shared/errors.ts'
import { RELEASE } from '../../../../shared/process-wide.ts'
import type { PgClient } from '../connection/handle.ts'
import { isSubmittable } from '../connection/wire/led-query.ts'
import { transactionControl } from './transaction-control.ts'
import type { Written } from './written.ts'

/** The transaction behind a handle, for a pool that works in it. */
export interface HandledTransaction {
  /** The pool that its client comes from. */
  readonly pool: object
  /** Statements asked for inside it, by whomever. */
  readonly statements: number
  readonly written: Written
  /** Set if the work has used a pool that is not part of it (../guarded/unguarded-use.ts). */
  usedBeside: 'unguarded' | 'second' | undefined
  /** If the last statement met a deadlock or a serialization failure, a rollback to a savepoint no longer clears that. */
  keepConflict(): void
  /** Resolves when it has been committed or rolled back. */
  readonly ended: Promise<void>
  /** The server has confirmed its COMMIT. */
  readonly isCommitted: boolean
  /** A time limit, a lost connection, the gate or a conflict has ended it, whatever the work answered. */
  readonly isCutOff: boolean
  /** Nothing of it may be committed; whoever tries is given `reason`. */
  doom(reason: OnceError): void
}

/** Also known to another copy of this release in the same process. */
const TRANSACTION = Symbol.for(`${RELEASE} transaction behind tx`)

/** Undefined when `tx` is a handle of another store. */
export function transactionBehind(tx: unknown): HandledTransaction | undefined {
  if (typeof tx !== 'object' || tx === null) return undefined
  return Reflect.get(tx, TRANSACTION) as HandledTransaction | undefined
}

/**
 * What is different on the user's handle. A class: V8 counts how many objects of a literal are still in use at a collection,
 * and under load that is most of these, so it would put them into the old generation from the start, with all that they
 * lead to, and keep them there until the next full collection.
 */
export class HandleTraps<C extends PgClient> implements ProxyHandler<C> {
  readonly #query: unknown
  readonly #transaction: HandledTransaction

  constructor(query: unknown, transaction: HandledTransaction) {
    this.#query = query
    this.#transaction = transaction
  }

  get(target: C, name: string | symbol): unknown {
    if (name === 'query') return this.#query
    if (name === 'release' || name === 'end' || name === 'connect') return refusedRelease
    if (name === TRANSACTION) return this.#transaction
    const value: unknown = Reflect.get(target, name, target)
    return typeof value === 'function' ? value.bind(target) : value
  }
}

function refusedRelease(): never {
  throw new OnceError(
    'NOT_A_TRANSACTION',
    'tx.release() was called, but effectively-once releases this connection itself',
  )
}

export function endedBefore(): OnceError {
  return new OnceError('NOT_A_TRANSACTION', 'tx was used after its transaction had ended')
}

/** Answers a statement on a dead handle in the style it was asked. */
export function refusedQuery(args: readonly unknown[], cause?: unknown): unknown {
  return refused(args, new OnceError('NOT_A_TRANSACTION', 'tx was used after its transaction had ended', { cause }))
}

/** The error for a statement that would begin or end the transaction behind `tx`; undefined = it may be sent. */
export function controlOf(args: readonly unknown[]): OnceError | undefined {
  const [statement] = args
  const text =
    typeof statement === 'object' && statement !== null ? (statement as { readonly text?: unknown }).text : statement
  const control = typeof text === 'string' ? transactionControl(text) : undefined
  if (control === undefined) return undefined
  return new OnceError(
    'NOT_A_TRANSACTION',
    `${control.toUpperCase()} was not sent: tx is already in the transaction that stores the outcome, and it ends with the work. ` +
      'For a part that can be undone by itself use SAVEPOINT and ROLLBACK TO; with a query builder on tx, call it without db.transaction()',
  )
}

/** Answers a statement that is not sent in the style it was asked: callback, query object (a cursor) or promise. */
export function refused(args: readonly unknown[], error: OnceError): unknown {
  const [statement] = args
  const callback = args.at(-1)
  if (typeof callback !== 'function') {
    if (isSubmittable(statement)) {
      queueMicrotask(() => tell(statement, error))
      return statement
    }
    const answer = Promise.reject(error)
    // A work that does not wait for its statement must not end the process with it.
    answer.catch(() => {})
    return answer
  }
  queueMicrotask(() => callback(error))
  return undefined
}

/** As the driver does it, except that an error that nobody listens to does not end the process. */
function tell(statement: object, error: OnceError): void {
  try {
    ;(statement as { handleError?: (error: Error) => void }).handleError?.(error)
  } catch {}
}
