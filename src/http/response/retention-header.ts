/**
 * Retention header: for how many more seconds a repeat of this request is recognised. A duration, so that the caller's clock
 * does not matter.
 *
 * @module
 */

import type { NewRecord, OperationRecord } from '../../contracts/store/operation/operation-store.ts'
import { type HeaderList, RECORDED } from './response.ts'

export function retentionHeader(ms: number | undefined): HeaderList {
  return ms === undefined ? [] : [['idempotency-retention', String(Math.max(0, Math.floor(ms / 1_000)))]]
}

/** The headers of a response that has just been recorded. */
export function recordedHeaders(retentionMs: number): HeaderList {
  return [[RECORDED, 'true'], ...retentionHeader(retentionMs)]
}

/** A caller that has waited in this process gets the record as it was written. A store of a user may not know the time. */
export function retentionOfRecord(record: OperationRecord & Partial<Pick<NewRecord, 'retentionMs'>>): HeaderList {
  return retentionHeader(record.retentionLeftMs ?? record.retentionMs)
}
