/**
 * Unused payments: a payment that came too late for its job, or as a second one, has no call. Only its refund job has its signal.
 *
 * @module
 */

import type { JobStore } from '../../../contracts/store/job/job-store.ts'
import { paymentIdIn, UNUSED_PAYMENT } from '../../../domain/payment/refund-signals.ts'
import { signalName } from '../../../domain/stored/wait-names.ts'
import { memberOf } from '../../../shared/unknown-values.ts'
import type { CallSearch } from '../calls.ts'

/** The most refund jobs that are read in each state. */
const JOBS_MAX = 50

/** The providers' ids of the payments that were delivered to this job, and that went to a refund job. */
export async function unusedPaymentsOf(jobs: JobStore<unknown>, search: CallSearch, id: string): Promise<string[]> {
  const effect = signalName(UNUSED_PAYMENT)
  const ids: string[] = []
  for (const { id: operation, isChild } of (await jobs.families.relatives(id, JOBS_MAX)).first) {
    const steps = isChild ? [] : await jobs.steps(operation, { mayBeStale: true })
    const stored = { operation, effect, text: steps.find(({ name }) => name === effect)?.result ?? 'null' }
    const payment = paymentIdIn(memberOf(JSON.parse(search.opened('result', stored)?.text ?? 'null'), 'value'))
    if (payment !== undefined) ids.push(payment)
  }
  return ids
}
