/**
 * Payment decline: a refusal that is about the customer's means of payment. It is ordinary business, and needs no operator.
 *
 * A stored refusal does not name its provider. The handler names the profile in every attempt, so a replayed refusal is
 * judged like a new one.
 *
 * @module
 */

import { type Movement, movementOf } from './payment-direction.ts'
import type { Classified, ProviderProfile } from './provider/index.ts'
import type { EffectRefused, Refusal } from './refused-error.ts'

export const PAYMENT_REQUIRED = 402
const declines = /* @__PURE__ */ new WeakMap<EffectRefused, boolean>()

/** Judges a refusal before the handler gets it. A provider may refuse a refund with the status and code of a decline. */
export function refusedBy(error: EffectRefused, profile: ProviderProfile | undefined, { isOwed }: Movement): void {
  declines.set(error, !isOwed && declinedBy(profile, error.refusal))
}

export function isDecline(error: EffectRefused): boolean {
  // The application may also throw an `EffectRefused` of its own.
  if (!declines.has(error))
    refusedBy(error, undefined, movementOf({ name: error.effect, declared: undefined, hasAmount: false }))
  return declines.get(error) === true
}

export function declinedBy(profile: ProviderProfile | undefined, { status, codes }: Refusal | Classified): boolean {
  const { codes: declined = [], except = [] } = profile?.declines ?? {}
  const first = codes.find((code) => declined.includes(code) || except.includes(code))
  return first === undefined ? status === PAYMENT_REQUIRED : declined.includes(first)
}
