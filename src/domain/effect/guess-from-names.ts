/**
 * Guess from names: what release 0.5.0 has read from the English names of a program that declares no `facts.direction`.
 *
 * Frozen. Released programs rely on each expression, so add no word and no language, and use them for nothing new.
 *
 * @module
 */

export function namesPayout(step: string): boolean {
  return /refund|pay-?out/i.test(step)
}

/** As a word: `refund-2` and `createRefund`, but not `check-refundable`. */
export function namesRefund(step: string): boolean {
  return /(?:[Rr]efunds?|REFUND)(?![a-z])/.test(step)
}

export function namesPaymentProvider(profile: string): boolean {
  return /pay/i.test(profile)
}

/** For the path of a URL. */
export function namesUndoing(path: string): boolean {
  return /refund|cancel|void|revers/i.test(path)
}
