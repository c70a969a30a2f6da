/**
 * Declined result: asks the option `declined`, or without it the provider's profile, about a successful response. Pure.
 *
 * The type of `declined` has every field of the response, but `keep` or a proof may have left some out. An answer that rests on such a field
 * would book a decline as paid, or hide a charge. So the fields that it reads are watched.
 *
 * @module
 */

import { inOwnWords } from '../../shared/error-name.ts'
import { readBody, valuesAt } from '../provider/body-error-codes.ts'
import type { Classified, ProviderProfile } from '../provider/index.ts'
import { providerIdOf } from '../stored/call-hashes.ts'
import { DECLINED, PAYMENT_REQUIRED } from './decline.ts'
import type { Movement } from './direction.ts'

export type Refusing = Pick<Classified, 'status' | 'codes' | 'refusedId'>

interface Effect {
  readonly name: string
  readonly declined?: ((result: never) => unknown) | undefined
}

type ProfiledEffect = Effect & { readonly profile: ProviderProfile; readonly movement: Movement }

/** @throws if `declined` does, or gives no usable answer. */
export function declineOf(effect: Effect, result: unknown): Refusing | undefined {
  const answer = effect.declined?.(result as never)
  if (!answer) return undefined
  const fault = (words: string) => inOwnWords(new TypeError(`op.effect("${effect.name}") declined ${words}`))
  if (answer !== true) {
    Promise.resolve(answer).catch(() => {})
    throw fault('must return true or false, without a promise')
  }
  const reads = readsOf(effect, result)
  if (reads.length > 0 && reads.every((read) => read !== 'present'))
    throw fault("returned true for a field that the result lacks. Test for the decline, as in status === 'failed'")
  return declineWith(result)
}

/** Only for a new response or proof: an earlier release may have stored such a result, and its handler has built on it. */
export function declineByProfile(effect: ProfiledEffect, response: unknown): Refusing | undefined {
  const rule = declineRuleOf(effect)
  if (rule === undefined) return undefined
  const { at, statuses, chargeStatuses = [] } = rule
  const failed: readonly unknown[] = effect.movement.direction === 'in' ? [...statuses, ...chargeStatuses] : statuses
  // A client wraps the body, and GraphQL wraps its content once more. A client's own `status` is a number.
  const layers = [response].flatMap(withContents).flatMap(withContents)
  const body = layers.find((one) => {
    const found = at.map((path) => valuesAt(one, path)).find((values) => values.length > 0)
    return found?.every((status) => failed.includes(status))
  })
  return body === undefined ? undefined : declineWith(body)
}

/** Undefined if the profile does not judge the responses of this call. */
export function declineRuleOf({ declined, profile, movement }: ProfiledEffect): ProviderProfile['declinedResult'] {
  return declined === undefined && movement.direction !== undefined ? profile.declinedResult : undefined
}

/** Some clients leave the body as text. */
function withContents(value: unknown): unknown[] {
  return [value, ...['data', 'result', 'body'].flatMap((name) => valuesAt(value, name))].map(readBody)
}

/** The stored refusal has the status of a provider's decline. */
function declineWith(result: unknown): Refusing {
  const refusedId = providerIdOf(result)
  return { status: PAYMENT_REQUIRED, codes: [DECLINED], ...(refusedId !== undefined && { refusedId }) }
}

/** Never throws, because an answer must be stored in any case. `performEffect` asks again before the handler gets it. */
export function certainDeclineOf(effect: Effect, result: () => unknown): Refusing | undefined {
  try {
    return effect.declined && declineOf(effect, result())
  } catch {
    return undefined
  }
}

export function readsDroppedField(effect: Effect, kept: unknown, response: unknown): boolean {
  return effect.declined !== undefined && readsOf(effect, kept, response).includes('dropped')
}

function readsOf({ declined }: Effect, kept: unknown, response?: unknown) {
  const reads: ('present' | 'absent' | 'dropped')[] = []
  const watched = (part: object, whole: object): object =>
    new Proxy(part, {
      get(_, name) {
        const value: unknown = Reflect.get(part, name)
        const original: unknown = Object.hasOwn(whole, name) ? Reflect.get(whole, name) : undefined
        if (typeof value === 'object' && value !== null) return watched(value, Object(original))
        if (typeof name === 'string' && typeof value !== 'function')
          reads.push(value !== undefined ? 'present' : original === undefined ? 'absent' : 'dropped')
        return value
      },
    })
  try {
    Promise.resolve(declined?.(watched(Object(kept), Object(response)) as never)).catch(() => {})
  } catch {
    // The call with the result itself reports this error.
  }
  return reads
}
