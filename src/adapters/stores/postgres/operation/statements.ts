/**
 * Statements of the operation table. Each is prepared by name where the driver prepares; each is EXPLAINed by a test.
 *
 * @module
 */

import type { Attempt, NewRecord, UserStatement } from '../../../../contracts/store/operation.ts'
import type { PgStatement } from '../connection/handle.ts'
import { SchemaLocks } from '../connection/locks.ts'
import { statements } from './operation.sql.ts'
import { recordInsert } from './record.ts'
import { SingleStatements } from './single.ts'

/** Name of the constraint that is the arbiter: one record per operation. */
export const OPERATION_CONSTRAINT = 'operation_pkey'

export function operationStatements(schema: string): OperationStatements {
  const sql = statements(schema)
  const locks = new SchemaLocks(schema)
  const singles = new SingleStatements(schema)
  const keys = (attempt: Attempt) => {
    const { payload, key } = locks.of(attempt)
    return { id: attempt.id, payloadLock: payload, keyLock: key }
  }
  return {
    gate: (attempt, ms) => sql.gate({ ...keys(attempt), limitMs: String(ms) }),
    open: (ms) => sql.open({ limitMs: String(ms) }),
    record: (record) => recordInsert(sql, record, null),
    recordIf: (record, transactionId) => recordInsert(sql, record, transactionId),
    lookup: (ids) => sql.lookup({ ids }),
    running: (id) => sql.running(locks.keyParts(id)),
    token: (id) => sql.token({ id }),
    lockBoth: (attempt) => sql.lock(keys(attempt)),
    claim: (attempt) => sql.claim(keys(attempt)),
    removeExpired: (id) => sql.removeExpired({ id }),
    single: (record, user, bytesMax) => singles.of(record, user, bytesMax),
  }
}

export interface OperationStatements {
  /** BEGIN's companion: decides the attempt. */
  gate(attempt: Attempt, idleTimeoutMs: number): PgStatement
  /** The same without deciding (ungated). */
  open(idleTimeoutMs: number): PgStatement
  /** Writes the record; only for transactions in which no statement of the user ran. */
  record(record: NewRecord): PgStatement
  /** Writes the record while the transaction is still the one that was opened; otherwise no row. */
  recordIf(record: NewRecord, transactionId: string): PgStatement
  /** Live records, each with `standby`; one row without an id when there is none. */
  lookup(ids: readonly string[]): PgStatement
  /** Whether the lock of the operation's key is held. */
  running(id: string): PgStatement
  token(id: string): PgStatement
  /** Waits for both locks of the attempt: payload first, as every owner does. */
  lockBoth(attempt: Attempt): PgStatement
  claim(attempt: Attempt): PgStatement
  removeExpired(id: string): PgStatement
  /** The user's statement and the record as one statement. Throws a TypeError when it has fewer values than it asks for. */
  single(record: Omit<NewRecord, 'outcome'>, user: UserStatement, outcomeBytesMax: number): PgStatement
}
