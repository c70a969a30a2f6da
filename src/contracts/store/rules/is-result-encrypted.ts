/**
 * Reads the `resultVersion` of a step.
 *
 * @module
 */

import { ENCRYPTED, FAILURE_VERSION } from '../job/job-store.ts'
import { SIGNAL_VERSION } from '../job/signal.ts'

export function isEncryptedResult(resultVersion: number): boolean {
  return resultVersion >= ENCRYPTED && (resultVersion < FAILURE_VERSION || resultVersion > SIGNAL_VERSION)
}
