/**
 * Settle refund: the handler of a refund job has succeeded. This decides which of the job's two signals
 * (../refund-job.ts) stay listed for a person.
 *
 * @module
 */

import { SIGNAL_VERSION } from '../../../contracts/store/job/signal.ts'
import { signalName } from '../../../contracts/store/rules/wait-names.ts'
import { type Direction, returnsMoney } from '../../effect/payment-direction.ts'
import type { Money } from '../../effect/payment-facts.ts'
import { type EffectPort, readAgain, writeStep, writeVerdicts } from '../../effect/step-writes.ts'
import { type Paid, UNDONE_CALL, UNUSED_PAYMENT } from '../refund-job.ts'
import type { EndedStep } from '../step/finished-steps.ts'
import type { OpRun } from '../step/op-run.ts'
import { decodeSignal, encodeSignal } from '../step/signal-value-and-answers.ts'
import { timeOutRow } from '../step/waits.ts'

/** A job that has only looked answers the `undo` of a call that may have moved no money. Any other payment needs a refund. */
export async function settleRefund<Tx>({ port, op, finished: { ended } }: OpRun<Tx>): Promise<void> {
  const made = refundsAmong(ended, undefined)
  if (made === undefined) return
  // A job without calls cannot have learnt that nothing was paid, so it is trusted.
  const isTrusted = !ended.some(({ isCall }) => isCall)
  await settle(port, UNDONE_CALL, op.key, ({ paid, moved }) => {
    const own = refundsAmong(ended, moved)
    return own !== undefined && (own.length > 0 || isTrusted || moved === undefined) && !isTooLittle(own, paid)
  })
  const hasRefunded = made.length > 0 || isTrusted
  if (hasRefunded) await settle(port, UNUSED_PAYMENT, op.key, () => true)
}

/** The calls that have returned the money. Undefined if the handler has caught a failure, which would hide the debt. */
function refundsAmong(ended: readonly EndedStep[], moved: Direction | undefined): EndedStep[] | undefined {
  const hasFailed = ({ end }: EndedStep) => end !== 'done'
  // An undeclared call may be the refund, so its refusal counts. Only a later refund makes up for a refused one.
  const tried = ended.filter(
    (step) => returnsMoney(step.movement, moved) || (step.movement.isUndeclared && hasFailed(step)),
  )
  // A transaction has no facts, and may credit a wallet.
  const last = tried.at(-1) ?? ended.find((step) => !step.isCall && hasFailed(step))
  return last !== undefined && hasFailed(last) ? undefined : tried.filter((step) => !hasFailed(step))
}

/** If the signal has not come yet, this stores it, so that a later sender gets `repeated`. */
async function settle(port: EffectPort, signal: string, id: string, isCovered: (value: Paid) => boolean) {
  const name = signalName(signal)
  const row = { ...timeOutRow(name), result: encodeSignal({ id }), resultVersion: SIGNAL_VERSION }
  if ((await writeStep(port, row)) === 'stored') return
  const { value } = decodeSignal((await readAgain(port, name)).result ?? '{}')
  if (isCovered(Object(value) as Paid)) await writeVerdicts(port, new Map([[name, 'settled']]))
}

/** Amounts are compared only if every refund states one in the payment's currency. */
function isTooLittle(refunds: readonly EndedStep[], paid: Money | undefined): boolean {
  if (paid === undefined || refunds.length === 0 || refunds.some(({ money }) => money?.currency !== paid.currency))
    return false
  return refunds.reduce((sum, { money }) => sum + (money?.amount ?? 0), 0) < paid.amount
}
