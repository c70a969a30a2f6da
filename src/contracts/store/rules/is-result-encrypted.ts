/**
 * Reads the `resultVersion` of a step.
 *
 * @module
 */

import { ENCRYPTED, FAILURE_VERSION } from '../job/job-store.ts'
import { ROUND_VERSION } from '../job/signal.ts'

export function isEncryptedResult(resultVersion: number): boolean {
  return resultVersion >= ENCRYPTED && (resultVersion < FAILURE_VERSION || resultVersion > ROUND_VERSION)
}
