/**
 * Record: the outcome of an operation as a row of the operation table, and back.
 *
 * @module
 */

import type { NewRecord } from '../../../../contracts/store/operation.ts'
import type { PgStatement } from '../connection/handle.ts'
import type { Statements } from './operation.sql.ts'

/** Whether the record has the values that `operation.record_usual` writes as constants. */
export function isUsual({ state, fingerprint, outcomeVersion, response }: Omit<NewRecord, 'outcome'>): boolean {
  const isPlainHash = fingerprint.mode === 'canonical' && fingerprint.keyId === null
  return state === 'succeeded' && isPlainHash && outcomeVersion === 1 && response === undefined
}

/** Writes the record only in the transaction with this id; null if BEGIN travels in the same batch. */
export function recordInsert(sql: Statements, record: NewRecord, transactionId: string | null): PgStatement {
  const { id, token, scope, outcome, retentionMs, response } = record
  const fingerprint = record.fingerprint.value
  if (transactionId !== null && isUsual(record)) {
    return sql.recordUsual({ id, token, fingerprint, scope, outcome, retentionMs, transactionId })
  }
  return sql.record({
    id,
    token,
    state: record.state,
    fingerprintMode: record.fingerprint.mode,
    fingerprintKey: record.fingerprint.keyId,
    fingerprint,
    scope,
    outcomeVersion: record.outcomeVersion,
    outcome,
    retentionMs,
    response: response ?? null,
    responseRetentionMs: response === undefined ? null : (record.responseRetentionMs ?? 0),
    transactionId,
  })
}
