/**
 * Payment state: recognises a provider's payment in the result of a call. Pure.
 *
 * The payment's id chooses the profile. The call's own profile cannot, because many calls name none, or one of the application.
 *
 * @module
 */

import type { PaymentObject } from '../provider/profile.ts'
import { providers } from '../provider/profiles.ts'

export interface PaymentState {
  readonly id: string
  readonly status: string
  /** It can still succeed or fail. */
  readonly isOpen: boolean
  /** It has neither taken nor reserved money, like a new checkout. */
  readonly isUnpaid: boolean
  readonly object: PaymentObject
}

const PAYMENT_OBJECTS = Object.values(providers).flatMap(({ paymentObject }) => paymentObject ?? [])

export function paymentObjectOf(id: string): PaymentObject | undefined {
  return PAYMENT_OBJECTS.find(({ idPrefix }) => id.startsWith(idPrefix))
}

/** Undefined if no profile describes the result as a payment. */
export function paymentStateOf(result: unknown): PaymentState | undefined {
  if (typeof result !== 'object' || result === null) return undefined
  const { id, status } = result as Record<string, unknown>
  if (typeof id !== 'string' || typeof status !== 'string') return undefined
  const object = paymentObjectOf(id)
  if (object === undefined) return undefined
  const isUnpaid = status !== object.paidStatus && status !== object.heldStatus
  return { id, status, isOpen: object.openStatuses.includes(status), isUnpaid, object }
}
