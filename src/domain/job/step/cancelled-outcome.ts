/**
 * Cancelled outcome: the rejection that a cancel stores. ../cancel/outcome.ts adds the response of a request.
 *
 * @module
 */

import type { Outcome } from '../../../contracts/store/job/job-changes.ts'
import { randomUUID } from '../../../shared/crypto.ts'
import { encodeOutcome, OUTCOME_VERSION } from '../../operation/outcome.ts'
import { Ending } from '../../operation/work-result.ts'

/** The rejection of a cancelled operation. */
export interface Cancelled {
  readonly code: 'CANCELLED'
}

export const CANCELLED: Cancelled = { code: 'CANCELLED' }

/** It holds no data of users, so it is not encrypted. */
export function storedOutcome({ value, response }: Ending, retentionMs: number): Outcome {
  const encoded = { outcome: encodeOutcome(value), outcomeVersion: OUTCOME_VERSION }
  const kept = { response: response?.bytes, responseRetentionMs: response?.retentionMs }
  return { token: randomUUID(), state: 'rejected', ...encoded, ...kept, retentionMs }
}

export function outcomeOfCancelledJob(retentionMs: number): Outcome {
  return storedOutcome(new Ending('rejected', CANCELLED), retentionMs)
}
