/**
 * Reads the data and the steps that a caller has left (../../operation/unfinished-request-data.ts).
 *
 * @module
 */

import type { JobRecord, StepRecord } from '../../../contracts/store/job/job-store.ts'
import type { KeyRing } from '../../../encryption/key-ring.ts'
import { decryptText, isEncrypted } from '../../../encryption/text.ts'
import { OnceError } from '../../../shared/errors.ts'
import { type CallerData, callerPlace, type StoredCaller } from '../../operation/unfinished-request-data.ts'
import { isEncryptedResult } from '../../stored/encrypted-result.ts'
import { stepPlace } from '../encryption/encrypted.ts'

/** Empty if an earlier release stored the operation. @throws {OnceError} RESULT_UNAVAILABLE. */
export function callerOf({ payload }: JobRecord): StoredCaller {
  try {
    return { ...(JSON.parse(payload ?? '{}') as StoredCaller) }
  } catch {
    throw new OnceError('RESULT_UNAVAILABLE', 'The stored operation cannot be read')
  }
}

/** @throws {OnceError} SECRET_MISSING, RESULT_UNAVAILABLE. */
export function dataOf(id: string, caller: StoredCaller, ring: KeyRing | undefined): CallerData {
  if (caller.encrypted === undefined) return caller
  return JSON.parse(decryptText(caller.encrypted, callerPlace(id), ring) ?? '{}') as CallerData
}

/** Before its first call or transaction, a handler may not have checked the request or the caller's rights. */
export function hasBegun(steps: readonly StepRecord[]): boolean {
  return steps.some(({ type }) => type !== 'memo')
}

/** One encrypted text of the operation, which shows its keys; undefined if the operation is not encrypted. */
export function encryptedPart(
  id: string,
  { encrypted }: StoredCaller,
  steps: readonly StepRecord[],
): { readonly text: string; readonly place: string } | undefined {
  if (encrypted !== undefined) return { text: encrypted, place: callerPlace(id) }
  for (const { name, effect, result, resultVersion } of steps) {
    if (isEncrypted(effect?.requestHash)) return { text: effect.requestHash, place: stepPlace('hash', id, name) }
    if (result !== null && isEncryptedResult(resultVersion))
      return { text: result, place: stepPlace('result', id, name) }
  }
  return undefined
}
