/**
 * Driver types: the members of postgres.js that this adapter uses. Many are not public, because the driver has no public way to send
 * a query to another connection, or to close one. ./version-3.ts and ./version-4.ts have those that differ.
 *
 * @module
 */

import type { Wait } from '../postgres/connection/silent-connections.ts'

export interface Sql {
  (...args: unknown[]): unknown
  unsafe(text: string, values?: readonly unknown[], options?: object): Query
  file(...args: unknown[]): Query
  typed(value: unknown, type: number): unknown
  begin(...args: unknown[]): Promise<unknown>
  reserve(): Promise<Sql & { release(): void }>
  listen(channel: string, notified: (payload: string) => void): Promise<{ unlisten(): Promise<unknown> }>
  end(...args: unknown[]): Promise<void>
  batch?(queries: readonly Query[]): Query
  readonly stats?: { readonly idle: number }
  readonly CLOSE: object
  readonly options: {
    readonly host: readonly string[]
    readonly port: readonly number[]
    readonly path: string | false
    readonly database: string
    readonly user: unknown
    readonly max: number | string
    readonly max_pipeline: number
    readonly connection: object
    backoff: unknown
    onclose?: ((connectionId: number) => void) | undefined
    readonly transform: {
      readonly column: { from?: (name: string) => string }
      readonly row: { readonly from?: unknown }
    }
  }
}

/** A query is lazy: it calls its `handler` when it is awaited. */
export interface Query extends PromiseLike<Rows> {
  catch<T>(failed: (error: unknown) => T): Promise<Rows | T>
  handler: (query: Query) => void
  handle(): unknown
  resolve(answer: unknown): void
  reject(error: unknown): void
  cancel(): unknown
  options: Record<string, unknown>
  strings: readonly string[]
  args: readonly unknown[]
  tagged: boolean
  executed: boolean
  active: boolean
  cancelled?: unknown
  isRaw?: boolean | 'values' | undefined
  streaming?: boolean | undefined
  onlyDescribe?: boolean | undefined
  forEachFn?: ((...args: unknown[]) => unknown) | undefined
  cursorFn?: (rows: unknown[]) => unknown
  cursorRows?: number
  /** From version 4 on. */
  parts?: readonly Query[]
  untransformed?: boolean | undefined
  ownParsers?: unknown
}

export interface Rows extends Array<unknown> {
  readonly command?: string | null
  readonly count?: number | null
  readonly columns?: readonly { readonly name: string; readonly type: number }[] | null
}

/** A query of the application with its final text. */
export interface Built {
  readonly query: Query
  readonly text: string
  readonly values: readonly unknown[]
  /** Makes a query that sends these values with `text`. */
  twin(on: Sql, text: string): Query
}

export type End<T> = (error: Error | null, answer?: T) => void

/** One connection, taken from the driver's pool. Nothing is sent on it after it was lost, cut or released. */
export interface Link {
  /** Makes its queries. */
  readonly sql: Sql
  /** As in `Wire`. */
  readonly status: string | undefined
  /** Calls `end` once. */
  send(query: Query, end: End<Rows>): void
  /** In one round trip, in version 3 only after BEGIN. After an error, a COMMIT among them commits nothing. */
  sendAll(queries: readonly Query[], end: End<readonly Rows[]>): void
  release(): void
  cut(): void
}

export interface Version {
  readonly major: 3 | 4
  take(sql: Sql): Promise<Link>
  idleCount(sql: Sql): number
  /** For each open connection that we have held: its wait for an answer, if it has one. */
  sessions(sql: Sql): readonly (Wait | undefined)[]
  /** Throws the driver's error for a value that cannot be sent. */
  build(query: Query, sql: Sql): Built
  /** Makes one of our statements, whose values are all of the type `UNKNOWN`. */
  own(on: Sql, text: string, values: readonly unknown[], isPrepared: boolean): Query
}

/**
 * The server infers the real type, and the driver asks no serializer. With type 0 it would ask that of the inferred type,
 * which encodes JSON twice and turns the text `true` into false.
 */
export const UNKNOWN = 705

/** An answer that the server has not sent. */
export function rowsOf(rows: unknown[], command: string | null | undefined): Rows {
  const count = rows.length === 0 ? null : rows.length
  return Object.defineProperties(rows, { command: { value: command }, count: { value: count } })
}

/** An error in the form of the driver's own. */
export function driverError(code: string, message: string): Error {
  return Object.assign(/* quotes data */ new Error(`${code}: ${message}`), { code })
}
