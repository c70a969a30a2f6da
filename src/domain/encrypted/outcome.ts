/**
 * Outcomes on their way into and out of an encrypted store.
 *
 * A look-up never fails because of the outcome: most callers only need the state, and a caller with another payload must
 * get its mismatch. The error travels with the record, and is thrown when the outcome is decoded.
 *
 * @module
 */

import { ENCRYPTED, NO_RESULT } from '../../contracts/store/job/step-formats.ts'
import type {
  FoundRecord,
  NewRecord,
  OperationStore,
  StatementResult,
  UserStatement,
} from '../../contracts/store/operation/operation-store.ts'
import type { KeyRing } from '../../encryption/key-ring.ts'
import { isOnceError, OnceError } from '../../shared/errors.ts'
import { decryptedRecord, encryptedOutcome } from '../job/encryption/encrypted.ts'
import { isFinished } from '../operation/is-finished.ts'
import { PROGRESS_SCOPE } from '../progress/stream-identity.ts'

/** An outcome that a kind has encrypted with its own keys stays as it is. */
export function encryptedRecord(record: NewRecord, ring: KeyRing): NewRecord {
  const isPlain = record.outcomeVersion > NO_RESULT && record.outcomeVersion < ENCRYPTED
  return isPlain && !isOwn(record) ? { ...record, ...encryptedOutcome(record, record.id, ring) } : record
}

export function decryptedFound(record: FoundRecord | undefined, ring: KeyRing): FoundRecord | undefined {
  if (record === undefined || !isFinished(record) || isOwn(record)) return record
  try {
    return decryptedRecord(record, { ring, outcome: true })
  } catch (error) {
    if (!isOnceError(error)) throw error
    return { ...record, unreadable: error }
  }
}

/** A step of a schedule or a stream has no value. Processes with and without the key compete for it during a deploy. */
function isOwn({ scope }: FoundRecord): boolean {
  return scope.startsWith(`["${PROGRESS_SCOPE}",`)
}

/** `once.statement` normally stores its rows without this process seeing them first. */
export async function runEncrypted<Tx>(
  store: OperationStore<Tx>,
  record: Omit<NewRecord, 'outcome'>,
  statement: UserStatement,
  bytesMax: number,
  ring: KeyRing,
): Promise<StatementResult> {
  if (store.statementThen === undefined) {
    throw new TypeError('this store cannot encrypt the rows of once.statement; use once.transaction')
  }
  return await store.statementThen(statement, (outcome) => {
    if (Buffer.byteLength(outcome) > bytesMax) {
      throw new OnceError('OUTCOME_TOO_LARGE', `The rows have more than ${bytesMax} bytes (outcomeBytesMax)`)
    }
    return encryptedRecord({ ...record, outcome }, ring)
  })
}
