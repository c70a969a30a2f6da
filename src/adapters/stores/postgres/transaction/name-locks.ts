/**
 * Name locks: advisory locks of the transaction, taken before its gate.
 *
 * Above READ COMMITTED, the statement that takes a lock has already fixed the snapshot, which may miss the last holder's commit. So
 * the session keeps the locks while a new transaction begins. With AND CHAIN the session is never idle in between, so a pooler cannot
 * give it to another client, and closes it if we cut the connection after an error.
 *
 * @module
 */

import type { NameLocks } from '../../../../contracts/store/transaction/name-locks.ts'
import type { PgStatement } from '../connection/driver-types.ts'
import type { Prelude } from './gated-transaction.ts'
import { statements } from './name-locks.sql.ts'

const CHAIN: PgStatement = { text: 'rollback and chain' }

export function takingNames(names: NameLocks, schema: string, idleTimeoutMs: number): Prelude {
  const sql = statements(schema)
  const locks = `{${names.digests.map((digest) => BigInt.asIntN(64, BigInt(`0x${digest.slice(0, 16)}`))).join()}}`
  const values = { locks, limitMs: String(idleTimeoutMs) }
  return async (begin, send) => {
    const answer = (await send([begin, sql.try(values)]))[1]?.rows[0]?.['answer']
    names.areHeld = answer !== 'taken'
    if (!names.areHeld || answer === 'read committed') return
    await send([sql.toSession({ locks }), CHAIN, sql.toTransaction(values)])
  }
}
