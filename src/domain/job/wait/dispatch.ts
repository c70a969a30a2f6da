/**
 * Dispatch: one call that sends a signal or a message. It joins its transaction, so that the commit waits for it, and then wakes the job's workers.
 *
 * @module
 */

import type { LibraryTransaction } from '../../../contracts/store/transaction/orm-transaction-types.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import { refuseUnknownOptions } from '../../../shared/options.ts'
import { identify } from '../../operation/identity.ts'
import { handleOf } from '../../operation/in-callers-transaction.ts'
import { withSavepointToken } from '../../operation/optional-store-methods.ts'
import {
  admitLateCall,
  joinedOf,
  refuseOwnClaim,
  workInOwnStore,
  workInTransaction,
} from '../../transaction/current-work.ts'
import type { JobReference } from '../naming/naming.ts'
import type { Refunds } from '../options.ts'
import { encodeSignal, isStored, type Sending, type SignalAnswer } from '../step/signal-value-and-answers.ts'
import { messageIdOf, type SendOptions } from './message-id.ts'
import { type Receiver, type Receiving, receiverOf } from './receivers.ts'
import { send, sendJoined } from './send-signal.ts'

/** The arguments of the call, unchecked. */
interface Call {
  readonly method: 'signal' | 'deliver' | 'send'
  readonly job: JobReference
  readonly name: string
  readonly value: unknown
  readonly options?: SendOptions | undefined
}

export class Dispatch<Tx> {
  /** The job's own kind, once the call has ended. */
  receiver: Receiver
  readonly #through: Receiving<Tx>
  readonly #call: Call
  /** For errors: `pay.signal`. */
  readonly #where: string

  constructor(through: Receiving<Tx>, call: Call) {
    this.receiver = through
    this.#through = through
    this.#call = call
    this.#where = `${through.kind}.${call.method}`
  }

  /** In the guarded transaction around the caller, or else by itself. */
  joining(): Promise<SignalAnswer> {
    const { engine } = this.#through
    const own = workInOwnStore(engine)
    const work = own?.open === true ? own : undefined
    const change = { name: this.#where, isMade: isStored, afterCommit: this.#wake }
    const call = async (turn?: Promise<unknown>) => {
      const sending = this.#sending(work !== undefined)
      await (turn ?? admitLateCall(own, change.name))
      if (work !== undefined) return await sendJoined(engine, sending, work)
      const answer = await send(engine, sending)
      if (isStored(answer)) this.#wake()
      return answer
    }
    return work === undefined ? call() : joinedOf(work).run<SignalAnswer>(call, change)
  }

  async into(given: Tx | LibraryTransaction): Promise<SignalAnswer> {
    const { engine, wake } = this.#through
    const tx = handleOf(engine, given)
    const sending = this.#sending(workInTransaction()?.open === true)
    const write = (savepointToken?: unknown) => send(engine, { ...sending, savepointToken }, tx)
    const answer = await withSavepointToken(engine.store, tx, write)
    if (!isStored(answer)) return answer
    const work = workInTransaction()
    if (work?.open === true) joinedOf(work).afterCommit.push(this.#wake)
    else wake.notifySoon(this.receiver.kind)
    return answer
  }

  readonly #wake = (): void => this.#through.wake.notify(this.receiver.kind)

  #sending(isGuarded: boolean): Sending {
    const { naming } = this.#through
    const { method, name, value, options = {} } = this.#call
    const own = this.#address(this.#through)
    const job = naming.ofReference(this.#call.job)
    refuseUnknownOptions(this.#where, job, ['scope', 'key', 'payload', 'madeAt'])
    const { id } = identify(job.scope, job.key)
    refuseOwnClaim(id)
    const forKind = naming.options.exactScope === undefined ? undefined : (kind: string) => this.#forKind(kind)
    const messageId = method === 'send' ? messageIdOf(this.#where, options, isGuarded) : undefined
    const text = encodeSignal(value, undefined, messageId)
    return { ...own, id, name, forKind, messageId, text, isPayment: method === 'deliver' }
  }

  /** A guess at the other kind's encryption could store a signal that its job can never read. */
  #forKind(kind: string): Pick<Sending, 'kind' | 'ring'> {
    const other = receiverOf(this.#through.engine, kind)
    if (other !== undefined) return this.#address(other)
    throw inOwnWords(new TypeError(`${this.#where} has found a job of the kind ${kind}, so define that kind here too`))
  }

  #address(receiver: Receiver): Pick<Sending, 'kind' | 'ring'> {
    const { kind, ring, refunds } = receiver
    const { method, name } = this.#call
    if (method === 'deliver') refundOf(receiver, name)
    else if (refunds?.has(name) === true)
      throw inOwnWords(new TypeError(`the signal "${name}" is in whenUnused, so send it with ${kind}.deliver`))
    this.receiver = receiver
    return { kind, ring }
  }
}

/** @throws {TypeError} */
export function refundOf({ kind, refunds }: Receiver, name: string): Refunds {
  const refund = refunds?.get(name)
  if (refund !== undefined) return refund
  const names = [...(refunds?.keys() ?? [])].join(', ') || 'give once.define whenUnused: { paid: refund }'
  throw inOwnWords(new TypeError(`${kind}.deliver takes a name of whenUnused: ${names}`))
}
