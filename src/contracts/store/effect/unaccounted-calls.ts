/**
 * Unaccounted calls: those that took effect at a provider, or may have, and that no stored outcome accounts for.
 *
 * An effect gives a key up when it is proven that nothing has happened with it. A proof can be wrong: a webhook may
 * report later that the first call was applied, when the second one is on its way or done. Such a call may have moved
 * money, so it is listed until a person has accounted for it, however old it gets. (I11)
 *
 * The steps that a rejection leaves are listed here too (./uncompensated-steps.ts).
 *
 * @module
 */

/**
 * Why a step of a rejected operation waits for a person. Later releases may add causes.
 * - `cancelled`, `replaced`, `resolved`: the operation was ended from outside, and no work compensated the call.
 * - `declined`, `refused`: the same after the handler did not catch a provider's answer to another call.
 * - `rejected`: the handler itself returned `rejected()` or a 4xx, and nothing returned the money of the call.
 * - `exhausted`: the job has given up under `whenExhausted: 'reject'`, and nothing returned the money of the call.
 * - `sibling`: the call or transaction ended after the handler had given up on it, as in `Promise.all`.
 * - `changed`: the code had another request for the call when it compensated it or searched for it. Check the result.
 * - `partial`: by their `facts`, the refunds add up to less than the payment.
 * - `repaid`: later steps have returned as much as the call has moved, so its `undo` has not refunded it.
 * - `children`: the step has started child jobs, and some have succeeded without an `undo`, or may still run.
 * - `signal`: the job took a signal, and ended before its handler had acted on it or compensated it. Also after a success.
 * - `open`: the operation has succeeded, and has booked a payment that was still open without reading its status.
 * - `failed`: the call is a refund, whose provider has reported afterwards that it has failed.
 */
export type LeftCause =
  | 'cancelled'
  | 'replaced'
  | 'resolved'
  | 'declined'
  | 'refused'
  | 'rejected'
  | 'exhausted'
  | 'sibling'
  | 'changed'
  | 'partial'
  | 'repaid'
  | 'children'
  | 'signal'
  | 'open'
  | 'failed'

export interface UnaccountedEffect {
  /** Id of the operation. Its record may have expired. */
  readonly id: string
  readonly scope: string
  /** Name of the effect. */
  readonly effect: string
  /** The key that the provider got for this call. For a transaction it is `ID/NAME`. */
  readonly providerKey: string
  /** True: the call took effect. False: it may have, in addition to the call whose result is stored. */
  readonly applied: boolean
  /** Milliseconds since this was found out. */
  readonly ageMs: number
  /** Absent for a call that happened in addition to the recorded result. */
  readonly cause?: LeftCause | undefined
}

export interface Unaccounted {
  /** Oldest first, at most `limit`. */
  unaccounted(limit: number): Promise<readonly UnaccountedEffect[]>
}
