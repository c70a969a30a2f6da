/**
 * Known: what an owner knows about its effect at one moment.
 *
 * Instants are monotonic ones of this process, derived from ages that the store has told.
 *
 * @module
 */

import { LOOKS_REFUTED, type StepState, type StoredEffect } from '../../contracts/store/job.ts'
import type { SpoiledKey } from './decide.ts'

export interface Known {
  attempts: number
  keyGeneration: number
  looks: number
  providerKey: string
  firstAttemptMs: number
  lastAttemptMs: number
  unknownSinceMs: number | null
  doubt: boolean
  /** It is proven that nothing has happened so far. */
  proven: boolean
  keySpoiled: SpoiledKey | false
}

/** After the intent was written by this owner: its first attempt is counted and has not started. */
export function beginning(providerKey: string): Known {
  const now = performance.now()
  return {
    attempts: 1,
    keyGeneration: 0,
    looks: 0,
    providerKey,
    firstAttemptMs: now,
    lastAttemptMs: now,
    unknownSinceMs: null,
    doubt: false,
    proven: false,
    keySpoiled: false,
  }
}

/**
 * What an earlier owner left: its last attempt may have happened, unless it is proven that it has not.
 *
 * @param looks - How often "not applied" has to be said.
 */
export function resumed(effect: StoredEffect, state: StepState, looks: number): Known {
  const now = performance.now()
  return {
    attempts: effect.attempts,
    keyGeneration: effect.keyGeneration,
    looks: effect.looks,
    providerKey: effect.providerKey,
    firstAttemptMs: now - effect.firstAttemptAgeMs,
    lastAttemptMs: now - effect.lastAttemptAgeMs,
    unknownSinceMs: effect.unknownAgeMs === null ? null : now - effect.unknownAgeMs,
    doubt: effect.looks < looks,
    proven: effect.looks >= looks,
    // Keyed, it became unknown because a repeat with this key was of no use any more; nor is it now. (B86) Otherwise nobody
    // has tried, and the provider may know the key as that of what has happened.
    keySpoiled:
      state === 'unknown' && (effect.delivery !== 'keyed' || effect.looks === LOOKS_REFUTED ? 'applied' : 'useless'),
  }
}
