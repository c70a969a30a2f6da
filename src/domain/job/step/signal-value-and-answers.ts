/**
 * Signal value and answers: its value, and the answers that its sender can get.
 *
 * @module
 */

import { SIGNAL_VERSION, type StoredEnd } from '../../../contracts/store/job/signal.ts'
import { ENCRYPTED } from '../../../contracts/store/job/step-formats.ts'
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

/**
 * - `delivered`, `early`: the job has the message. If it ends without taking it, the message is listed for a person.
 * - `repeated`: it already had this message.
 *
 * With the other answers nothing was stored:
 * - `other`: the job has another value under this id.
 * - `ended`, `succeeded`: a cancel, a rejection or the job's success came first.
 * - `erased`: the job has ended, and its messages can no longer be compared.
 * - `notFound`: the job is not started yet, or is past its retention.
 */
export type SendAnswer = Exclude<SignalAnswer, 'timedOut' | 'disputed'>

export interface Sending extends Omit<Signal, keyof StoredEnd | 'sharesKeys'> {
  readonly text: string
  /** Set for a message. `text` has it too. */
  readonly messageId?: string | undefined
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

/** The id of a message is a part of its text, so that it is encrypted and erased with the value. */
interface SignalContent {
  readonly value?: unknown
  readonly isOfOperator?: true | undefined
  readonly messageId?: string | undefined
}

/** Never null, which stands for an erased value. @throws {OnceError} OUTCOME_NOT_REPRESENTABLE, OUTCOME_TOO_LARGE. */
export function encodeSignal(value: unknown, isOfOperator?: true, messageId?: string): string {
  encodeOutcome(value, BYTES_MAX, SUBJECT)
  return JSON.stringify({ value, isOfOperator, messageId } satisfies SignalContent)
}

export function decodeSignal(text: string): SignalContent {
  return JSON.parse(text) as SignalContent
}

/** False for a time-out. Needs no key. */
export function isSignal({ resultVersion }: StoredEnd): boolean {
  return resultVersion === SIGNAL_VERSION || resultVersion === SIGNAL_VERSION + ENCRYPTED
}

export function isStored(answer: string): boolean {
  return answer === 'delivered' || answer === 'early'
}
