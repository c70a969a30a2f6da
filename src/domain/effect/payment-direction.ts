/**
 * Payment direction: what a call does with money. Pure.
 *
 * A declaration in `facts.direction` always wins. Without one, the call's amount, place and name decide (./guess-from-names.ts).
 *
 * @module
 */

import { namesPayout, namesRefund } from './guess-from-names.ts'
import type { CallFacts } from './options.ts'

export type Direction = NonNullable<CallFacts['direction']>

interface Call {
  readonly name: string
  readonly declared: Direction | undefined
  readonly hasAmount: boolean
  readonly mayStay?: boolean
  /** Default `handler`. */
  readonly place?: 'handler' | 'refund-job' | 'compensation'
  /** An earlier call of its operation has declared `out` or `refund`, and is done. */
  readonly followsPayout?: boolean
}

export interface Movement {
  /** Undefined if nothing shows that the call moves money. */
  readonly direction: Direction | undefined
  readonly isDeclared: boolean
  /** It has an amount or a declaration. */
  readonly isMoney: boolean
  /** If the provider refuses it, a debt remains. So the refusal is no decline. */
  readonly isOwed: boolean
}

export const NO_MOVEMENT: Movement = { direction: undefined, isDeclared: false, isMoney: false, isOwed: false }

export function movementOf(call: Call): Movement {
  const { declared, hasAmount, place = 'handler', followsPayout = false } = call
  const direction = declared ?? guessedDirection(call)
  const isDeclared = declared !== undefined
  // Money that comes back after it went out, as from a seller, is no customer's payment.
  const isOwed = direction === 'in' ? isDeclared && (place !== 'handler' || followsPayout) : direction !== undefined
  return { direction, isDeclared, isMoney: isDeclared || hasAmount, isOwed }
}

export function paysOut({ direction, isDeclared }: Movement): boolean {
  return isDeclared && direction !== 'in'
}

/**
 * Whether a call that serves to undo another one returns that call's money. Only money that comes in undoes a transfer, and it undoes
 * nothing else. An undeclared call is taken for whichever of the two is needed.
 */
export function returnsMoney({ direction, isDeclared }: Movement, undone: Direction | undefined): boolean {
  return direction === (isDeclared && undone === 'out' ? 'in' : 'refund')
}

function guessedDirection({ name, hasAmount, mayStay, place }: Call): Direction | undefined {
  const looksLikeRefund =
    place === 'compensation'
      ? hasAmount || namesPayout(name)
      : namesRefund(name) || (place === 'refund-job' && hasAmount && !mayStay)
  // An e-mail about a refund may stay, and has no amount.
  if (looksLikeRefund && (hasAmount || !mayStay)) return 'refund'
  if (namesPayout(name)) return 'out'
  return hasAmount ? 'in' : undefined
}
