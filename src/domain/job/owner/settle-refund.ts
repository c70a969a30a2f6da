/**
 * Settle refund: the handler of a refund job has succeeded. This decides which of the job's two signals
 * (../refund-job.ts) stay listed for a person.
 *
 * @module
 */

import { SIGNAL_VERSION } from '../../../contracts/store/job/signal.ts'
import { signalName } from '../../../contracts/store/rules/wait-names.ts'
import { namesRefund } from '../../effect/payment-decline.ts'
import type { Money } from '../../effect/payment-facts.ts'
import { type EffectPort, readAgain, writeStep, writeVerdicts } from '../../effect/step-writes.ts'
import { UNDONE_CALL, UNUSED_PAYMENT } from '../refund-job.ts'
import type { EndedStep } from '../step/finished-steps.ts'
import type { OpRun } from '../step/op-run.ts'
import { decodeSignal, encodeSignal } from '../step/signal-value-and-answers.ts'
import { timeOutRow } from '../step/waits.ts'

/** A job that has only looked answers an `undo`, because nothing may have been paid. A delivered payment needs a refund. */
export async function settleRefund<Tx>({ port, op, finished }: OpRun<Tx>): Promise<void> {
  const tried = finished.ended.filter(isRefund)
  const made = tried.filter(({ end }) => end === 'done')
  // The handler has caught a refusal, which would hide the debt.
  if (tried.length > 0 && made.length === 0) return
  await settle(port, UNDONE_CALL, op.key, (paid) => !isTooLittle(made, paid))
  // A job without calls cannot have learnt that nothing was paid, so it is trusted.
  const hasRefunded = made.length > 0 || !finished.ended.some(({ isCall }) => isCall)
  if (hasRefunded) await settle(port, UNUSED_PAYMENT, op.key, () => true)
}

/** If the signal has not come yet, this stores it, so that a later sender gets `repeated`. */
async function settle(port: EffectPort, signal: string, id: string, isCovered: (paid?: Money) => boolean) {
  const name = signalName(signal)
  const row = { ...timeOutRow(name), result: encodeSignal({ id }), resultVersion: SIGNAL_VERSION }
  if ((await writeStep(port, row)) === 'stored') return
  const { value } = decodeSignal((await readAgain(port, name)).result ?? '{}')
  if (isCovered((value as { readonly paid?: Money } | undefined)?.paid))
    await writeVerdicts(port, new Map([[name, 'settled']]))
}

/** A look or an e-mail may stay, and may have the amount or the word. So such a call needs both. */
function isRefund({ name, money, mayStay }: EndedStep): boolean {
  return mayStay ? money !== undefined && namesRefund(name) : money !== undefined || namesRefund(name)
}

/** Amounts are compared only if every refund states one in the payment's currency. */
function isTooLittle(refunds: readonly EndedStep[], paid: Money | undefined): boolean {
  const calls = refunds.filter(({ isCall }) => isCall)
  if (paid === undefined || calls.length === 0 || calls.some(({ money }) => money?.currency !== paid.currency))
    return false
  return calls.reduce((sum, { money }) => sum + (money?.amount ?? 0), 0) < paid.amount
}
