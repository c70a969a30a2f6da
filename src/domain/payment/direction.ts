/**
 * Payment direction: what a call does with money. Only its declarations say that, and never its name. Pure.
 *
 * @module
 */

import type { CallFacts } from './facts.ts'

export type Direction = NonNullable<CallFacts['direction']>

interface Call {
  readonly direction: Direction | undefined
  readonly hasAmount: boolean
  /** By that option, or by `at-least-once`. */
  readonly mayStay: boolean
  readonly hasUndo?: boolean
  /** It is made by a compensation or a refund job, or after its operation has paid money out. */
  readonly givesBack?: boolean
}

export interface Movement {
  readonly direction: Direction | undefined
  /** It has a direction, or an earlier release has stored it with only an amount. */
  readonly isMoney: boolean
  /** It is money, or its `undo` or its place suggests that. */
  readonly mayBeMoney: boolean
  /** If the provider refuses it, a debt may remain. So the refusal is no decline. */
  readonly isOwed: boolean
  /** Nothing rules out that it is a refund. */
  readonly isUndeclared: boolean
}

export const NO_MOVEMENT: Movement = {
  direction: undefined,
  isMoney: false,
  mayBeMoney: false,
  isOwed: false,
  isUndeclared: false,
}

export function movementOf({ direction, hasAmount, mayStay, hasUndo = false, givesBack = false }: Call): Movement {
  const isMoney = direction !== undefined || hasAmount
  return {
    direction,
    isMoney,
    mayBeMoney: isMoney || hasUndo || (givesBack && !mayStay),
    // Money that comes back after it went out, as from a seller, is no customer's payment.
    isOwed: givesBack || (isMoney && direction !== 'in'),
    isUndeclared: direction === undefined && !hasUndo && (hasAmount || !mayStay),
  }
}

export function paysOut({ direction }: Movement): boolean {
  return direction === 'out' || direction === 'refund'
}

/** Whether the call takes a customer's money. */
export function isCharge({ direction, isOwed }: Movement): boolean {
  return direction === 'in' && !isOwed
}

/** Whether a call that serves to undo another one returns that call's money. Only money that comes in undoes a transfer. */
export function returnsMoney({ direction }: Movement, undone: Direction | undefined): boolean {
  if (undone === 'out') return direction === 'reversal' || direction === 'in'
  return direction === 'refund' || (direction === 'out' && undone === 'reversal')
}
