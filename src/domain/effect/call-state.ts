/**
 * Call state: an owner's knowledge of its effect, and how each event changes it. Pure: no clock, no I/O.
 *
 * Instants are on this process's monotonic clock. Those of an earlier owner are derived from the ages that the store returns.
 *
 * @module
 */

import type { StoredEffect } from '../../contracts/store/job/job-store.ts'
import { LOOKS_PROVEN, LOOKS_REFUTED } from '../../contracts/store/job/step-formats.ts'
import { type StepState } from '../../contracts/store/job/step-state.ts'
import type { Classified } from '../provider/index.ts'
import { aftermath, type SpoiledKey } from './next-action.ts'

export interface CallState {
  readonly attempts: number
  readonly keyGeneration: number
  readonly looks: number
  readonly providerKey: string
  readonly firstAttemptMs: number
  readonly lastAttemptMs: number
  readonly unknownSinceMs: number | null
  readonly doubt: boolean
  /** It is proven that no attempt so far was applied. */
  readonly proven: boolean
  /** The provider's refusal is final. */
  readonly refused: boolean
  readonly keySpoiled: SpoiledKey | false
}

export type EffectEvent =
  /** The store counted another attempt. Its call follows. */
  | { readonly kind: 'counted'; readonly atMs: number }
  /** The store refused the attempt, because the key is too old by the database's clock. */
  | { readonly kind: 'keyExpired' }
  | { readonly kind: 'newKey'; readonly providerKey: string; readonly atMs: number }
  /** The application's own key is sent again where a derived one would be replaced. */
  | { readonly kind: 'keyKept' }
  | { readonly kind: 'failed'; readonly failure: Pick<Classified, 'kind' | 'decides'> }
  /** `reconcile` returned "not applied": once more, or often enough to be believed. */
  | { readonly kind: 'looked' | 'proven' }

export function after(known: CallState, event: EffectEvent): CallState {
  switch (event.kind) {
    case 'counted':
      return { ...known, attempts: known.attempts + 1, looks: 0, lastAttemptMs: event.atMs }
    case 'keyExpired':
      return { ...known, firstAttemptMs: Number.NEGATIVE_INFINITY }
    case 'newKey': {
      const { providerKey, atMs } = event
      return { ...known, providerKey, keyGeneration: known.keyGeneration + 1, keySpoiled: false, firstAttemptMs: atMs }
    }
    case 'keyKept':
      return { ...known, keySpoiled: false }
    case 'failed': {
      const { kind, decides } = event.failure
      const { refused, doubt, keySpoiled } = aftermath(kind, decides, known.doubt, known.proven)
      const looks = kind === 'applied' ? LOOKS_REFUTED : known.looks
      const proven = known.proven && !doubt
      return { ...known, refused, doubt, proven, looks, keySpoiled: known.keySpoiled || keySpoiled }
    }
    case 'looked':
      return { ...known, looks: known.looks + 1 }
    case 'proven':
      return { ...known, looks: LOOKS_PROVEN, doubt: false, proven: true }
  }
}

/** After the intent was written by this owner: its first attempt is counted and has not started. */
export function beginning(providerKey: string, nowMs: number): CallState {
  return {
    attempts: 1,
    keyGeneration: 0,
    looks: 0,
    providerKey,
    firstAttemptMs: nowMs,
    lastAttemptMs: nowMs,
    unknownSinceMs: null,
    doubt: false,
    proven: false,
    refused: false,
    keySpoiled: false,
  }
}

/**
 * The state that an earlier owner left: its last attempt may have happened, unless it is proven that it has not.
 *
 * @param looks - How often "not applied" has to be said.
 */
export function resumed(effect: StoredEffect, state: StepState, looks: number, nowMs: number): CallState {
  return {
    attempts: effect.attempts,
    keyGeneration: effect.keyGeneration,
    looks: effect.looks,
    providerKey: effect.providerKey,
    firstAttemptMs: nowMs - effect.firstAttemptAgeMs,
    lastAttemptMs: nowMs - effect.lastAttemptAgeMs,
    unknownSinceMs: effect.unknownAgeMs === null ? null : nowMs - effect.unknownAgeMs,
    doubt: effect.looks < looks,
    proven: effect.looks >= looks,
    refused: false,
    // A keyed effect became unknown because repeating its key was useless, and it still is (B86). With other deliveries
    // the key was never repeated, so the provider may know it as applied.
    keySpoiled:
      state === 'unknown' && (effect.delivery !== 'keyed' || effect.looks === LOOKS_REFUTED ? 'applied' : 'useless'),
  }
}
