/**
 * `kind.deliver` and `kind.deliverIn`: they send a payment as a signal, and start its refund if the job will never use it.
 * ../owner/unused-payments.ts refunds the payment that a rejected job has got.
 *
 * @module
 */

import type { LibraryTransaction } from '../../../contracts/store/transaction/orm-transaction-types.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import { OnceError } from '../../../shared/errors.ts'
import { identify } from '../../operation/identity.ts'
import { paymentIdIn } from '../../payment/refund-signals.ts'
import { joinedOf, workInTransaction } from '../../transaction/current-work.ts'
import { absentPayer } from '../family/cause.ts'
import type { JobReference } from '../naming/naming.ts'
import { type SignalAnswer } from '../step/signal-value-and-answers.ts'
import { Dispatch, refundOf } from './dispatch.ts'
import type { Receiving } from './receivers.ts'

export interface Deliveries<Tx> {
  /**
   * Gives a payment to the job's `op.waitFor` of this name, as `{ id }`. If the job will never use it, this starts the kind that
   * `whenUnused` names, once for each id. Inside a guarded transaction it commits or rolls back with that transaction.
   *
   * @remarks
   * After it has returned, the payment is used, refunded, or listed for a person. It is listed if the job:
   * - succeeds without its wait, or after a time-out with `keepOpen`;
   * - is ended by an operator's `resolve`, or has itself called a provider for a refund, because the payment may be refunded already;
   * - leaves it to a refund job that refunds nothing.
   *
   * A job that books a late payment instead of refunding it, as dunning does, uses `signal`.
   *
   * @throws {Error} The payment is neither with the job nor with a refund job. Let the provider repeat its webhook.
   * @throws {TypeError} `whenUnused` lacks this name.
   */
  deliver(job: JobReference, name: string, id: string | number): Promise<void>
  /** The same inside a transaction that you pass. @throws {OnceError} NOT_A_TRANSACTION. */
  deliverIn(tx: Tx | LibraryTransaction, job: JobReference, name: string, id: string | number): Promise<void>
}

type Answer = SignalAnswer | 'listed'

const DOUBTS: Partial<Record<Answer, string>> = {
  listed:
    'it has left a call to a person, who may have refunded it. If the provider shows no refund, call add of the refund kind. Then cancel the parked event',
  timedOut: 'its wait has timed out, but it is not rejected and may still sell. Deliver the payment again later',
  notFound: 'the job is not started yet, or is past its retention. Check its key',
  succeeded: 'it has succeeded without this signal. Check whether it has used the payment',
  disputed: 'it has another value, which may mean the same payment. Compare them with `show ID --data`',
  erased: 'its payment was erased. Check at the provider whether this is a second one',
}

const NOT_REFUNDED =
  'has ended without a call whose facts.direction is refund, and does not run again. ' +
  'A person may have refunded the payment since. If the provider shows no refund, make it by hand. Then cancel its parked event'

export function deliveriesOf<Tx>(receiving: Receiving<Tx>): Deliveries<Tx> {
  const { kind, naming } = receiving
  const send = async (reference: JobReference, name: string, given: unknown, into?: { readonly tx: Tx }) => {
    refundOf(receiving, name)
    const id = paymentIdIn({ id: given })
    if (id === undefined)
      throw inOwnWords(new TypeError(`${kind}.deliver takes the payment's id alone, a string or an integer`))
    // A stored payment whose id is no valid key could never be refunded.
    identify(kind, id)
    const job = { ...naming.ofReference(reference) }
    const work = workInTransaction()
    const wasOpen = work?.open
    // A number stays one, because a webhook that still uses `signal` would take the text for a second payment.
    const value = { id: typeof given === 'number' ? given : id }
    const dispatch = new Dispatch(receiving, { method: 'deliver', job, name, value })
    const answer = (await (into ? dispatch.into(into.tx) : dispatch.joining())) as Answer
    const refund = refundOf(dispatch.receiver, name)
    const payer = { scope: job.scope, tie: absentPayer(identify(job.scope, job.key)) }
    if (answer === 'listed' && (await refund.handOverIfStarted(id, payer, into?.tx))) return
    const doubt = DOUBTS[answer]
    if (doubt !== undefined) throw notTaken(kind, answer, doubt)
    if (answer !== 'ended' && answer !== 'other') return
    // The answer may rest on a cancel of this transaction, so the refund must not commit without it.
    if (work?.open !== wasOpen) throw new OnceError('NOT_A_TRANSACTION', 'The transaction ended during deliver')
    if (await refund.handOver(id, payer, into?.tx)) return
    throw notTaken(kind, 'notRefunded', `its job of ${refund.kind} ${NOT_REFUNDED}`)
  }
  return {
    deliver: (job, name, id) => beforeCommit(send(job, name, id)),
    deliverIn: (tx, job, name, id) => beforeCommit(send(job, name, id, { tx: tx as Tx })),
  }
}

function notTaken(kind: string, cause: string, advice: string): Error {
  return inOwnWords(new Error(`The job "${kind}" neither takes nor refunds this payment (${cause}): ${advice}`))
}

function beforeCommit(sending: Promise<void>): Promise<void> {
  const work = workInTransaction()
  return work?.open === true ? joinedOf(work).hold(sending) : sending
}
