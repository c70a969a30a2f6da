/**
 * Serialization failure retry: sends one of our statements again after a serialization failure.
 *
 * A single statement has the `default_transaction_isolation` of the database. If that is raised, concurrent statements fail
 * each other, and a plain repeat often fails again. The repeat is one string and so one round trip: a process that freezes
 * cannot keep its locks.
 *
 * @module
 */

import { sqlState } from './classify.ts'
import type { PgResult, PgStatement } from './driver-types.ts'
import { inlined } from './wire/inline-values.ts'

export function isSerializationFailure(error: unknown): boolean {
  return sqlState(error) === '40001'
}

export async function inReadCommitted(
  send: (statement: PgStatement) => Promise<PgResult>,
  statement: PgStatement,
): Promise<PgResult> {
  // The server runs the statements of one string in one transaction, and the driver answers with a list.
  const results = await send({ text: `set transaction isolation level read committed; ${inlined(statement)}` })
  return [results].flat().at(-1) as PgResult
}
