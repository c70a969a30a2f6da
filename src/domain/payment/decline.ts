/**
 * Payment decline: a refusal that is about the customer's means of payment. It is ordinary business, and needs no operator.
 *
 * A stored refusal does not name its provider. The handler names the profile in every attempt, so a replayed refusal is
 * judged like a new one.
 *
 * @module
 */

import type { ProviderProfile } from '../provider/index.ts'
import { isCharge, type Movement, NO_MOVEMENT } from './direction.ts'

interface Refusal {
  readonly status?: number | null | undefined
  readonly codes: readonly string[]
}

/** An `EffectRefused`. */
interface Refused {
  readonly refusal: Refusal
}

export const PAYMENT_REQUIRED = 402
/** The code of a decline inside a successful response. */
export const DECLINED = 'DECLINED'
const declines = /* @__PURE__ */ new WeakMap<Refused, boolean>()

/** Judges a refusal before the handler gets it. */
export function refusedBy(error: Refused, profile: ProviderProfile | undefined, movement: Movement): void {
  declines.set(error, isDeclineOf(movement, profile, error.refusal))
}

export function isDecline(error: Refused): boolean {
  // The application may also throw an `EffectRefused` of its own.
  return declines.get(error) ?? isDeclineOf(NO_MOVEMENT, undefined, error.refusal)
}

/** A provider may refuse a refund with the code of a decline, and any service answers 402 if your credit is used up. */
export function isDeclineOf(movement: Movement, profile: ProviderProfile | undefined, refusal: Refusal): boolean {
  if (movement.isOwed) return false
  return declinedByCode(profile, refusal) ?? (refusal.status === PAYMENT_REQUIRED && isCharge(movement))
}

/** Whether the refusal would be a decline if the call were a charge. */
export function looksDeclined(profile: ProviderProfile, refusal: Refusal): boolean {
  return declinedByCode(profile, refusal) ?? refusal.status === PAYMENT_REQUIRED
}

function declinedByCode(profile: ProviderProfile | undefined, { status, codes }: Refusal): boolean | undefined {
  if (status === PAYMENT_REQUIRED && codes[0] === DECLINED) return true
  const { codes: declined = [], except = [] } = profile?.declines ?? {}
  const first = codes.find((code) => declined.includes(code) || except.includes(code))
  return first === undefined ? undefined : declined.includes(first)
}
