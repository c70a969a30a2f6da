/**
 * Reads the `resultVersion` of a step.
 *
 * @module
 */

import { ENCRYPTED, FAILURE_VERSION, GIVEN_UP_VERSION } from '../../contracts/store/job/step-formats.ts'
import { MARK_VERSION } from './marks.ts'

export function isEncryptedResult(resultVersion: number): boolean {
  if (resultVersion === MARK_VERSION) return false
  return resultVersion >= ENCRYPTED && (resultVersion < FAILURE_VERSION || resultVersion > GIVEN_UP_VERSION)
}
