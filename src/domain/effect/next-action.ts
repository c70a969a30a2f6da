/**
 * Next action: the next act for an effect. Pure: no clock, no I/O.
 *
 * The one question is doubt: may an earlier attempt have been applied? A crash, a time-out and a 5xx leave doubt; an
 * answer that speaks for the attempt alone does not remove the doubt of an earlier one. Without doubt an effect may be
 * attempted. With doubt it depends on the delivery: the same key while the provider remembers it,
 * `reconcile`, or a person. (R17, I10, I11)
 *
 * @module
 */

import type { AnswerKind } from '../provider/index.ts'
import type { Delivery } from './options.ts'

/**
 * Why a key does not lead to the result. `useless`: a repeat only gets a stored failure, or is refused as another payload.
 * `applied`: the provider says that it has happened, and with another key it would happen once more.
 */
export type SpoiledKey = 'useless' | 'applied'

export interface Situation {
  readonly delivery: Delivery
  readonly hasReconcile: boolean
  /** The operation is cancelled or rejected, so the call is no longer wanted. */
  readonly isHalted?: boolean
  /** It may stay and moves no money, so its doubt need not be settled. */
  readonly isHarmless?: boolean
  /** What is left of `attemptsMax`, if that is set. */
  readonly attemptsLeft?: number | undefined
  /** An attempt may have happened whose fate is not known. */
  readonly doubt: boolean
  /** The provider can still be expected to know the key. */
  readonly keyAlive: boolean
  readonly keySpoiled: SpoiledKey | false
}

/**
 * - `call`: attempt it, with the same key and bytes.
 * - `newKey`: record a new key first; only without doubt, or where it may happen twice.
 * - `reconcile`: ask the provider.
 * - `giveUp`: end it without an answer; only without doubt, or if it is harmless.
 * - `unknown`: nothing that this process may do can decide it.
 */
export type NextAct = 'call' | 'newKey' | 'reconcile' | 'giveUp' | 'unknown'

export function nextAct(situation: Situation): NextAct {
  const { isHalted, isHarmless, attemptsLeft, doubt } = situation
  if (isHalted === true && isHarmless === true) return 'giveUp'
  const act = unboundedAct(situation)
  if (attemptsLeft === undefined || (attemptsLeft > 0 && act !== 'unknown')) return act
  return !doubt || isHarmless === true ? 'giveUp' : settling(situation)
}

function unboundedAct(situation: Situation): NextAct {
  const { delivery, hasReconcile, isHalted, doubt, keyAlive, keySpoiled } = situation
  // A repeat would make the unwanted call if the first one never arrived. Without `reconcile` only the repeat can end the doubt.
  if (isHalted === true && doubt && hasReconcile) return 'reconcile'
  const keyed = delivery === 'keyed'
  // A key that only returns its stored failure would be repeated for ever (B86). A key that was applied is kept,
  // because the provider drops its repeats.
  if (delivery === 'at-least-once') return keySpoiled === 'useless' ? 'newKey' : 'call'
  if (!doubt) return keySpoiled || (keyed && !keyAlive) ? 'newKey' : 'call'
  if (keyed && keyAlive && !keySpoiled) return 'call'
  return settling(situation)
}

function settling({ hasReconcile }: Situation): NextAct {
  return hasReconcile ? 'reconcile' : 'unknown'
}

/** The consequences of an attempt without a result. */
export interface Aftermath {
  /** A final "no" of the provider. */
  readonly refused: boolean
  readonly doubt: boolean
  readonly keySpoiled: SpoiledKey | false
}

/**
 * @param before - Whether there was doubt before this attempt.
 * @param decides - Whether the answer speaks of every attempt with the key, or of this one alone.
 * @param proven - Whether it was proven, and not only assumed, that no earlier attempt had done anything.
 */
export function aftermath(
  kind: AnswerKind,
  decides: 'effect' | 'attempt',
  before: boolean,
  proven: boolean,
): Aftermath {
  const settled = !before || decides === 'effect'
  switch (kind) {
    case 'refused':
      return { refused: settled, doubt: before, keySpoiled: false }
    case 'transient':
      return { refused: false, doubt: !settled, keySpoiled: false }
    // After a proof, the replayed failure belongs to an earlier attempt. This one did nothing.
    case 'storedFailure':
      return { refused: false, doubt: !proven, keySpoiled: 'useless' }
    case 'mismatch':
      return { refused: false, doubt: true, keySpoiled: 'useless' }
    // It has happened, but its result is not in this answer, nor will it be in the next one.
    case 'applied':
      return { refused: false, doubt: true, keySpoiled: 'applied' }
    case 'inProgress':
    case 'ambiguous':
      return { refused: false, doubt: true, keySpoiled: false }
  }
}

/**
 * Whether reconcile's "not applied" may be believed now.
 *
 * Each further look counts only after another `settleAfterMs`. Otherwise callers in quick succession would count as
 * separate looks.
 *
 * @returns `early`: the last attempt may still be under way; ask again in `waitMs`. `again`: look once more.
 */
export function judgeNotApplied(
  lookedAlready: number,
  facts: { readonly lastAttemptAgeMs: number; readonly settleAfterMs: number; readonly looks: number },
): { readonly kind: 'proven' } | { readonly kind: 'early' | 'again'; readonly waitMs: number } {
  const left = facts.settleAfterMs * (Math.min(lookedAlready, facts.looks - 1) + 1) - facts.lastAttemptAgeMs
  if (left > 0) return { kind: 'early', waitMs: Math.ceil(left) }
  if (lookedAlready + 1 >= facts.looks) return { kind: 'proven' }
  return { kind: 'again', waitMs: facts.settleAfterMs }
}
