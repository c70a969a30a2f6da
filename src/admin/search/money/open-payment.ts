/**
 * Open payment: a call that has succeeded may only have opened a payment, which the customer can still abandon. Pure.
 *
 * @module
 */

import type { StepRecord } from '../../../contracts/store/job/job-store.ts'
import { WAIT_VERSION, type Wait } from '../../../contracts/store/job/signal.ts'
import { ENCRYPTED } from '../../../contracts/store/job/step-formats.ts'
import { isSignal } from '../../../domain/job/step/signal-value-and-answers.ts'
import type { Direction } from '../../../domain/payment/direction.ts'
import { paymentObjectOf, paymentStateOf } from '../../../domain/payment/state.ts'
import { providerIdIn, providerIdOf } from '../../../domain/stored/call-hashes.ts'
import { endName } from '../../../domain/stored/wait-names.ts'
import { memberOf } from '../../../shared/unknown-values.ts'

interface DoneCall {
  readonly direction: Direction | undefined
  readonly step: StepRecord | undefined
  /** Its result, as JSON. */
  readonly text: string
}

/** The operation that has made the call. */
export interface Payer {
  /** By name. A signal among them can report that the payment was made. */
  readonly steps: ReadonlyMap<string, StepRecord>
  /** The wait that has not ended yet. */
  readonly wait: Wait | undefined
  /** The ids of its payments that went to a refund job (./unused-payments.ts). */
  readonly unused: readonly string[]
}

export function isOpenPayment(call: DoneCall, payer: Payer, textOf: (step: StepRecord) => string): boolean {
  const id = providerIdIn(call.text)
  const wasUnpaid = paymentStateOf(JSON.parse(call.text))?.isUnpaid ?? hasOnlyOpened(call, id, payer)
  const reportsPayment = (step: StepRecord) => {
    const value = memberOf(JSON.parse(textOf(step)), 'value')
    return id !== undefined && providerIdOf(value) === id && paymentStateOf(value)?.isUnpaid !== true
  }
  return (
    wasUnpaid && !payer.unused.includes(id ?? '') && ![...payer.steps.values()].filter(isSignal).some(reportsPayment)
  )
}

/** The row of a wait or of its time-out. */
export function isOfWait(step: StepRecord | undefined): boolean {
  return step !== undefined && step.resultVersion % ENCRYPTED === WAIT_VERSION % ENCRYPTED
}

/** For a result without a status. A call that may be repeated cannot be a charge, and a job that waits for news does not know yet. */
function hasOnlyOpened({ direction, step }: DoneCall, id: string | undefined, payer: Payer): boolean {
  if (direction !== 'in' || step === undefined) return false
  if (step.effect?.delivery === 'at-least-once') return true
  const waits = [...payer.steps.values()].filter((later) => later.position > step.position && isOfWait(later))
  return paymentObjectOf(id ?? '') !== undefined && waits.some(({ name }) => !isSleep(name, payer))
}

function isSleep(name: string, { steps, wait }: Payer): boolean {
  if (wait?.name === name) return wait.for === 'time' && wait.looks !== true
  return isOfWait(steps.get(endName({ name, for: 'time' })))
}
