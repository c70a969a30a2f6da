/**
 * Lost commits: those that a fail-over or a restore has taken back. The store notices and lists them by itself.
 *
 * @module
 */

import type { Act } from '../admin-act.ts'

/** The window of one loss, in ISO 8601 and by the database's clock. */
export interface Loss {
  /** The last time that the database is known to have stored. Null in some entries of release 0.6.0. */
  readonly from: string | null
  /** The first attempt to claim work on the new server. */
  readonly to: string
  /** A standby was promoted, and no process could tell whether it had every commit. No call is in doubt. */
  readonly possible?: true
}

/** The check of a new server takes three seconds if every process lives. Health and `list` name a longer one. */
export const CHECK_LASTS_MS = 5_000

/** An optional part of a store. */
export interface LostCommits {
  /** The losses that no person has accepted, oldest first. */
  open(): Promise<readonly (Loss & { readonly ageMs: number })[]>
  /** For how long claims have waited for the check of a new server. Undefined if they do not wait. */
  checkMs(): Promise<number | undefined>
  /** Takes the loss that ends at `to` off the list, and writes to the audit log. False if there is none. */
  accept(to: string, act: Act): Promise<boolean>
}
