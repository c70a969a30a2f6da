/**
 * Lent client: what the application takes for a client of its pool while a work runs. BEGIN, COMMIT and ROLLBACK on it are
 * savepoints of the work's transaction, and answer as the server would.
 *
 * @module
 */

import { EventEmitter } from 'node:events'
import { OnceError } from '../../../../shared/errors.ts'
import { handled } from '../../../../shared/forgotten.ts'
import { sqlState } from '../connection/classify.ts'
import type { PgClient } from '../connection/handle.ts'
import { isSubmittable } from '../connection/wire/led-query.ts'
import { type TransactionAct, transactionAct } from '../transaction/transaction-control.ts'
import { refused } from '../transaction/user-handle.ts'
import { checkIsolation, LocalSettings, refuseListening, setsIsolation, withLocksKept } from './adapted.ts'
import { type Borrower, refuseUnjoinedPrisma, withTypes } from './borrower.ts'
import { answered, textOf } from './call.ts'
import type { PlainPool } from './guarded-pool.ts'
import type { SharedTransaction } from './shared-transaction.ts'
import type { OpenTransaction } from './turns.ts'

const SAVEPOINT =
  /^\s*(savepoint|release(?:\s+savepoint)?|rollback(?:\s+(?:work|transaction))?\s+to(?:\s+savepoint)?)\s+([^\s;]+)/i
const ABORTED_STATE = '25P02'

export type LentClient = PgClient & Lent

/** A client for the application. What it does not have itself, such as `escapeLiteral`, is that of the client behind it. */
export function lentClient(shared: SharedTransaction, plain: PlainPool, borrower?: Borrower): LentClient {
  const tx: object = shared.tx
  const own = new Lent(shared, plain, borrower)
  return new Proxy(own, {
    has: (target, name) => name in target || name in tx,
    get: (target, name) => Reflect.get(name in target ? target : tx, name) as unknown,
  }) as LentClient
}

/** Its methods are properties, which know it without the proxy. */
class Lent extends EventEmitter {
  readonly #shared: SharedTransaction
  readonly #plain: PlainPool
  readonly #borrower: Borrower | undefined
  readonly #settings = new LocalSettings()
  /** When the application asked for it; undefined after its first statement, when each has a time of its own. */
  #askedAt: number | undefined
  #open: OpenTransaction | undefined
  /** The transaction has failed and is undone already; the application has yet to end it. */
  #hasFailed = false
  /** The reason of `#hasFailed`, if BEGIN was refused. */
  #refusal: Error | undefined
  /** The application has ended its last transaction with ROLLBACK. */
  #isRolledBack = false
  #isReleased = false
  /** Savepoints of the application in its transaction, with the `promises` of their time. */
  readonly #savepoints = new Map<string, number>()
  /** A client of the plain pool, for what the application does after the work. */
  #after: Promise<PgClient> | undefined
  /** Settles with the call before: an application may release a client without waiting for its COMMIT. */
  #latest: Promise<unknown> = Promise.resolve()

  constructor(shared: SharedTransaction, plain: PlainPool, borrower: Borrower | undefined) {
    super()
    this.#shared = shared
    this.#plain = plain
    this.#borrower = borrower
    this.#askedAt = shared.turns.now()
  }

  readonly query = (...args: readonly unknown[]): unknown => {
    if (isSubmittable(args[0])) return this.#submit(args)
    return answered(args, (own) => this.#query(withTypes(own, this.#borrower?.types)))
  }

  readonly release = (error?: Error | boolean): void => {
    this.#isReleased = true
    const after = this.#after
    this.#after = undefined
    if (after !== undefined) void handled(after.then((client) => client.release(error)))
    const undo = () => (this.#open === undefined ? undefined : this.#leave(error))
    void handled(this.#latest.then(undo, undo))
  }

  /** As the driver reports it, for the application's own transaction. Unknown on a client of the plain pool. */
  readonly getTransactionStatus = (): string | undefined => {
    if (this.#after !== undefined) return undefined
    if (this.#hasFailed) return 'E'
    return this.#open === undefined ? 'I' : 'T'
  }

  readonly isInTransaction = (): boolean => this.#open !== undefined || this.#hasFailed

  /** Its transaction is still open. */
  #leave(error: Error | boolean | undefined): Promise<unknown> {
    // The driver destroys a client that is released with an error, which is one way to roll back.
    if (error === undefined || error === false) {
      this.#shared.doom('A client was released with its transaction open', 'Run COMMIT or ROLLBACK before release().')
    }
    return this.#turn(() => this.#rollback())
  }

  /** It stays with the work as long as its transaction is open, also a failed one. */
  get #isAfter(): boolean {
    return this.#shared.isOver && !this.isInTransaction()
  }

  async #query(args: readonly unknown[]): Promise<unknown> {
    // A branch of `Promise.all` that outlives the rollback of its transaction; Drizzle and pg would let it commit by itself.
    if (this.#isReleased && this.#isRolledBack) throw usedAfterRollback()
    if (this.#isAfter) return await this.#late(args)
    const text = textOf(args)
    refuseListening(text)
    if (this.#borrower === undefined) refuseUnjoinedPrisma(args, this.#plain)
    const act = transactionAct(text)
    if (act !== undefined) return await this.#control(act)
    if (setsIsolation(text)) {
      await this.#turn(() => checkIsolation(this.#shared, text))
      return answerOf('SET')
    }
    return await this.#turn(() => this.#statement(withLocksKept(args)))
  }

  async #late(args: readonly unknown[]): Promise<unknown> {
    const send = (on: object) => {
      this.#shared.note(args)
      return queryOn(on, args)
    }
    // No second `release()` would give a client back.
    if (this.#isReleased) return await this.#shared.late(() => send(this.#plain))
    return await this.#plainClient().then(send, (error: unknown) => {
      // A ROLLBACK that throws in a `catch` block would hide the first error.
      if (transactionAct(textOf(args))?.kind === 'rollback') return answerOf('ROLLBACK')
      throw error
    })
  }

  #plainClient(): Promise<PgClient> {
    this.#after ??= this.#shared.late(() => this.#plain.connect())
    return this.#after
  }

  #turn<T>(act: () => Promise<T>, isCursor = false): Promise<T> {
    const setting = this.#askedAt === undefined ? undefined : this.#borrower?.setting
    const askedAt = this.#askedAt ?? this.#shared.turns.now()
    this.#askedAt = undefined
    const prepared = setting === undefined ? act : () => this.#shared.set(setting).then(act)
    const turn = this.#shared.turns.take(this, askedAt, prepared, isCursor)
    this.#latest = turn
    return turn
  }

  #control({ kind, words }: TransactionAct): Promise<unknown> {
    this.#isRolledBack = kind === 'rollback'
    switch (kind) {
      case 'begin':
        return this.#turn(() => this.#begin(words))
      case 'commit':
        return this.#turn(() => this.#commit())
      case 'rollback':
        return this.#turn(() => this.#rollback())
      case 'mixed':
        throw new OnceError(
          'NOT_A_TRANSACTION',
          'A text was not sent that begins or ends a transaction beside other statements, in two phases or as a chain',
          { hint: 'Send BEGIN, COMMIT and ROLLBACK by themselves, or run the text with outside().' },
        )
    }
  }

  async #begin(words: string): Promise<unknown> {
    // As the server does, with a warning.
    if (this.#open !== undefined || this.#hasFailed) return answerOf('BEGIN')
    try {
      await checkIsolation(this.#shared, words)
    } catch (error) {
      if (this.#borrower?.losesBeginError !== true) throw error
      this.#hasFailed = true
      this.#refusal = error as Error
      return answerOf('BEGIN')
    }
    this.#savepoints.clear()
    this.#open = await this.#shared.begin(this, words.includes('read only'))
    return answerOf('BEGIN')
  }

  async #commit(): Promise<unknown> {
    const open = this.#open
    if (open === undefined) return await this.#rollbackOrNothing('COMMIT')
    this.#open = undefined
    try {
      await this.#shared.commit(open)
    } catch (error) {
      this.#settings.forget()
      if (sqlState(error) === ABORTED_STATE) return answerOf('ROLLBACK')
      throw error
    }
    await this.#settings.putBack(this.#shared)
    return answerOf('COMMIT')
  }

  async #rollback(): Promise<unknown> {
    const open = this.#open
    if (open === undefined) return await this.#rollbackOrNothing('ROLLBACK')
    this.#open = undefined
    this.#settings.forget()
    await this.#shared.rollback(open)
    return answerOf('ROLLBACK')
  }

  /** There is nothing to end, or it was undone when it failed. */
  async #rollbackOrNothing(command: string): Promise<unknown> {
    const hasFailed = this.#hasFailed
    this.#hasFailed = false
    this.#refusal = undefined
    return answerOf(hasFailed ? 'ROLLBACK' : command)
  }

  async #statement(args: readonly unknown[]): Promise<unknown> {
    await this.#settings.remember(this.#shared, args)
    const result = await this.#within(() => {
      this.#noteSavepoint(textOf(args))
      this.#shared.note(args)
      return this.#shared.query(...args)
    })
    if (this.#open === undefined) await this.#settings.putBack(this.#shared)
    return result
  }

  #noteSavepoint(text: string): void {
    const [, act, given] = SAVEPOINT.exec(text) ?? []
    if (act === undefined || given === undefined) return
    const name = given.toLowerCase()
    const before = this.#savepoints.get(name)
    if (/^savepoint/i.test(act)) {
      // A second one of that name hides the first only until it is released.
      this.#savepoints.set(name, before ?? this.#shared.promises)
    } else if (/^release/i.test(act)) {
      this.#savepoints.delete(name)
    } else {
      this.#shared.checkPromises(before ?? -1)
    }
  }

  /**
   * A failed transaction can only be rolled back. It is at once, because the application may ask for something else before it
   * says so, such as an entry in a log.
   */
  async #within<T>(send: () => Promise<T>, isCursor = false): Promise<T> {
    if (this.#hasFailed) throw this.#refusal ?? aborted()
    if (this.#open === undefined) return await this.#shared.alone(send, !isCursor)
    try {
      return await this.#shared.within(send)
    } catch (error) {
      if (sqlState(error) !== undefined && this.#savepoints.size === 0) {
        await this.#rollback().catch(() => {})
        this.#hasFailed = true
      }
      throw error
    }
  }

  /** A query object, such as a cursor, is returned at once and has the connection until it is read or closed. */
  #submit(args: readonly unknown[]): unknown {
    const [query] = args as readonly [Submittable]
    if (this.#isAfter) {
      this.#plainClient()
        .then((client) => queryOn(client, args))
        .catch((error: OnceError) => refused(args, error))
      return query
    }
    let isSent = false
    const send = () =>
      finished(query, () => {
        const answer: unknown = this.#shared.query(...args)
        isSent = answer === query
        return answer
      })
    this.#turn(() => this.#within(send, true), true).catch((error: Error) => {
      if (!isSent) query.handleError(error, Reflect.get(this.#shared.tx, 'connection'))
    })
    return query
  }
}

/** With the arguments as the application gave them. */
function queryOn(client: object, args: readonly unknown[]): Promise<unknown> {
  return Reflect.apply(methodOf(client, 'query'), client, args) as Promise<unknown>
}

/** What the driver calls on a query object. */
interface Submittable {
  handleReadyForQuery(...args: unknown[]): unknown
  handleError(error: Error, ...args: unknown[]): unknown
}

/**
 * Sends a query object, and waits until the driver has told it the end.
 *
 * @param send - Returns the object itself, or the promise of an error when it was refused.
 */
function finished(query: Submittable, send: () => unknown): Promise<unknown> {
  const ready = methodOf(query, 'handleReadyForQuery')
  const fail = methodOf(query, 'handleError')
  return new Promise((resolve, reject) => {
    query.handleReadyForQuery = (...args) => {
      resolve(undefined)
      return Reflect.apply(ready, query, args)
    }
    query.handleError = (error, ...args) => {
      reject(error)
      return Reflect.apply(fail, query, [error, ...args])
    }
    const answer = send()
    if (answer !== query) resolve(answer)
  })
}

function methodOf(target: object, name: string): (...args: unknown[]) => unknown {
  return Reflect.get(target, name) as () => unknown
}

function answerOf(command: string): object {
  return { command, rowCount: null, oid: null, rows: [], fields: [] }
}

function usedAfterRollback(): OnceError {
  return new OnceError(
    'NOT_A_TRANSACTION',
    'A statement was not sent: its client was rolled back and released before',
    {
      hint: 'Wait for all queries of a transaction before it ends, for instance with Promise.allSettled().',
    },
  )
}

/** As the server says it. */
function aborted(): Error {
  const message = 'current transaction is aborted, commands ignored until end of transaction block'
  return Object.assign(new Error(message), { severity: 'ERROR', code: ABORTED_STATE })
}
