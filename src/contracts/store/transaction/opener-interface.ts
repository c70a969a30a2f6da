/**
 * Store contract: how the part of a store opens a guarded transaction.
 *
 * @module
 */

/** The part of a store that opens guarded transactions for a `Subject`: an attempt, messages or a lease. */
export interface Opens<Subject, Options, Transaction> {
  /** Takes a connection, within a time limit, and prepares the transaction. Absent in stores written for release 0.1.0. */
  openGuarded?(subject: Subject, options: Options): Promise<Transaction>
  /** Set with `openGuarded` to the store's own `open` or `openStep`. If a wrapper replaces that method, it is called instead. */
  readonly ownOpen?: unknown
}
