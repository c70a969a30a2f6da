/**
 * Driver types: the members of node-postgres' objects that we call, declared structurally so that any version fits and
 * nothing is installed twice.
 *
 * @module
 */

/** A statement for node-postgres. With `name` it becomes a prepared statement. */
export interface PgStatement {
  /** Spares a guarded pool the try in read-only mode by which it finds that out. @internal */
  readonly hasWritten?: (answer: PgResult) => boolean
  text: string
  values?: unknown[]
  name?: string
  /** Columns of the answer, all of type text, for statements of ours that travel in a batch (./wire/batch.ts). */
  columns?: readonly string[]
}

/** A result of node-postgres. */
export interface PgResult {
  command: string
  rowCount: number | null
  rows: Record<string, unknown>[]
}

/** The part of a `pg.PoolClient` that this package uses. */
export interface PgClient {
  query(statement: PgStatement): Promise<PgResult>
  release(error?: Error | boolean): void
}

/** The part of a `pg.Pool` that this package uses. */
export interface PgPool {
  connect(): Promise<PgClient>
}

/** The type of a pool's clients, which is the type of `tx` in every callback. */
export type ClientOf<P> = P extends { connect: { (): Promise<infer C>; (...args: never[]): void } }
  ? C
  : P extends { connect(): Promise<infer C> }
    ? C
    : never
