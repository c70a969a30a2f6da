/**
 * Identify and fingerprint: the attempt of a caller, with the members of its payload if `secrets` or `ignoreMembers` need them.
 *
 * @module
 */

import type { Attempt } from '../../contracts/store/operation/operation-store.ts'
import { canonicalPayload } from '../../fingerprint/canonical-value.ts'
import { type Fingerprint, fingerprint } from '../../fingerprint/fingerprint.ts'
import { checkedPaths } from '../../fingerprint/members/ignore-members-option.ts'
import { payloadFingerprint } from '../../fingerprint/members/payload.ts'
import { sameBytes } from '../../shared/bytes-equal.ts'
import type { Engine } from './engine.ts'
import { refuseWrongPartition } from './missing-store-parts.ts'
import { newAttempt, type Operation } from './operation.ts'

let noPayload: Fingerprint | undefined

/**
 * @param kind - Of a job. It is part of the fingerprint, so another kind under this key is a mismatch even after the job has ended.
 */
export function firstAttempt(
  { secrets, traits }: Pick<Engine<unknown>, 'secrets' | 'traits'>,
  operation: Operation,
  kind?: string,
): Attempt {
  const whole =
    kind === undefined ? operation : ({ ...operation, payload: { kind, payload: operation.payload } } as Operation)
  const attempt = newAttempt(whole)
  refuseWrongPartition(traits, 'An operation', attempt.partition)
  const { payload, ignoreMembers } = operation
  const paths = ignoreMembers === undefined ? undefined : checkedPaths('ignoreMembers', ignoreMembers)
  const print =
    payload === undefined || (secrets ?? paths) === undefined
      ? attempt.fingerprint
      : payloadFingerprint(attempt.fingerprint, canonicalPayload(payload), paths, kind)
  // Null hides nothing, and a job's key usually follows from its payload. So neither fingerprint is stored under the key.
  const isPlain = kind !== undefined || sameBytes(print.value, (noPayload ??= fingerprint(null)).value)
  const key = isPlain ? undefined : operation.key
  // A spread copy that gains a member gets a hidden class of its own, which slows every later reader. Only the caller's object needs one.
  const asked = payload === undefined ? { ...print, key } : Object.assign(print, { key })
  return Object.assign(attempt, { fingerprint: asked })
}
