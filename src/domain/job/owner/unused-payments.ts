/**
 * Unused payments: a rejected job hands the signals of `whenUnused` to their refund jobs. ../wait/deliver.ts hands over the
 * payments that the job does not get.
 *
 * @module
 */

import type { CompensationVerdict, CompensationVerdicts } from '../../../contracts/store/effect/uncompensated-steps.ts'
import { readAgain, writeStep } from '../../effect/step-writes.ts'
import { paymentIdIn } from '../../payment/refund-signals.ts'
import { notePaymentSignals } from '../../stored/kind-notes.ts'
import { signalName } from '../../stored/wait-names.ts'
import type { OpRun } from '../step/op-run.ts'
import { payerOf } from '../step/refund-job.ts'
import { decodeSignal, isSignal } from '../step/signal-value-and-answers.ts'
import { timeOutRow } from '../step/waits.ts'

const noted = /* @__PURE__ */ new WeakSet<object>()

/** Once in each process, so that operators' tools know which waits are for a payment. After a failure, the next attempt tries again. */
export async function notePayments<Tx>({ engine, settings: { kind, refunds } }: OpRun<Tx>): Promise<void> {
  if (refunds === undefined || noted.has(refunds)) return
  noted.add(refunds)
  await notePaymentSignals(engine.store.jobs.controls, kind, refunds.keys()).catch(() => noted.delete(refunds))
}

/**
 * Runs after the rejection is stored, and again after a crash. A wait without an end gets a time-out. A step is stored only once,
 * so either this owner sees the payment, or its sender sees the time-out.
 *
 * @param mayHaveRefunded - Whether a call of the job may have refunded the payment of this signal. A person then decides.
 */
export async function refundUnused<Tx>(
  run: OpRun<Tx>,
  mayHaveRefunded: (signal: string) => boolean,
): Promise<CompensationVerdicts> {
  const { port, settings, finished } = run
  const verdicts = new Map<string, CompensationVerdict>()
  for (const [signal, declared] of settings.refunds ?? []) {
    const name = signalName(signal)
    if ((await writeStep(port, timeOutRow(name))) === 'stored') continue
    const end = await readAgain(port, name)
    if (!isSignal(end)) continue
    // An operator or an earlier release may have sent a value without an id, which stays listed.
    const id = mayHaveRefunded(signal) ? undefined : paymentIdIn(decodeSignal(end.result ?? '{}').value)
    // The `undo` of a call such as a capture may have given this payment to another kind.
    const undone = finished.ended.find(({ refunds, result }) => refunds !== undefined && paymentIdIn(result) === id)
    const isTaken = id !== undefined && (await (undone?.refunds ?? declared).handOver(id, payerOf(run)))
    verdicts.set(name, isTaken ? 'settled' : 'signal')
  }
  return verdicts
}
