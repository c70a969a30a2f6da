/**
 * Encrypted: the payloads, results and outcomes of routes and kinds with `encryption`. Each text is bound to its place.
 *
 * @module
 */

import type { Ended } from '../../../contracts/store/job/family.ts'
import type { StepRecord } from '../../../contracts/store/job/job-store.ts'
import { ENCRYPTED, NO_RESULT } from '../../../contracts/store/job/step-formats.ts'
import type { OperationRecord } from '../../../contracts/store/operation/operation-store.ts'
import type { KeyRing } from '../../../encryption/key-ring.ts'
import { decryptText, encryptText, isEncrypted } from '../../../encryption/text.ts'
import type { FingerprintSecrets } from '../../../fingerprint/stored.ts'
import { OnceError } from '../../../shared/errors.ts'
import type { EncodedOutcome } from '../../operation/outcome.ts'
import { type HashedResult, idHashOf, NO_TEXT } from '../../stored/call-hashes.ts'

/** How an operation's data is encrypted. */
export interface Encryption {
  readonly ring: KeyRing
  /** false: the outcome is a route's summary of its answer, which is read before rights are checked. */
  readonly outcome: boolean
  /** Of a kind with its own keys, in place of those of `createOnce`. */
  readonly secrets?: FingerprintSecrets | undefined
}

type Result = Pick<StepRecord, 'result' | 'resultVersion'>

export const payloadPlace = (kind: string, scope: string): string => `payload ${kind} ${scope}`
export const outcomePlace = (id: string): string => `outcome ${id}`
export const stepPlace = (part: 'result' | 'request' | 'hash' | 'facts', id: string, name: string): string =>
  `${part} ${id} ${name}`

/** The result of a call, with the hash that a store cannot make from encrypted text. */
export function encryptedAnswer(answer: Result, id: string, name: string, ring: KeyRing): Result & HashedResult {
  return {
    ...encryptedResult(answer, id, name, ring),
    idHash: idHashOf(answer, ring.keys.get(ring.current)) ?? NO_TEXT,
  }
}

export function encryptedResult({ result, resultVersion }: Result, id: string, name: string, ring: KeyRing): Result {
  if (resultVersion === NO_RESULT) return { result, resultVersion }
  const place = stepPlace('result', id, name)
  return { result: encryptText(result, place, ring), resultVersion: resultVersion + ENCRYPTED }
}

export function encryptedOutcome(
  { outcome, outcomeVersion }: EncodedOutcome,
  id: string,
  ring: KeyRing,
): EncodedOutcome {
  if (outcomeVersion === NO_RESULT) return { outcome, outcomeVersion }
  return { outcome: encryptText(outcome, outcomePlace(id), ring), outcomeVersion: outcomeVersion + ENCRYPTED }
}

/** The record with its outcome decrypted. @throws {OnceError} SECRET_MISSING, RESULT_UNAVAILABLE. */
export function decryptedRecord<Stored extends Ended & Pick<OperationRecord, 'unreadable'>>(
  record: Stored,
  encryption: Encryption | undefined,
): Stored {
  const { id, state, outcome, outcomeVersion } = record
  if (encryption?.outcome !== true || record.unreadable === null) return record
  if (outcome !== null && outcomeVersion >= ENCRYPTED) {
    const plain = decryptText(outcome, outcomePlace(id), encryption.ring)
    return { ...record, outcome: plain, outcomeVersion: outcomeVersion - ENCRYPTED, unreadable: null }
  }
  // A rejection can be ours: a job that a newer one has replaced.
  if (encryption.ring.refusePlain && state === 'succeeded' && outcomeVersion > NO_RESULT) {
    throw new OnceError('RESULT_UNAVAILABLE', 'the outcome is not encrypted, and refusePlain is set')
  }
  return record
}

/** Not bound to the operation's id: with `whenExists: 'latest'` the store gives a job another one. */
export function encryptedPayload(payload: string | null, kind: string, scope: string, { ring }: Encryption): string {
  return encryptText(payload, payloadPlace(kind, scope), ring)
}

/** @throws {OnceError} SECRET_MISSING, RESULT_UNAVAILABLE. */
export function decryptedPayload(
  { payload, kind, scope }: { readonly payload: string | null; readonly kind: string | null; readonly scope: string },
  encryption: Encryption | undefined,
): string | null {
  if (isEncrypted(payload)) return decryptText(payload, payloadPlace(kind ?? '', scope), encryption?.ring)
  if (encryption?.ring.refusePlain !== true) return payload
  throw new OnceError('RESULT_UNAVAILABLE', 'the stored job is not encrypted, and refusePlain is set')
}
