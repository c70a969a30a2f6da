/**
 * Store contract, shared types for removing expired rows. Each call is one batch in a short transaction of its own, by
 * the store's clock. Several purges may run at once. They skip locked rows, so a purge never waits, and holds up other
 * transactions for one batch at most. (I13, R40)
 *
 * @module
 */

/** One batch. */
export interface PurgeBatch {
  /** Milliseconds for which a row stays after its time. */
  readonly graceMs: number
  /** Most rows; 1 to 4_000. */
  readonly limit: number
  /**
   * The `after` of the previous batch. Continuing there avoids scanning deleted rows that an old snapshot keeps. Locked
   * rows that were skipped are left to the next purge.
   */
  readonly after?: string | undefined
}

export interface Purged {
  /** Rows removed. */
  readonly removed: number
  /** Where the next batch goes on; undefined = nothing more is due. */
  readonly after: string | undefined
}
