/**
 * `kind.signal` and `kind.signalIn`: they join their transaction, so that the commit waits for them.
 *
 * @module
 */

import type { LibraryTransaction } from '../../../contracts/store/transaction/orm-transaction-types.ts'
import type { KeyRing } from '../../../encryption/key-ring.ts'
import { refuseUnknownOptions } from '../../../shared/options.ts'
import type { Engine } from '../../operation/engine.ts'
import { identify } from '../../operation/identity.ts'
import { handleOf } from '../../operation/in-callers-transaction.ts'
import { withSavepointToken } from '../../operation/optional-store-methods.ts'
import { joinedOf, refuseOwnClaim, workInTransaction } from '../../transaction/current-work.ts'
import type { JobName } from '../cancel/cancel.ts'
import type { SignalName } from '../step/op.ts'
import { encodeSignal, isStored, type Sending, type SignalAnswer } from '../step/signal-value-and-answers.ts'
import type { WorkerWakeups } from '../worker-wakeups.ts'
import { send, sendJoined } from './send-signal.ts'

export interface Signals<Tx> {
  /**
   * Gives `value`, up to 64 KiB of JSON, to the job's `op.waitFor` of this name. The first value is final. Inside a guarded
   * transaction it commits or rolls back with that transaction, like `start`.
   *
   * @throws {OnceError} OPERATION_IN_PROGRESS if the job stays locked; STORE_UNAVAILABLE; COMMIT_UNRESOLVED. Repeat it then.
   */
  signal<T = unknown>(job: JobName, name: SignalName<T>, value: Given<T>): Promise<SignalAnswer>
  /** The same inside a transaction that you pass. @throws {OnceError} NOT_A_TRANSACTION. */
  signalIn<T = unknown>(
    tx: Tx | LibraryTransaction,
    job: JobName,
    name: SignalName<T>,
    value: Given<T>,
  ): Promise<SignalAnswer>
}

/** Only the name decides the type. `NoInfer` would need TypeScript 5.4. */
type Given<T> = [T][T extends unknown ? 0 : never]

export function signalsOf<Tx>(
  engine: Engine<Tx>,
  wake: Pick<WorkerWakeups, 'notify' | 'notifySoon'>,
  kind: string,
  ring: KeyRing | undefined,
): Signals<Tx> {
  const afterCommit = () => wake.notify(kind)
  const sendingOf = (job: JobName, name: string, value: unknown): Sending => {
    refuseUnknownOptions(`${kind}.signal`, job, ['scope', 'key', 'payload', 'madeAt'])
    const { id } = identify(job.scope, job.key)
    refuseOwnClaim(id)
    return { id, kind, name, ring, text: encodeSignal(value) }
  }
  return {
    signal(job, name, value) {
      const around = workInTransaction()
      const work = around?.open === true && around.origin?.store === engine.flow.origin?.store ? around : undefined
      const call = async (turn?: Promise<unknown>) => {
        const sending = sendingOf(job, name, value)
        await turn
        if (work !== undefined) return await sendJoined(engine, sending, work)
        const answer = await send(engine, sending)
        if (isStored(answer)) afterCommit()
        return answer
      }
      const change = { subject: `The signal to job "${kind}"`, isMade: isStored, afterCommit }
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
