/**
 * Open payment: a call that has succeeded may only have opened a payment, which the customer can still abandon. Pure.
 *
 * @module
 */

import { ENCRYPTED, type StepRecord } from '../../../contracts/store/job/job-store.ts'
import { WAIT_VERSION } from '../../../contracts/store/job/signal.ts'
import { isSignal } from '../../../domain/job/step/signal-value-and-answers.ts'
import type { Direction } from '../../../domain/payment/direction.ts'
import { paymentObjectOf, paymentStateOf } from '../../../domain/payment/state.ts'
import { providerIdIn, providerIdOf } from '../../../domain/stored/call-hashes.ts'
import { memberOf } from '../../../shared/unknown-values.ts'

interface DoneCall {
  readonly direction: Direction | undefined
  readonly step: StepRecord | undefined
  /** Its result, as JSON. */
  readonly text: string
}

/** @param steps - All of its operation. A signal among them can report that the payment was made. */
export function isOpenPayment(
  call: DoneCall,
  steps: readonly StepRecord[],
  textOf: (step: StepRecord) => string,
): boolean {
  const id = providerIdIn(call.text)
  const wasUnpaid = paymentStateOf(JSON.parse(call.text))?.isUnpaid ?? hasOnlyOpened(call, id, steps)
  const reportsPayment = (step: StepRecord) => {
    const value = memberOf(JSON.parse(textOf(step)), 'value')
    return id !== undefined && providerIdOf(value) === id && paymentStateOf(value)?.isUnpaid !== true
  }
  return wasUnpaid && !steps.filter(isSignal).some(reportsPayment)
}

/** For a result without a status. A call that may be repeated cannot be a charge, and a job that waits does not know yet. */
function hasOnlyOpened({ direction, step }: DoneCall, id: string | undefined, steps: readonly StepRecord[]): boolean {
  if (direction !== 'in' || step === undefined) return false
  if (step.effect?.delivery === 'at-least-once') return true
  const waits = steps.some(
    (later) => later.resultVersion % ENCRYPTED === WAIT_VERSION % ENCRYPTED && later.position > step.position,
  )
  return waits && paymentObjectOf(id ?? '') !== undefined
}
