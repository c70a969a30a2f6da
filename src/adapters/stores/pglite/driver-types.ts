/**
 * Driver types: the members of PGlite and of node-postgres that are used, declared structurally.
 *
 * @module
 */

/** The part of a `PGlite` that this package uses. Any 0.6 works. */
export interface PgliteInstance {
  readonly dataDir?: string | undefined
  readonly closed: boolean
  readonly waitReady: Promise<void>
  close(): Promise<void>
  onNotification(listener: (channel: string, payload: string) => void): () => void
  /** Sends messages of the protocol. */
  execProtocol(
    messages: Uint8Array,
    options: { readonly throwOnError: boolean },
  ): Promise<{ readonly data: Uint8Array }>
  /** Holds the lock of a statement, without which a dump of the database could be torn. */
  runExclusive<T>(act: () => Promise<T>): Promise<T>
  /** Holds the lock that `query()` and `transaction()` of the instance take. */
  _runExclusiveTransaction<T>(act: () => Promise<T>): Promise<T>
}

export interface PgliteModule {
  readonly PGlite: { new (folder?: string): PgliteInstance; readonly prototype: object }
}

/** A result as node-postgres gives it. */
// oxlint-disable-next-line typescript/no-explicit-any -- as in the types of `pg`, so that a program compiles with either pool
export interface PooledResult<R = any> {
  command: string
  rowCount: number | null
  rows: R[]
  fields: { name: string; dataTypeID: number }[]
}

export interface PooledStatement {
  text: string
  values?: unknown[] | undefined
  name?: string | undefined
}

/** The part of a `pg.Pool` and of its clients that runs statements. */
export interface Queryable {
  // oxlint-disable-next-line typescript/no-explicit-any -- see PooledResult
  query<R = any>(statement: string | PooledStatement, values?: unknown[]): Promise<PooledResult<R>>
}

/** A client of the pool: a `pg.PoolClient`. */
export interface PooledClient extends Queryable {
  release(error?: Error | boolean): void
  on(event: string, listener: (...details: never[]) => void): this
}

/** The part of a `pg.Pool` that is declared here. `const pool: pg.Pool = pglite()` gives it the full type. */
export interface PglitePool extends Queryable {
  connect(): Promise<PooledClient>
  end(): Promise<void>
  on(event: string, listener: (...details: never[]) => void): this
}

export interface PgModule {
  readonly Pool: new (options: object) => PglitePool
}
