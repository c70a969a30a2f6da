/**
 * Nested transactions: `sql.begin` and `sql.savepoint` inside a work. They send BEGIN, SAVEPOINT and COMMIT as the driver does, but to a
 * lent client, which turns them into savepoints of the work.
 *
 * As in the driver, a failed query fails its scope even if the callback catches the error. Version 3 would send a query after the
 * end of its transaction; here both versions refuse it.
 *
 * @module
 */

import { workInTransaction } from '../../../domain/transaction/current-work.ts'
import { InnerTransaction } from '../../../domain/transaction/inner-transaction.ts'
import { OnceError } from '../../../shared/errors.ts'
import { isThrownSuccess } from '../../../shared/thrown-success.ts'
import { sqlState } from '../postgres/connection/classify.ts'
import { driverError, type Query, type Sql, type Version } from './driver-types.ts'
import { type Queries, run, settle } from './send-query.ts'
import type { Send } from './sql-proxy.ts'

export interface Viewer {
  readonly sql: Sql
  readonly version: Version
  view(send: Send, members: object): Sql
}

type Lent = { readonly innerTransaction?: InnerTransaction }
type Callback = (sql: Sql) => unknown

/** A view has its scope under this name. */
export const SCOPE: unique symbol = Symbol.for('effectively-once.postgres-js.scope')

const ABORTED_STATE = '25P02'

/** Names are unique, because savepoints of `tx` and of lent clients meet on one connection. */
let savepoints = 0

export class Scope {
  readonly client: Queries
  readonly #viewer: Viewer
  readonly #mode: string
  readonly #outer: Scope | undefined
  /** Undefined for a transaction. */
  readonly #name: string | undefined
  #inner: InnerTransaction | undefined
  #hasEnded = false
  #uncaught: Error | undefined
  #rolledBack: Promise<unknown> | undefined
  /** The error of a query after `rollback()`. */
  #refusal: Error | undefined

  /** @param mode - As in `sql.begin`. */
  constructor(viewer: Viewer, client: Queries, mode: string, outer?: Scope, name?: string) {
    this.client = client
    this.#viewer = viewer
    this.#mode = mode
    this.#outer = outer
    this.#name = name
  }

  get isOpen(): boolean {
    return !this.#hasEnded && !this.#isStopped && this.#outer?.isOpen !== false
  }

  get #isStopped(): boolean {
    return this.#rolledBack !== undefined || (this.#outer !== undefined && this.#outer.#isStopped)
  }

  async run(callback: Callback): Promise<unknown> {
    if (!this.isOpen) throw this.#closed()
    const begin = this.#name === undefined ? `begin ${this.#mode}` : `savepoint ${this.#name}`
    await this.client.query({ text: begin })
    const work = workInTransaction()
    const hadUndoneWrites = work?.hasUndoneWrites === true
    // A lent client rolls a failed transaction back by itself.
    const ofClient = this.#name === undefined ? (this.client as Lent).innerTransaction : undefined
    this.#inner = ofClient ?? new InnerTransaction(work)
    let result: unknown
    try {
      const returned = this.#inner.run(() => callback(this.#viewer.view(this.#send, new Members(this))))
      result = await (Array.isArray(returned) ? Promise.all(returned) : returned)
      if (this.#uncaught !== undefined && !this.#isStopped) throw this.#uncaught
    } catch (error) {
      const ending = this.isOpen ? this.#undo() : this.#rolledBack
      this.#hasEnded = true
      await ending?.catch(() => {})
      // This driver shows why it rolls back, so a redirect that follows another error is no false success.
      if (work !== undefined && !isThrownSuccess(error)) work.hasUndoneWrites = hadUndoneWrites
      throw sqlState(error) === ABORTED_STATE ? (this.#uncaught ?? error) : error
    }
    if (this.#isStopped) {
      await this.#rolledBack
      if (this.#refusal !== undefined) throw this.#refusal
    } else if (this.#name === undefined) await this.#commit()
    return result
  }

  savepoint(args: readonly unknown[]): Promise<unknown> {
    const [first] = args
    const isTagged = Array.isArray(first) && 'raw' in first
    // The driver puts its number before the application's name too, so no statement can rely on that name.
    savepoints += 1
    const name = `s${savepoints}`
    const inner = new Scope(this.#viewer, this.client, this.#mode, this, name)
    return inner.run(isTagged ? (sql) => sql(...args) : (args.at(-1) as Callback))
  }

  async nested(args: readonly unknown[]): Promise<unknown> {
    const mode = modeOf(args)
    if (mode === '' || mode === this.#mode) return await this.savepoint(args)
    throw driverError('NESTED_TRANSACTION_MODE', 'A nested transaction runs in a savepoint, which keeps the mode')
  }

  async rollback(): Promise<void> {
    if (this.isOpen) this.#rolledBack = this.#undo()
    await this.#rolledBack
  }

  readonly #send = (query: Query): void => {
    if (!this.isOpen) return query.reject(this.#closed())
    settle(query, run(this.#viewer, this.client, query), (error) => {
      this.#uncaught ??= error
    })
  }

  #undo(): Promise<unknown> {
    this.#inner?.rollBack()
    return this.client.query({ text: this.#name === undefined ? 'rollback' : `rollback to ${this.#name}` })
  }

  async #commit(): Promise<void> {
    this.#hasEnded = true
    const { command } = await this.client.query({ text: 'commit' })
    if (command !== 'COMMIT') throw driverError('TRANSACTION_ROLLED_BACK', 'The server rolled the transaction back')
  }

  #closed(): Error {
    if (!this.#isStopped) return driverError('UNSAFE_TRANSACTION', 'The transaction has ended')
    this.#refusal ??= driverError('TRANSACTION_ROLLED_BACK', 'The query was not sent after sql.rollback()')
    return this.#refusal
  }
}

/** The members that the `sql` of a transaction has beside those of every `sql`. They work without `this`, as the driver's do. */
class Members {
  readonly [SCOPE]: Scope
  readonly prepare = refusePrepare
  readonly savepoint = (...args: unknown[]) => this[SCOPE].savepoint(args)
  readonly begin = (...args: unknown[]) => this[SCOPE].nested(args)
  readonly rollback = () => this[SCOPE].rollback()

  constructor(scope: Scope) {
    this[SCOPE] = scope
  }
}

/** @param args - Of `sql.begin`. */
export function modeOf([mode]: readonly unknown[]): string {
  return typeof mode === 'string' ? (mode.toLowerCase().match(/[a-z]+/g) ?? []).join(' ') : ''
}

export function refusePrepare(): never {
  throw new OnceError('NOT_A_TRANSACTION', 'A prepared transaction cannot be part of a guarded transaction', {
    hint: 'Run it with outside().',
  })
}
