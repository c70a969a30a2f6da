/**
 * Distinguishes a record with an outcome from an unfinished one.
 *
 * @module
 */

import type { FoundRecord, OperationRecord } from '../../contracts/store/operation/operation-store.ts'

export function isFinished(record: FoundRecord): record is OperationRecord {
  return record.state === 'succeeded' || record.state === 'rejected'
}
