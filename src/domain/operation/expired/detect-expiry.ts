/**
 * Detect expiry: notices a key that is older than its retention. ./expired-key.ts deals with it.
 *
 * @module
 */

import type { Attempt } from '../../../contracts/store/operation/operation-store.ts'
import { isPastRetention } from '../../retention/key-age.ts'
import type { ExpirySettings } from '../../retention/late-repeat-options.ts'
import type { Engine } from '../engine.ts'
import { requirePart } from '../missing-store-parts.ts'
import { nowOf } from '../optional-store-methods.ts'
import { type Expired, type Found, settleExpired } from './expired-key.ts'

/** Undefined if the key has no time, is young enough, or `whenExpired` ignores it. */
export function expiredOf<Tx>(engine: Engine<Tx>, attempt: Attempt, settings: ExpirySettings): Expired<Tx> | undefined {
  if (attempt.made === undefined || settings.whenExpired === 'ignore') return undefined
  const ageMs = nowOf(engine.store) - attempt.made.atMs
  return isPastRetention(ageMs, settings.retentionMs) ? { engine, attempt, settings, ageMs } : undefined
}

/** Calls `settle`, after `whenExpired` has allowed it. */
export function unlessExpired<Tx>(
  engine: Engine<Tx>,
  attempt: Attempt,
  settings: ExpirySettings,
  settle: () => Promise<Found>,
): Promise<Found> {
  if (settings.whenExpired === 'keep') requirePart(engine.parts, "whenExpired: 'keep'", 'jobs')
  const expired = expiredOf(engine, attempt, settings)
  return expired === undefined ? settle() : settleExpired(expired, settle)
}
