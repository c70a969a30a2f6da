/**
 * Identify and fingerprint: the attempt of a caller, with the members of its payload if `secrets` or `ignoreMembers` need them.
 *
 * @module
 */

import type { Attempt } from '../../contracts/store/operation/operation-store.ts'
import { canonicalPayload } from '../../fingerprint/canonical-value.ts'
import { checkedPaths } from '../../fingerprint/members/ignore-members-option.ts'
import { payloadFingerprint } from '../../fingerprint/members/payload.ts'
import type { Engine } from './engine.ts'
import { refuseWrongPartition } from './missing-store-parts.ts'
import { newAttempt, type Operation } from './operation.ts'

/**
 * @param kind - Of a job. It is part of the fingerprint, so another kind under this key is a mismatch even after the job has ended.
 */
export function firstAttempt(
  { secrets, reporter, traits }: Pick<Engine<unknown>, 'secrets' | 'reporter' | 'traits'>,
  operation: Operation,
  kind?: string,
): Attempt {
  const whole =
    kind === undefined ? operation : ({ ...operation, payload: { kind, payload: operation.payload } } as Operation)
  const attempt = newAttempt(whole, reporter)
  refuseWrongPartition(traits, 'An operation', attempt.partition)
  const { payload, ignoreMembers } = operation
  const paths = ignoreMembers === undefined ? undefined : checkedPaths('ignoreMembers', ignoreMembers)
  if (payload === undefined || (secrets ?? paths) === undefined) return attempt
  return { ...attempt, fingerprint: payloadFingerprint(attempt.fingerprint, canonicalPayload(payload), paths, kind) }
}
