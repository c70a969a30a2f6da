/**
 * Failure detail: the entry of a failed attempt in the history. The operation's `reason` stays bare, because programs compare it.
 *
 * @module
 */

import type { Release } from '../../../contracts/store/job/job-store.ts'
import { encryptedDetails } from '../../../encryption/error-details.ts'
import type { KeyRing } from '../../../encryption/key-ring.ts'
import { detailsOf } from '../../../shared/error-details.ts'
import { sourceOf } from '../../../shared/error-source.ts'
import { originalOf } from '../../../shared/on-error.ts'
import { EffectRefused } from '../../effect/refused-error.ts'
import { Suspended } from '../../effect/suspended.ts'
import { isGivenBack } from '../../lease/release-without-failure.ts'
import { LeftToCaller } from '../../operation/unfinished-request-data.ts'
import { failureText, withPlace } from '../../stored/failure-text.ts'

/** Leaves room for the place in an encrypted summary. */
const REASON_CHARS_MAX = 150

/** Whether the handler has failed, and not one of its calls. */
export function isHandlersError({ failed }: Release, cause: unknown): boolean {
  const isOurs = cause instanceof Suspended || cause instanceof EffectRefused || cause instanceof LeftToCaller
  return failed && !isOurs && !isGivenBack(cause)
}

/** @param ring - That of the payload. */
export function withDetail(release: Release, cause: unknown, hasDetails: boolean, ring: KeyRing | undefined): Release {
  if (!(cause instanceof Suspended || isHandlersError(release, cause))) return release
  const original = originalOf(cause)
  const error = original instanceof Suspended ? original.cause : original
  if (error === undefined) return release
  const summary = withPlace(release.reason.slice(0, REASON_CHARS_MAX).toWellFormed(), sourceOf(error))
  return { ...release, detail: failureText(summary, hasDetails ? encryptedDetails(detailsOf(error), ring) : undefined) }
}
