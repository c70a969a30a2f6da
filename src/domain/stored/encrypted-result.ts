/**
 * Reads the `resultVersion` of a step.
 *
 * @module
 */

import { ENCRYPTED, FAILURE_VERSION } from '../../contracts/store/job/job-store.ts'
import { RESTORED_VERSION } from '../../contracts/store/job/lost-window.ts'

export function isEncryptedResult(resultVersion: number): boolean {
  return resultVersion >= ENCRYPTED && (resultVersion < FAILURE_VERSION || resultVersion > RESTORED_VERSION)
}
