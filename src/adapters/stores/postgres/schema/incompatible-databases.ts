/**
 * Incompatible databases: they speak PostgreSQL's protocol without the behaviour that our guarantees rest on.
 *
 * @module
 */

import { inOwnWords } from '../../../../shared/error-name.ts'
import { type DatabaseAddress, serverAt } from '../connection/database-address.ts'
import type { PgClient } from '../connection/driver-types.ts'
import { owned } from '../connection/type-parsers.ts'
import { statements } from './migrate.sql.ts'

/** `version()` begins with `CockroachDB CCL v25.4.0` or `PostgreSQL 15.2-YB-2.25.1.0-b0`. */
const LOOK_ALIKES = [
  [
    /^CockroachDB /,
    'CockroachDB: it has no LISTEN, and before 2026 its advisory locks locked nothing, so duplicates could run at the same time',
  ],
  [
    /^PostgreSQL \S*-YB-/,
    'YugabyteDB: by default each connection caches numbers of a sequence, so the messages of one key would be published out of order',
  ],
] as const

/** @returns An error that names the database and the reason, or undefined for PostgreSQL. */
export async function incompatibleDatabaseError(
  client: PgClient,
  address: DatabaseAddress,
): Promise<Error | undefined> {
  const { rows } = await client.query(owned(statements('').product()))
  const found = LOOK_ALIKES.find(([pattern]) => pattern.test(String(rows[0]?.['version'])))
  if (found === undefined) return undefined
  const next = 'Use PostgreSQL itself; docs/databases/postgres.md shows how to grow beyond one server'
  return inOwnWords(new Error(`effectively-once cannot work with ${serverAt(address)}, which is ${found[1]}. ${next}`))
}
