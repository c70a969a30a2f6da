/**
 * Refund signals: why a refund job was asked to refund a payment.
 *
 * That job may end without a refund, for example because a person cancels it. So each sender also gives it a signal. Like any signal
 * it is listed when the job ends, unless the job's calls have settled it (./settlement.ts).
 *
 * @module
 */

import { scopePart } from '../operation/identity.ts'
import type { Direction } from './direction.ts'
import type { Money } from './facts.ts'

/** The signal of `undo`, for a payment that may have been made. */
export const UNDONE_CALL = 'undone-call'
/** The signal for a payment that has arrived. */
export const UNUSED_PAYMENT = 'unused-payment'

/** The value of both signals. */
export interface Paid {
  readonly id: string
  readonly paid?: Money | undefined
  /** The undone call declares this direction, and has not only opened a payment. So a look is not enough. */
  readonly moved?: Direction | undefined
}

/** The `id` of a call's result or of a signal, as text. */
export function paymentIdIn(value: unknown): string | undefined {
  const id = scopePart((value as { readonly id?: unknown } | null | undefined)?.id)
  return typeof id === 'string' && id !== '' ? id : undefined
}
