/**
 * Pending result warnings: two mistakes with a result that is not the provider's last word. A handler books a payment that is still open,
 * or throws in order to ask again.
 *
 * @module
 */

import { isOnceError } from '../../../shared/errors.ts'
import { type EffectPort, writeVerdicts } from '../../effect/step-writes.ts'
import { paymentStateOf } from '../../payment/state.ts'
import type { OpenStep } from './finished-steps.ts'

const GUIDE = 'effectively-once/docs/jobs/waits.md'

/** Flags the step if its result is an open payment, until the handler reads its status or a later call finds it closed. */
export function watchOpenPayment(step: OpenStep, result: unknown, ended: readonly OpenStep[]): void {
  const payment = paymentStateOf(result)
  if (payment === undefined) return
  const clearFlag = () => {
    for (const one of ended) if (one.unread?.id === payment.id) one.unread = undefined
  }
  // A replayed transaction does not run, so it would not be seen reading the status.
  if (step.isReplayed || !payment.isOpen) return clearFlag()
  step.unread = payment
  const fields = result as Record<string, unknown>
  for (const name of payment.object.statusFields.filter((one) => one in fields)) {
    let value = fields[name]
    Object.defineProperty(fields, name, {
      get() {
        clearFlag()
        return value
      },
      set(given: unknown) {
        value = given
      },
    })
  }
}

/** For a handler that has succeeded without a wait. */
export async function listOpenPayments(port: EffectPort, steps: readonly OpenStep[]): Promise<void> {
  const booked = steps.filter((one, index) => one.unread !== undefined && steps[index + 1]?.isCall === false)
  const [step] = booked
  if (step?.unread === undefined) return
  const { status, object } = step.unread
  const { reporter, operationId } = port
  const cause = `Effect "${step.name}" of operation ${operationId} is listed: it returned a ${object.title} that is not paid (${status}), and the handler wrote to the database without reading its status`
  const next = `Book only "${object.paidStatus}", and otherwise wait for the webhook with op.waitFor (${GUIDE}). If other code books the payment, return only its id from keep`
  reporter.failed('call-unaccounted', `${cause}. ${next}`, 'open', { operationId, effect: step.name })
  await writeVerdicts(port, new Map(booked.map(({ name }) => [name, 'open'])))
}

/** Further sentences for the warning about a handler that has thrown directly after a call. Otherwise empty. */
export function pollingAdvice(error: unknown, last: OpenStep | undefined, lastStarted: string | undefined): string {
  if (isOnceError(error) || last?.isCall !== true || last.end !== 'done' || last.name !== lastStarted) return ''
  return `. Every attempt gets the stored result of effect "${last.name}". To wait for a change, use op.waitFor, or op.sleep and an effect with a new name (${GUIDE})`
}
