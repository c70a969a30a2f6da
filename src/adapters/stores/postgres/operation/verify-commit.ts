/**
 * Verify commit: decides whether a COMMIT whose answer was lost has taken place.
 *
 * Reading again is not enough: the COMMIT may still be on its way. So the reader first waits for the attempt's own
 * advisory locks, which the old transaction holds until it is over, and reads in a NEW statement (fresh snapshot).
 *
 * @module
 */

import type { Attempt, CommitVerdict } from '../../../../contracts/store/operation/operation-store.ts'
import { bounded, pause } from '../../../../shared/waiting.ts'
import type { Locks } from '../connection/advisory-locks.ts'
import { classify } from '../connection/classify.ts'
import type { Connections } from '../connection/connection-limiter.ts'
import type { DatabaseAddress } from '../connection/database-address.ts'
import type { PgClient } from '../connection/driver-types.ts'
import { toOnceError } from '../connection/errors.ts'
import { owned } from '../connection/type-parsers.ts'
import type { Statements } from './operation.sql.ts'

/** Pause between tries while the database cannot be reached, milliseconds. */
const RETRY_PAUSE_MS = 100

/** Decides within `boundMs`, or answers `unresolved`. */
export async function verifyCommit<C extends PgClient>(
  connections: Connections<C>,
  sql: Statements,
  attempt: Attempt & Locks,
  boundMs: number,
  address: DatabaseAddress,
): Promise<CommitVerdict> {
  const deadline = performance.now() + boundMs
  for (;;) {
    const left = Math.ceil(deadline - performance.now())
    if (left <= 0) return 'unresolved'
    const verdict = await bounded(tryOnce(connections, sql, attempt, left, address), left + RETRY_PAUSE_MS)
    if (verdict.kind === 'done' && verdict.value !== 'again') return verdict.value
    await pause(Math.min(RETRY_PAUSE_MS, left))
  }
}

async function tryOnce<C extends PgClient>(
  connections: Connections<C>,
  sql: Statements,
  attempt: Attempt & Locks,
  lockTimeoutMs: number,
  address: DatabaseAddress,
): Promise<CommitVerdict | 'again'> {
  try {
    return await connections.use(
      lockTimeoutMs + RETRY_PAUSE_MS,
      async (client) => {
        await client.query({
          text: `begin isolation level read committed; set local lock_timeout = ${lockTimeoutMs}`,
        })
        await client.query(sql.lock(attempt))
        const { rows } = await client.query(owned(sql.token(attempt)))
        await client.query({ text: 'rollback' })
        const { token, standby } = rows[0] ?? {}
        // A standby may not have heard of the commit yet.
        if (standby !== false) {
          connections.refusesWrites(client)
          return 'again'
        }
        if (token === null) return 'notCommitted'
        return token === attempt.token ? 'committed' : 'other'
      },
      true,
    )
  } catch (error) {
    if (classify(error) === 'schema') throw toOnceError(error, 'checking a commit', address)
    return 'again'
  }
}
