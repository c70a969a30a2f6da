/**
 * Signal value and answers: its value, and the answers that its sender can get.
 *
 * @module
 */

import { ENCRYPTED } from '../../../contracts/store/job/job-store.ts'
import { SIGNAL_VERSION, type StoredEnd } from '../../../contracts/store/job/signal.ts'
import type { KeyRing } from '../../../encryption/key-ring.ts'
import { type Signal } from '../../act/signal.ts'
import { encodeOutcome } from '../../operation/outcome.ts'

/**
 * The job has the signal. If it ends without acting on it, the signal is listed for a person:
 * - `delivered`: the job was waiting for it.
 * - `early`: the job has not reached its wait yet.
 * - `repeated`: it already had this value.
 *
 * The job will never get this value, so refund a payment:
 * - `timedOut`: the time-out came first.
 * - `ended`: a cancel or a rejection came first.
 * - `other`: another value came first.
 *
 * Nothing was stored, and the answer is no reason for a refund:
 * - `succeeded`: the job has succeeded without this wait.
 * - `erased`: the job had a signal, whose value can no longer be compared.
 * - `disputed`: an operator has sent another value, which may mean the same payment. Throw, so that a person decides.
 * - `notFound`: the job is not started yet, or is past its retention. Throw, so that the sender repeats it.
 */
export type SignalAnswer =
  'delivered' | 'early' | 'repeated' | 'timedOut' | 'ended' | 'other' | 'succeeded' | 'erased' | 'disputed' | 'notFound'

export interface Sending extends Omit<Signal, keyof StoredEnd | 'sharesKeys'> {
  readonly text: string
  readonly ring: KeyRing | undefined
  /** Set if the signal also reaches a job of another kind. It throws if that kind must not get it. */
  readonly forKind?: ((kind: string) => Pick<Sending, 'kind' | 'ring'>) | undefined
}

/** Each attempt of a job reads all its signals. */
const BYTES_MAX = 65_536
const SUBJECT = {
  name: 'The signal',
  limit: 'a fixed limit',
  hint: 'Send only the fields that the job needs.',
  takesObjectId: true,
}

/** Never null, which stands for an erased value. @throws {OnceError} OUTCOME_NOT_REPRESENTABLE, OUTCOME_TOO_LARGE. */
export function encodeSignal(value: unknown, isOfOperator?: true): string {
  encodeOutcome(value, BYTES_MAX, SUBJECT)
  return JSON.stringify({ value, isOfOperator })
}

export function decodeSignal(text: string): { readonly value?: unknown; readonly isOfOperator?: true } {
  return JSON.parse(text) as object
}

/** False for a time-out. Needs no key. */
export function isSignal({ resultVersion }: StoredEnd): boolean {
  return resultVersion === SIGNAL_VERSION || resultVersion === SIGNAL_VERSION + ENCRYPTED
}

export function isStored(answer: string): boolean {
  return answer === 'delivered' || answer === 'early'
}
