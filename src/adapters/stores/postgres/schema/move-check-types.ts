/**
 * The checks that a worker, relay or consumer makes on a database that may have been moved or copied.
 * ../admin/move/store.ts implements them.
 *
 * @module
 */

import type { MoveStore } from '../../../../contracts/store/admin/after-database-move.ts'
import type { PgResult, PgStatement } from '../connection/driver-types.ts'

export type Send = (statement: PgStatement) => Promise<PgResult>
/** A pattern for the names of our tables. */
export type Tables = '%' | 'outbox%' | 'inbox%'

export interface MoveChecks extends Pick<MoveStore, 'adopt'> {
  readonly ownEnvironment: string | undefined
  /** Refuses hidden rows and another environment, and lifts sequences that are behind. */
  admit(tables: Tables): Promise<void>
  /** The first process with an environment gives its name to the database. Sends nothing if this store has none. */
  requireEnvironment(): Promise<void>
  /** READ COMMITTED, so that a statement sees the rows that were committed while it waited for a lock. */
  transaction<T>(work: (send: Send) => Promise<T>): Promise<T>
}
