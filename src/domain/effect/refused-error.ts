/**
 * Refused error: the provider's refusal of an effect.
 *
 * @module
 */

const REFUSED = Symbol.for('effectively-once.EffectRefused')

export const GAVE_UP = 'GAVE_UP'

/**
 * The provider refused the effect permanently, or the call was given up. This is stored, and thrown again whenever the operation continues. A
 * handler may catch it and go on. If a refusal leaves the handler, the operation ends as rejected, with a `RefusedEffect`.
 */
export class EffectRefused extends Error {
  /** The name that the handler gave the step, also in a later round of a loop. */
  readonly effect: string
  readonly refusal: Refusal

  constructor(effect: string, refusal: Refusal) {
    super(`effect "${effect}" was ${endOf(refusal)}`)
    this.name = 'EffectRefused'
    this.effect = effect
    this.refusal = refusal
    Object.defineProperty(this, REFUSED, { value: true })
  }

  /** The call has used up its `attemptsMax`, and no provider has refused it. If this error leaves the handler, the operation is parked. */
  get isGivenUp(): boolean {
    return saysGivenUp(this.refusal)
  }

  /** True for errors of another installed copy of the package as well. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return typeof value === 'object' && value !== null && REFUSED in value
  }
}

export function isGivenUp(error: unknown): error is EffectRefused & { readonly isGivenUp: true } {
  return error instanceof EffectRefused && error.isGivenUp
}

/** The codes of a provider come with a status. */
function saysGivenUp({ status, codes }: Refusal): boolean {
  return status === null && codes[0] === GAVE_UP
}

function endOf(refusal: Refusal): string {
  const { status, codes } = refusal
  if (saysGivenUp(refusal)) return codes[1] === undefined ? 'given up' : `given up after ${codes[1]}`
  return status === null ? 'refused' : `refused with status ${status}`
}

/** Release 0.6.0 stored a returned refusal as the result. The handler has built on it, so a replay gives it `value` again. */
export class RefusedResult extends Error {
  readonly value: unknown

  constructor(value: unknown) {
    super('the call has returned a refusal')
    this.value = value
  }
}

const storedNames = /* @__PURE__ */ new WeakMap<EffectRefused, string>()

/** The handler compares `effect` with its own name of the step, which lacks the number of the round. */
export function showAs(error: EffectRefused, name: string): void {
  storedNames.set(error, error.effect)
  Object.assign(error, { effect: name })
}

export function storedNameOf(error: EffectRefused): string {
  return storedNames.get(error) ?? error.effect
}

/** The stored part of a refusal. It has no text of the provider, because that may contain personal data. */
export interface Refusal {
  readonly status: number | null
  readonly codes: readonly string[]
  /** The provider's id of the refused object, such as a declined PaymentIntent, if the profile has `refusedIdAt`. */
  readonly id?: string
}

/** The rejection of an operation whose handler did not catch a provider's refusal. */
export interface RefusedEffect extends Refusal {
  readonly effect: string
}
