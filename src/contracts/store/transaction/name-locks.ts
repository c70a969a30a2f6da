/**
 * Store contract: the locks of `serializeBy`. Every store with jobs has them.
 *
 * @module
 */

/**
 * The question of a guarded transaction also tries to take these locks, and never waits for one. They are global to the database,
 * and last until the transaction ends. The work sees every commit of an earlier holder, at each isolation level.
 *
 * The caller sends the question first, with `ask`. The verdict does not depend on the locks.
 */
export interface NameLocks {
  /** The SHA-256 of each name, in hex digits, sorted and distinct. */
  readonly digests: readonly string[]
  /** Set by the store before a verdict that allows the work. If it is false, the caller rolls back. */
  areHeld?: boolean
}
