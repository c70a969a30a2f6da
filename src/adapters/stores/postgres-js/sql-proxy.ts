/**
 * Proxy: a `sql` whose queries go to a function of ours. Fragments, helpers, types and options are those of the real one.
 *
 * @module
 */

import { readFile } from 'node:fs/promises'
import { withoutWork } from '../../../domain/transaction/current-work.ts'
import type { Query, Sql } from './driver-types.ts'

export type Send = (query: Query) => void

/** They would pass by the transaction, and the driver's own transactions lack them too. */
const ONLY_AT_ROOT: ReadonlySet<PropertyKey> = new Set<PropertyKey>([
  'begin',
  'reserve',
  'listen',
  'subscribe',
  'largeObject',
  'end',
  'close',
  Symbol.asyncDispose,
])

export class View implements ProxyHandler<Sql> {
  readonly #plain: Send
  readonly #send: Send
  readonly #members: object
  readonly #isRoot: boolean
  #handler: Send | undefined

  /**
   * @param plain - The handler of the real `sql`, on which the driver keeps some options.
   * @param members - They come before those of the real `sql`.
   */
  constructor(plain: Send, send: Send, members: object, isRoot = false) {
    this.#plain = plain
    this.#send = send
    this.#members = members
    this.#isRoot = isRoot
  }

  apply(sql: Sql, _self: unknown, args: unknown[]): unknown {
    const made = sql(...args)
    return made instanceof Promise ? this.#routed(made as unknown as Query) : made
  }

  get(sql: Sql, name: string | symbol, view: Sql): unknown {
    const own: unknown = name in Function.prototype ? undefined : Reflect.get(this.#members, name)
    if (own !== undefined) return own
    switch (name) {
      case 'unsafe':
        return (...args: [string]) => this.#routed(sql.unsafe(...args))
      case 'batch':
        return sql.batch && ((queries: Query[]) => this.#routed(sql.batch?.(queries) as Query))
      case 'file':
        return (...args: [string]) => this.#fromFile(sql, args)
      case 'notify':
        // sql-built: the driver binds the values of a tagged template.
        return async (channel: string, payload: unknown) => await view`select pg_notify(${channel}, ${String(payload)})`
      default:
        return !this.#isRoot && ONLY_AT_ROOT.has(name) ? undefined : Reflect.get(sql, name)
    }
  }

  has(sql: Sql, name: string | symbol): boolean {
    return name in this.#members || (name in sql && (this.#isRoot || !ONLY_AT_ROOT.has(name)))
  }

  /** A spy or a tracing library must not replace a member of the real `sql`, which would call itself. */
  set(_sql: Sql, name: string | symbol, value: unknown): boolean {
    return Reflect.set(this.#members, name, value)
  }

  #routed(query: Query): Query {
    this.#handler ??= Object.assign(this.#send, this.#plain)
    query.handler = this.#handler
    return query
  }

  #fromFile(sql: Sql, args: [path: string]): Query {
    // In a work, this call would count as a use of the unwrapped `sql`.
    const query = withoutWork(() => sql.file(...args))
    const read = (text: string) => this.#send(Object.assign(query, { strings: [text] }))
    const handler = () => void readFile(args[0], 'utf8').then(read, (error: Error) => query.reject(error))
    query.handler = Object.assign(handler, this.#plain)
    return query
  }
}
