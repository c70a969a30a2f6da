/**
 * The wrapper of postgres.js: a `sql` as a pool for the PostgreSQL store, and the proxies of it that the application gets.
 *
 * Outside a work a query goes on to the driver unchanged. Inside one it travels through the guarded pool, so turns, savepoints
 * and late queries are those of ../postgres/guarded.
 *
 * @module
 */

import { withoutWork } from '../../../domain/transaction/current-work.ts'
import { OnceError } from '../../../shared/errors.ts'
import { memberOf } from '../../../shared/unknown-values.ts'
import type { PgClient, PgPool, PgResult, PgStatement } from '../postgres/connection/driver-types.ts'
import { currentTransaction } from '../postgres/guarded/current-transaction.ts'
import { guardedPool } from '../postgres/guarded/guarded-pool.ts'
import { type PlainPool, plainPool } from '../postgres/guarded/plain-pool.ts'
import { catalogOf } from '../postgres/guarded/triggers-and-setters-lookup.ts'
import { noteUse, refusalOn } from '../postgres/guarded/unguarded-use.ts'
import { begun, refuseWrites } from '../postgres/guarded/write-refusal.ts'
import { effectOf } from '../postgres/transaction/write-detection.ts'
import { clientOf, watchedBegin } from './callers-transaction.ts'
import { Client, type Source } from './client.ts'
import type { Query, Sql, Version } from './driver-types.ts'
import { modeOf, refusePrepare, Scope, type Viewer } from './nested-transactions.ts'
import { type RealNames, watchNames } from './pg-format.ts'
import { checkIdle } from './ping-idle-connections.ts'
import { type Queries, run, settle } from './send-query.ts'
import { type Send, View } from './sql-proxy.ts'
import { watchUnguardedUse } from './unguarded-use.ts'
import { watchedSql } from './watched-sql.ts'

/** The server's routines that report an outdated prepared statement. Outside a transaction the driver prepares it again. */
const OUTDATED: readonly unknown[] = ['FetchPreparedStatement', 'RevalidateCachedQuery', 'transformAssignedExpr']

type Connect = () => Promise<PgClient>

export class SqlWrapper implements Source, Viewer {
  readonly sql: Sql
  readonly version: Version
  readonly names: RealNames | undefined
  /** A guarded pool. */
  readonly pool: PgPool & Queries
  /** The application's `sql`. */
  readonly root: Sql
  clients = 0
  readonly #plain: PlainPool
  readonly #handler: Send

  constructor(sql: Sql, version: Version) {
    this.sql = sql
    this.version = version
    this.names = version.major === 3 ? watchNames(sql) : undefined
    this.#handler = sql.unsafe('').handler
    const pool = poolOn(this)
    this.#plain = plainPool(pool)
    this.pool = guardedPool(pool)
    this.#watchUnwrapped()
    this.root = new Proxy(sql, new View(this.#handler, (query) => this.#send(query), this.#rootMembers(), true))
  }

  view(send: Send, members: object): Sql {
    return new Proxy(this.sql, new View(this.#handler, send, members))
  }

  /** `tx` is a `sql` that also has the members of the store's handle. */
  asTx(handle: PgClient): PgClient {
    const savepoint = (...args: unknown[]) => new Scope(this, handle, '').savepoint(args)
    const rollback = async () => void (await handle.query({ text: 'rollback' }))
    // The handle itself refuses a statement after the end, so `once.in` need not ask the server.
    const getTransactionStatus = () => 'T'
    const members = {
      __proto__: handle,
      getTransactionStatus,
      savepoint,
      begin: savepoint,
      rollback,
      prepare: refusePrepare,
    }
    return this.view((query) => settle(query, run(this, handle, query)), members) as never
  }

  /** In a work, only the plain reads of the unwrapped `sql` go to the driver. Its other calls get a client that refuses writes. */
  #watchUnwrapped(): void {
    const refusal = refusalOn(
      this.#plain,
      "the store's unwrapped sql",
      'use only the sql that guardedSql() returns, like guardedPool() for pg',
    )
    const connect = async () => refuseWrites(await this.#plain.connect(), refusal)
    const sendAlone = async (query: Query) => {
      const client = await connect()
      return await runInOne(this, client, query).finally(() => client.release())
    }
    const send = (query: Query): void => {
      if (query.parts === undefined && isRead(this, query)) this.#handler(query)
      else settle(query, sendAlone(query))
    }
    const members = {
      begin: (...args: unknown[]) => this.#beginWith(args, connect),
      reserve: () => leasing(this.#reserve(connect)),
    }
    const detour = { sql: this.view(send, members), handler: Object.assign(send, this.#handler) }
    watchUnguardedUse(this.sql, () => {
      noteUse(this.#plain)
      return refusal() && detour
    })
  }

  get #isInWork(): boolean {
    return currentTransaction(this.#plain) !== undefined
  }

  #send(query: Query): void {
    try {
      if (this.#isInWork) return settle(query, query.parts === undefined ? this.#alone(query) : this.#batch(query))
      catalogOf(this.#plain).note(query.strings[0] ?? '')
      this.#handler(query)
    } catch (error) {
      query.reject(error)
    }
  }

  #alone(query: Query): Promise<unknown> {
    return run(this, this.pool, query).catch((error: unknown) => {
      if (!OUTDATED.includes(memberOf(error, 'routine')) || query.cursorFn !== undefined) throw error
      return run(this, this.pool, query)
    })
  }

  #batch(query: Query): Promise<unknown> {
    return this.#begin('', (client) => run(this, client, query))
  }

  #beginWith(args: readonly unknown[], connect?: Connect): Promise<unknown> {
    return leasing(this.#begin(modeOf(args), (_, scoped) => (args.at(-1) as (sql: Sql) => unknown)(scoped), connect))
  }

  async #begin(
    mode: string,
    callback: (client: Queries, sql: Sql) => unknown,
    connect: Connect = () => this.pool.connect(),
  ): Promise<unknown> {
    const client = await connect()
    try {
      return await new Scope(this, client, mode).run((sql) => callback(client, sql))
    } finally {
      client.release()
    }
  }

  async #reserve(connect: Connect = () => this.pool.connect()): Promise<Sql> {
    const client = await connect()
    const release = () => client.release()
    const members = { release, [Symbol.dispose]: release, [Symbol.asyncDispose]: async () => release() }
    return this.view((query) => settle(query, runInOne(this, client, query)), members)
  }

  #rootMembers(): object {
    const { sql, version } = this
    const plain = (name: string, args: readonly unknown[]): unknown => Reflect.apply(Reflect.get(sql, name), sql, args)
    return {
      begin: (...args: unknown[]) => {
        if (!this.#isInWork) return version.major === 3 ? watchedBegin(sql, args) : sql.begin(...args)
        return this.#beginWith(args)
      },
      reserve: () => (this.#isInWork ? leasing(this.#reserve()) : sql.reserve()),
      // Their connections outlive the work, and call back in the context in which they were opened.
      listen: (...args: unknown[]) => withoutWork(() => plain('listen', args)),
      subscribe: (...args: unknown[]) => withoutWork(() => plain('subscribe', args)),
      largeObject: async (...args: unknown[]) => {
        if (!this.#isInWork) return await plain('largeObject', args)
        throw new OnceError('NOT_A_TRANSACTION', 'sql.largeObject() would commit apart from the guarded transaction', {
          hint: 'Use lo_from_bytea, lo_put and lo_get in queries, or run it with outside().',
        })
      },
    }
  }
}

/** Gives the statements of a batch or a cursor a transaction, if the client has none. A lent client is always in that of the work. */
function runInOne(wrapper: SqlWrapper, client: PgClient, query: Query): Promise<unknown> {
  const status = (client as { getTransactionStatus?(): unknown }).getTransactionStatus?.()
  const needsOwn =
    status === undefined
      ? (query.parts ?? query.cursorFn) !== undefined && !begun.has(client)
      : query.parts !== undefined && status === 'I'
  const send = () => run(wrapper, client, query)
  return needsOwn ? new Scope(wrapper, client, '').run(send) : send()
}

/** A query that cannot be built is left to the driver, which rejects it. */
function isRead({ sql, version }: SqlWrapper, query: Query): boolean {
  try {
    return effectOf(version.build(query, sql).text) === 'read'
  } catch {
    return true
  }
}

/** Version 4 lets a caller withdraw while it waits for a connection. In a work it has one at once. */
function leasing<T>(promise: Promise<T>): Promise<T> {
  return Object.assign(promise, { cancel: async () => {}, signal: () => promise })
}

/** Has the members of a `pg.Pool` that the store reads. */
function poolOn(source: Source): PgPool & Queries {
  const { host, port, path, database, user, max } = source.sql.options
  const pool = {
    options: { host: path || host.join(), port: port.join(), database, user, max: Number(max) },
    waitingCount: 0,
    clientOf,
    watched: watchedSql(source, (): number => pool.waitingCount),
    checkIdle: () => checkIdle(source),
    async connect() {
      pool.waitingCount += 1
      try {
        return new Client(source, await source.version.take(source.sql))
      } finally {
        pool.waitingCount -= 1
      }
    },
    async query(...args: [PgStatement]): Promise<PgResult> {
      const client = await pool.connect()
      try {
        return await client.query(...args)
      } finally {
        client.release()
      }
    },
  }
  return pool
}
