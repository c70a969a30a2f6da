/**
 * `kind.signal` and `kind.send`, also for a transaction of the application.
 *
 * @module
 */

import type { LibraryTransaction } from '../../../contracts/store/transaction/orm-transaction-types.ts'
import type { JobName, JobReference } from '../naming/naming.ts'
import type { SignalName } from '../step/op.ts'
import type { SendAnswer, SignalAnswer } from '../step/signal-value-and-answers.ts'
import { Dispatch } from './dispatch.ts'
import type { SendOptions } from './message-id.ts'
import { type Receiving, rememberReceiver } from './receivers.ts'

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
  /**
   * Adds `value`, up to 64 KiB of JSON, to the job's messages of this name. Each `op.receive` takes the next one, in the order of their
   * commits. Inside a guarded transaction it commits or rolls back with that transaction, and locks the job as `signal` does.
   *
   * @remarks
   * A job accepts at most 1,000 messages and signals together. Each call reads the earlier messages of the name, to compare their ids.
   *
   * @throws {TypeError} A handler calls it without `id` outside `op.transaction`; the job has waited for a signal of this name.
   * @throws {OnceError} As `signal`. After COMMIT_UNRESOLVED only a call with `id` can be repeated safely.
   */
  send<T = unknown>(job: Reference, name: SignalName<T>, value: NoInfer<T>, options?: SendOptions): Promise<SendAnswer>
  /** The same inside a transaction that you pass. @throws {OnceError} NOT_A_TRANSACTION. */
  sendIn<T = unknown>(
    tx: Tx | LibraryTransaction,
    job: Reference,
    name: SignalName<T>,
    value: NoInfer<T>,
    options?: SendOptions,
  ): Promise<SendAnswer>
}

export function signalsOf<Tx>(receiving: Receiving<Tx>): Signals<Tx, JobReference> {
  rememberReceiver(receiving)
  return {
    signal: (job, name, value) => new Dispatch(receiving, { method: 'signal', job, name, value }).joining(),
    signalIn: (tx, job, name, value) => new Dispatch(receiving, { method: 'signal', job, name, value }).into(tx),
    send: (job, name, value, options) =>
      new Dispatch(receiving, { method: 'send', job, name, value, options }).joining() as Promise<SendAnswer>,
    sendIn: (tx, job, name, value, options) =>
      new Dispatch(receiving, { method: 'send', job, name, value, options }).into(tx) as Promise<SendAnswer>,
  }
}
