/**
 * After database move: the acts that an operator needs after the database was moved, upgraded or copied.
 *
 * @module
 */

import type { Act } from '../admin-act.ts'

/** The result of `once.admin.adopt`. */
export interface Adoption {
  /** `unchanged`: nothing had to be done. `busy`: other transactions held locks, and nothing was changed. */
  readonly answer: 'adopted' | 'unchanged' | 'busy'
  /** Tables whose sequences were behind their rows. */
  readonly lifted: readonly string[]
  /** Rows that were written after the move and are now in order again. */
  readonly renumbered: number
}

/** The result of `once.admin.resetCopy`. */
export interface CopyReset {
  /**
   * Only `reset` changes something. `unchanged`: the database already belongs to this environment. `inUse`: a relay or a job
   * holds a lease, or a worker or consumer looks for work, so this may be the original.
   * `busy`: other transactions held locks.
   */
  readonly answer: 'reset' | 'dryRun' | 'unchanged' | 'inUse' | 'busy'
  /** Unpublished messages that were deleted, or would be. */
  readonly outbox: number
  /** Messages that wait for a consumer or listener, or are in quarantine. */
  readonly inbox: number
  /** Unfinished jobs and operations. */
  readonly operations: number
}

export interface MoveStore {
  /** @throws {OnceError} SCHEMA_MISSING if the database hides rows from this role, so that an answer would be incomplete. */
  requireAllRows(): Promise<void>
  /** Makes this database the original, in one transaction. With `environment` it gets that name. */
  adopt(act: Act, environment: string | undefined): Promise<Adoption>
  /** Deletes the unfinished work of the original and adopts the database, in one transaction. */
  resetCopy(act: Act, environment: string, dryRun: boolean): Promise<CopyReset>
}
