/**
 * Lent client: the client that the application gets from its pool while a work runs. BEGIN, COMMIT and ROLLBACK on it
 * become savepoints of the work's transaction, and return the same results as on the server.
 *
 * @module
 */

import { EventEmitter } from 'node:events'
import { OnceError } from '../../../../shared/errors.ts'
import { handled } from '../../../../shared/forgotten.ts'
import { answered, textOf } from '../connection/call.ts'
import { sqlState } from '../connection/classify.ts'
import type { PgClient } from '../connection/handle.ts'
import { isSubmittable } from '../connection/wire/wire.ts'
import { type TransactionAct, transactionAct } from '../transaction/transaction-control.ts'
import { refused } from '../transaction/user-handle.ts'
import { checkIsolation, LocalSettings, refuseListening, setsIsolation, withLocksKept } from './adapted.ts'
import { type Borrower, refuseUnjoinedPrisma, withTypes } from './borrower.ts'
import type { PlainPool } from './plain-pool.ts'
import type { SharedTransaction } from './shared-transaction.ts'
import type { NestedTransaction } from './turns.ts'

const SAVEPOINT =
  /^\s*(savepoint|release(?:\s+savepoint)?|rollback(?:\s+(?:work|transaction))?\s+to(?:\s+savepoint)?)\s+([^\s;]+)/i
const ABORTED_STATE = '25P02'

type LentClient = PgClient & Lent

/** A client for the application. Members that it lacks, such as `escapeLiteral`, come from the real client. */
export function lentClient(shared: SharedTransaction, plain: PlainPool, borrower?: Borrower): LentClient {
  const tx: object = shared.tx
  const own = new Lent(shared, plain, borrower)
  return new Proxy(own, {
    has: (target, name) => name in target || name in tx,
    get: (target, name) => Reflect.get(name in target ? target : tx, name) as unknown,
  }) as LentClient
}

/** Its methods are arrow functions, because private fields cannot be read through the proxy. */
class Lent extends EventEmitter {
  readonly #shared: SharedTransaction
  readonly #plain: PlainPool
  readonly #borrower: Borrower | undefined
  readonly #settings = new LocalSettings()
  /** When the application asked for the client. Undefined after the first statement; later ones have their own times. */
  #askedAt: number | undefined
  #open: NestedTransaction | undefined
  /** The transaction has failed and is undone already; the application has yet to end it. */
  #hasFailed = false
  /** The reason of `#hasFailed`, if BEGIN was refused. */
  #refusal: Error | undefined
  /** The application has ended its last transaction with ROLLBACK. */
  #isRolledBack = false
  #isReleased = false
  /** The application's savepoints in its transaction, each with the count of `keptWrites` when it was set. */
  readonly #savepoints = new Map<string, number>()
  /** A client of the plain pool, for statements after the work has ended. */
  #after: Promise<PgClient> | undefined
  /** Settles with the latest call: an application may release a client without waiting for its COMMIT. */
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

  /** The client was released with its transaction still open. */
  #leave(error: Error | boolean | undefined): Promise<unknown> {
    // The driver destroys a client that is released with an error, which is one way to roll back.
    if (error === undefined || error === false) {
      this.#shared.doom('A client was released with its transaction open', 'Run COMMIT or ROLLBACK before release().')
    }
    return this.#turn(() => this.#rollback())
  }

  /** The client stays with the work while its transaction is open, even a failed one. */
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
      return emptyResult('SET')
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
      if (transactionAct(textOf(args))?.kind === 'rollback') return emptyResult('ROLLBACK')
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
          'A text was not sent that begins or ends a transaction together with other statements, in two phases or as a chain',
          { hint: 'Send BEGIN, COMMIT and ROLLBACK by themselves, or run the text with outside().' },
        )
    }
  }

  async #begin(words: string): Promise<unknown> {
    // The server also accepts a second BEGIN, with a warning.
    if (this.#open !== undefined || this.#hasFailed) return emptyResult('BEGIN')
    try {
      await checkIsolation(this.#shared, words)
    } catch (error) {
      if (this.#borrower?.losesBeginError !== true) throw error
      this.#hasFailed = true
      this.#refusal = error as Error
      return emptyResult('BEGIN')
    }
    this.#savepoints.clear()
    this.#open = await this.#shared.begin(this, words.includes('read only'))
    return emptyResult('BEGIN')
  }

  async #commit(): Promise<unknown> {
    const open = this.#open
    if (this.#hasFailed) return this.#undone(await this.#rollbackOrNothing('COMMIT'))
    if (open === undefined) return emptyResult('COMMIT')
    this.#open = undefined
    try {
      await this.#shared.commit(open)
    } catch (error) {
      this.#settings.forget()
      if (sqlState(error) === ABORTED_STATE) return this.#undone(emptyResult('ROLLBACK'))
      throw error
    }
    await this.#settings.putBack(this.#shared)
    return emptyResult('COMMIT')
  }

  /** The server answers the COMMIT of a failed transaction with ROLLBACK and no error. Most libraries take that for a success. */
  #undone(answer: object): object {
    this.#shared.doom(
      'A COMMIT ended as a rollback, because a statement of its transaction had failed and the error was caught',
      'To go on after that error, let it end the transaction with ROLLBACK, or run the statement inside a savepoint.',
    )
    return answer
  }

  async #rollback(): Promise<unknown> {
    const open = this.#open
    if (open === undefined) return await this.#rollbackOrNothing('ROLLBACK')
    this.#open = undefined
    this.#settings.forget()
    await this.#shared.rollback(open)
    return emptyResult('ROLLBACK')
  }

  /** There is nothing to end, or it was undone when it failed. */
  async #rollbackOrNothing(command: string): Promise<object> {
    const hasFailed = this.#hasFailed
    this.#hasFailed = false
    this.#refusal = undefined
    return emptyResult(hasFailed ? 'ROLLBACK' : command)
  }

  async #statement(args: readonly unknown[]): Promise<unknown> {
    await this.#settings.remember(this.#shared, args)
    const result = await this.#within((): Promise<unknown> => {
      const goesBack = this.#noteSavepoint(textOf(args))
      this.#shared.note(args)
      if (!goesBack) return this.#shared.query(...args)
      return this.#shared.rollBackBy(...args).then((answer) => answer ?? emptyResult('ROLLBACK'))
    })
    if (this.#open === undefined) await this.#settings.putBack(this.#shared)
    return result
  }

  /** Returns true for a rollback to a savepoint. */
  #noteSavepoint(text: string): boolean {
    const [, act, given] = SAVEPOINT.exec(text) ?? []
    if (act === undefined || given === undefined) return false
    const name = given.toLowerCase()
    const before = this.#savepoints.get(name)
    if (/^savepoint/i.test(act)) {
      // A second one of that name hides the first only until it is released.
      this.#savepoints.set(name, before ?? this.#shared.keptWrites)
    } else if (/^release/i.test(act)) {
      this.#savepoints.delete(name)
    } else {
      this.#shared.checkKeptWrites(before ?? -1)
      return true
    }
    return false
  }

  /**
   * A failed transaction is rolled back at once, because the application may send another query, such as a log entry,
   * before its own ROLLBACK.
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

/** The methods that the driver calls on a query object. */
interface Submittable {
  handleReadyForQuery(...args: unknown[]): unknown
  handleError(error: Error, ...args: unknown[]): unknown
}

/**
 * Sends a query object, and waits until the driver reports its end.
 *
 * @param send - Returns the object itself, or a rejected promise if the query was refused.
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

function emptyResult(command: string): object {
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

/** The server's own error for a statement in a failed transaction. */
function aborted(): Error {
  const message = 'current transaction is aborted, commands ignored until end of transaction block'
  return Object.assign(new Error(message), { severity: 'ERROR', code: ABORTED_STATE })
}
