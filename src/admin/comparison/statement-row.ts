/**
 * A row of a provider's statement.
 *
 * @module
 */

/** One movement of money, or one other thing that the provider has done. It needs `id`, `providerKey` or `reference`. */
export interface StatementRow {
  /** The provider's own id, such as `ch_3Mq`. */
  readonly id?: string | undefined
  /** The key that the provider got with our call. */
  readonly providerKey?: string | undefined
  /** Our own reference, such as the number of the order. */
  readonly reference?: string | undefined
  /** A decimal in whole units, with a point and without separators: `1234.50`, `-7`. */
  readonly amount?: string | undefined
  /** A code of ISO 4217. */
  readonly currency?: string | undefined
  /** Milliseconds since 1970. */
  readonly atMs?: number | undefined
  /** The row has only a date, so its time lies within the 24 hours after `atMs`. */
  readonly isDay?: boolean | undefined
  /** The line in the file, by which a difference names the row. */
  readonly line?: number | undefined
}
