/**
 * Store contract, repeats: how often an operation or a message came again. No guarantee depends on these rows.
 *
 * @module
 */

import type { PurgeBatch, Purged } from './purge.ts'

/** One row exists for each `id`, `part`, `event` and `name`. It holds no key and no payload. */
interface Counted {
  /** A UUID. */
  readonly id: string
  readonly part: string
  readonly event: string
  /** The consumer, or empty. */
  readonly name: string
  readonly count: number
}

export interface NewRepeats extends Counted {
  /** Whole milliseconds since the first and the last of these repeats. */
  readonly firstAgeMs: number
  readonly lastAgeMs: number
}

export interface RepeatRow extends Counted {
  /** By the store's clock, milliseconds since 1970. */
  readonly firstAtMs: number
  readonly lastAtMs: number
}

export interface RepeatStore {
  /** False if `add` would now take a connection that a request may need. */
  hasRoom(): boolean
  /**
   * Adds to the counts outside any transaction of the application. No two of `rows` are the same row.
   *
   * @throws {OnceError} SCHEMA_MISSING if the table or a right is missing, as do the other methods; STORE_UNAVAILABLE.
   */
  add(rows: readonly NewRepeats[]): Promise<void>
  read(ids: readonly string[], limit: number): Promise<readonly RepeatRow[]>
  /** Removes rows whose last repeat is older than `graceMs`. */
  purge(batch: PurgeBatch): Promise<Purged>
}
