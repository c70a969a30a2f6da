/**
 * Payment facts: the amount, currency, reference and direction of a call, which stay after its request is erased.
 *
 * @module
 */

import { MissingDeclaration } from '../../shared/missing-declaration.ts'
import { refuseUnknownOptions } from '../../shared/options.ts'

export interface FactFields {
  /** Whole minor units by ISO 4217: 1250 is 12.50 EUR, 1250 JPY or 1.250 KWD. It needs `currency` and `direction`. */
  readonly amount?: number | bigint | string | undefined
  /** Three letters, such as `EUR`. */
  readonly currency?: string | undefined
  /** Your name for this one payment, as the provider's statement shows it. At most 255 characters. */
  readonly reference?: string | undefined
  /**
   * Which way the money moves. `in`: to you, as with a charge. `out`: to a third party, such as a seller. `refund`: back to its
   * payer. `reversal`: back to you from a third party. Default none; state it for every call that moves money.
   *
   * @remarks
   * It needs no amount. In JavaScript, a call with an amount and no direction fails before it is sent, and its job is retried until a deploy
   * declares one. The direction in the code wins over the stored one, but `compare` has only the stored one.
   * The refusal of a call that is `out`, `refund` or `reversal` is never a decline. Neither is that of a call `in` inside a refund job or a
   * compensation, or after its operation has made a call that is `out` or `refund`.
   */
  readonly direction?: 'in' | 'out' | 'refund' | 'reversal' | undefined
}

/** What a call does with money. Declines, refunds, `once.admin.compare` and `find` read it. */
export type CallFacts = FactFields &
  ({ readonly direction: NonNullable<FactFields['direction']> } | { readonly amount?: undefined })

/** The stored form, as JSON. `amount` is a safe integer, and `currency` is in upper case. */
export interface StoredFacts extends FactFields {
  readonly amount?: number | undefined
}

const REFERENCE_LENGTH_MAX = 255
/** The last field of the stored form. In a reference, each quote is escaped. */
const DIRECTION = /,?"direction":"(\w+)"}$/

/** @throws {TypeError} The message does not quote a value. */
export function encodeFacts(where: string, facts: CallFacts): string {
  refuseUnknownOptions(`${where} facts`, facts, ['amount', 'currency', 'reference', 'direction'])
  const { amount, currency, reference, direction } = facts
  if (amount !== undefined && !(/^-?\d+$/.test(String(amount)) && Number.isSafeInteger(Number(amount)))) {
    throw new TypeError(`${where} facts.amount takes whole minor units, such as 1250 for 12.50 EUR`)
  }
  if ((amount ?? currency) !== undefined && !(typeof currency === 'string' && /^[a-z]{3}$/i.test(currency))) {
    throw new TypeError(`${where} facts.currency takes three letters, such as EUR; an amount needs it`)
  }
  if (reference !== undefined && !(typeof reference === 'string' && reference.length <= REFERENCE_LENGTH_MAX)) {
    throw new TypeError(`${where} facts.reference takes text of at most ${REFERENCE_LENGTH_MAX} characters`)
  }
  if (direction !== undefined && !['in', 'out', 'refund', 'reversal'].includes(direction)) {
    throw new TypeError(`${where} facts.direction takes in | out | refund | reversal`)
  }
  const minor = amount === undefined ? undefined : Number(amount)
  const stored: StoredFacts = { amount: minor, currency: currency?.toUpperCase(), reference, direction }
  return JSON.stringify(stored)
}

export function missingDirection(name: string): MissingDeclaration {
  const needs = 'facts.direction: in | out | refund | reversal'
  return new MissingDeclaration(`op.effect("${name}") has facts.amount, so it needs ${needs}`)
}

/** @param facts - The stored form. */
export function directionIn(facts: string | undefined): CallFacts['direction'] {
  return facts === undefined ? undefined : (DIRECTION.exec(facts)?.[1] as CallFacts['direction'])
}

/** @param facts - The stored form. */
export function showsMoney(facts: string | undefined): boolean {
  return hasAmount(facts) || directionIn(facts) !== undefined
}

/** Takes two stored forms. A deploy that adds or removes the direction changes no payment. */
export function areSameFacts(one: string | undefined, other: string | undefined): boolean {
  return one === other || one?.replace(DIRECTION, '}') === other || other?.replace(DIRECTION, '}') === one
}

export interface Money {
  /** Minor units without a sign, because a refund may be written with a minus. */
  readonly amount: number
  readonly currency: string
}

/** @param facts - The stored form. */
export function moneyOf(facts: string | undefined): Money | undefined {
  if (facts === undefined || !hasAmount(facts)) return undefined
  const { amount, currency } = JSON.parse(facts) as Money
  return { amount: Math.abs(amount), currency }
}

/** @param facts - The stored form, which begins with the amount if it has one. */
export function hasAmount(facts: string | undefined): boolean {
  return facts?.startsWith('{"amount":') === true
}
