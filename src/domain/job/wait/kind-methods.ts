/**
 * `kind.signal` and `kind.signalIn`: they join their transaction, so that the commit waits for them.
 *
 * @module
 */

import type { LibraryTransaction } from '../../../contracts/store/transaction/orm-transaction-types.ts'
import type { KeyRing } from '../../../encryption/key-ring.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import { refuseUnknownOptions } from '../../../shared/options.ts'
import type { Engine } from '../../operation/engine.ts'
import { identify } from '../../operation/identity.ts'
import { handleOf } from '../../operation/in-callers-transaction.ts'
import { withSavepointToken } from '../../operation/optional-store-methods.ts'
import { admitLateCall, joinedOf, refuseOwnClaim, workInTransaction } from '../../transaction/current-work.ts'
import type { JobName, JobReference, Naming } from '../naming/naming.ts'
import type { LeaseSettings } from '../options.ts'
import type { WorkerWakeups } from '../start/worker-wakeups.ts'
import type { SignalName } from '../step/op.ts'
import { encodeSignal, isStored, type Sending, type SignalAnswer } from '../step/signal-value-and-answers.ts'
import { send, sendJoined } from './send-signal.ts'

export interface Signals<Tx, Reference = JobName> {
  /**
   * Gives `value`, up to 64 KiB of JSON, to the job's `op.waitFor` of this name. The first value is final. Inside a guarded
   * transaction it commits or rolls back with that transaction, like `start`.
   *
   * @remarks
   * A job accepts at most 1,000 signals. A signal after the deadline wins if no worker has stored the time-out yet. While a job
   * compensates, a signal for a wait that it never reached gets `early`, and is listed unless a compensation waits for it.
   *
   * The signal locks the job until you commit, so a later write to a row that a running step has locked causes a deadlock and a retry.
   * While the package's tables are small, `serializable` senders run one at a time from their signal to their commit.
   *
   * @throws {OnceError} OPERATION_IN_PROGRESS if the job stays locked; STORE_UNAVAILABLE; COMMIT_UNRESOLVED. Repeat it then.
   */
  signal<T = unknown>(job: Reference, name: SignalName<T>, value: NoInfer<T>): Promise<SignalAnswer>
  /** The same inside a transaction that you pass. @throws {OnceError} NOT_A_TRANSACTION. */
  signalIn<T = unknown>(
    tx: Tx | LibraryTransaction,
    job: Reference,
    name: SignalName<T>,
    value: NoInfer<T>,
  ): Promise<SignalAnswer>
}

/** The kind whose jobs get the signals. */
export interface Receiving<Tx> {
  readonly engine: Engine<Tx>
  readonly wake: Pick<WorkerWakeups, 'notify' | 'notifySoon'>
  readonly kind: string
  readonly ring: KeyRing | undefined
  readonly naming: Naming
  readonly refunds: LeaseSettings['refunds']
}

/** @param isPayment - For ./deliver.ts. */
export function signalsOf<Tx>(receiving: Receiving<Tx>, isPayment = false): Signals<Tx, JobReference> {
  const { engine, wake, kind, ring, naming, refunds } = receiving
  const afterCommit = () => wake.notify(kind)
  const sendingOf = (reference: JobReference, name: string, value: unknown): Sending => {
    if (!isPayment && refunds?.has(name) === true)
      throw inOwnWords(new TypeError(`the signal "${name}" is in whenUnused, so send it with ${kind}.deliver`))
    const job = naming.ofReference(reference)
    refuseUnknownOptions(`${kind}.signal`, job, ['scope', 'key', 'payload', 'madeAt'])
    const { id } = identify(job.scope, job.key)
    refuseOwnClaim(id)
    return { id, kind, name, ring, isPayment, text: encodeSignal(value) }
  }
  return {
    signal(job, name, value) {
      const around = workInTransaction()
      const own = around?.origin?.store === engine.flow.origin?.store ? around : undefined
      const work = own?.open === true ? own : undefined
      const change = { name: `${kind}.signal`, isMade: isStored, afterCommit }
      const call = async (turn?: Promise<unknown>) => {
        const sending = sendingOf(job, name, value)
        await (turn ?? admitLateCall(own, change.name))
        if (work !== undefined) return await sendJoined(engine, sending, work)
        const answer = await send(engine, sending)
        if (isStored(answer)) afterCommit()
        return answer
      }
      return work === undefined ? call() : joinedOf(work).run<SignalAnswer>(call, change)
    },
    async signalIn(given, job, name, value) {
      const tx = handleOf(engine, given)
      const sending = sendingOf(job, name, value)
      const write = (savepointToken?: unknown) => send(engine, { ...sending, savepointToken }, tx)
      const answer = await withSavepointToken(engine.store, tx, write)
      if (!isStored(answer)) return answer
      const work = workInTransaction()
      if (work?.open === true) joinedOf(work).afterCommit.push(afterCommit)
      else wake.notifySoon(kind)
      return answer
    },
  }
}
