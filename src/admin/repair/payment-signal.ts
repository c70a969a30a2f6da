/**
 * Payment signal: an operator's signal cannot be taken back, so one that `whenUnused` makes a payment is checked first.
 *
 * @module
 */

import type { JobRecord } from '../../contracts/store/job/job-store.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { paymentIdIn } from '../../domain/payment/refund-signals.ts'
import { paymentSignalsOf } from '../../domain/stored/kind-notes.ts'
import { find } from '../search/find.ts'

/** The console and the package are bundled apart, so a class would not do. */
type NoPayment = TypeError & { readonly reason: string }

export function isNoPayment(error: unknown): error is NoPayment {
  return error instanceof TypeError && 'reason' in error
}

/** @throws {TypeError} The value is no payment, or one of another order. */
export async function checkPaymentSignal(
  engine: Engine<unknown>,
  job: JobRecord,
  name: string,
  value: unknown,
): Promise<void> {
  if (!(await paymentSignalsOf(engine.store.jobs.controls, job.kind)).includes(name)) return
  const id = paymentIdIn(value)
  if (id === undefined)
    throw refusal(
      `The signal "${name}" is a payment. Its value is {"id":"…"}, with the provider's id of a payment that has succeeded.`,
    )
  const orders = (await find(engine, id)).hits.flatMap(({ money = [] }) => money)
  const having = orders.filter(({ calls }) =>
    calls.some(({ providerId, openedId }) => providerId === id || openedId === id),
  )
  if (having.length > 0 && !having.some(({ operations }) => operations.includes(job.id)))
    throw refusal('This payment belongs to another order. Search for its id to see that order.')
}

function refusal(reason: string): NoPayment {
  return Object.assign(new TypeError(`once.admin.signal: ${reason}`), { reason })
}
