/**
 * Payer: the payments that were delivered to an operation. One that came too late, or as a second one, has no call and no signal there.
 * Only its refund job has its signal.
 *
 * @module
 */

import type { OperationRow } from '../../../contracts/store/admin/finder.ts'
import type { StepRecord } from '../../../contracts/store/job/job-store.ts'
import type { Store } from '../../../contracts/store/store.ts'
import { keyInPayload } from '../../../domain/job/naming/key-in-payload.ts'
import { isSignal } from '../../../domain/job/step/signal-value-and-answers.ts'
import { uuidOf } from '../../../domain/operation/identity.ts'
import { UNDONE_CALL, UNUSED_PAYMENT } from '../../../domain/payment/refund-signals.ts'
import { paymentObjectOf, paymentStateOf } from '../../../domain/payment/state.ts'
import { providerIdIn, providerIdOf } from '../../../domain/stored/call-hashes.ts'
import { signalName } from '../../../domain/stored/wait-names.ts'
import { memberOf } from '../../../shared/unknown-values.ts'
import { linksOf } from '../../stored-links.ts'
import type { CallSearch } from '../calls.ts'
import { ifAllowed } from '../shared-state.ts'
import { isOfWait, type Payer } from './open-payment.ts'

/** The most refund jobs that are read in each state. */
const JOBS_MAX = 50

export interface ReadPayer extends Payer {
  /** The kinds of the jobs that name it as their payer. */
  readonly refundKinds: readonly string[]
}

export async function readPayer(
  store: Store<unknown>,
  search: CallSearch,
  { id, scope, state }: OperationRow,
  paymentSignals: readonly string[],
): Promise<ReadPayer> {
  const { jobs } = store
  const { unsearched } = search
  const rows = (await ifAllowed(unsearched, 'the results of calls', () => jobs.steps(id, { mayBeStale: true }))) ?? []
  const hasSucceeded = state === 'succeeded'
  const isFinished = hasSucceeded || state === 'rejected'
  const steps = new Map(rows.map((step) => [step.name, step]))
  const payer = {
    steps,
    isFinished,
    hasSucceeded,
    paymentSignals,
    wait: undefined,
    used: [],
    unused: [],
    refundKinds: [],
  }
  if (paymentSignals.length === 0 && !rows.some(isOfWait)) return payer

  const ownIds = rows.flatMap((step) => (step.effect ? (providerIdIn(resultText(search, id, step)) ?? []) : []))
  const used = rows.filter(isSignal).flatMap((step) => {
    const value = valueOf(search, id, step)
    const payment = paymentStateOf(value)?.isUnpaid === true ? undefined : providerIdOf(value)
    const isPayment =
      paymentSignals.some((signal) => signalName(signal) === step.name) || ownIds.includes(payment ?? '')
    return payment !== undefined && isPayment ? payment : []
  })
  const read = async () => {
    const { unused, refundKinds } = await unusedPaymentsOf(store, search, id)
    const foreign = hasSucceeded ? used.filter((payment) => !ownIds.includes(payment)) : []
    const returned = await returnedBy(store, id, scope, foreign)
    const wait = isFinished ? undefined : (await jobs.find(id))?.wait
    return { wait, used: used.filter((one) => !returned.includes(one)), unused: [...unused, ...returned], refundKinds }
  }
  return { ...payer, used, ...(await ifAllowed(unsearched, 'waits', read)) }
}

/** The provider's id of the payment of a refund job. Undefined for other operations that have ended. */
export async function paymentOfRefundJob(
  { jobs }: Store<unknown>,
  search: CallSearch,
  id: string,
): Promise<string | undefined> {
  const names = [UNUSED_PAYMENT, UNDONE_CALL].map(signalName)
  const signal = (await jobs.steps(id, { mayBeStale: true })).find(({ name }) => names.includes(name))
  return providerIdOf(signal ? valueOf(search, id, signal) : keyInPayload((await jobs.find(id))?.payload ?? null))
}

export function resultText(search: CallSearch, operation: string, step: StepRecord | undefined): string {
  return (
    (step && search.opened('result', { operation, effect: step.name, text: step.result ?? 'null' })?.text) ?? 'null'
  )
}

/** Whether a look of a payment's refund job has found it paid. The look need not keep the payment's id. */
export function showsPaid(search: CallSearch, operation: string, step: StepRecord, paymentId: string): boolean {
  if (step.effect?.delivery !== 'at-least-once' || step.state !== 'done' || step.isLeftOut) return false
  const text = resultText(search, operation, step)
  const isOfPayment = (providerIdIn(text) ?? paymentId) === paymentId
  return isOfPayment && memberOf(JSON.parse(text), 'status') === (paymentObjectOf(paymentId)?.paidStatus ?? 'succeeded')
}

function valueOf(search: CallSearch, operation: string, signal: StepRecord | undefined): unknown {
  return memberOf(JSON.parse(resultText(search, operation, signal)), 'value')
}

async function unusedPaymentsOf({ jobs }: Store<unknown>, search: CallSearch, id: string) {
  const others = (await jobs.families.relatives(id, JOBS_MAX)).first.filter(({ isChild }) => !isChild)
  if (others.length >= JOBS_MAX)
    search.unsearched.add(`Only the first ${JOBS_MAX} refund jobs of an operation were read.`)
  const unused: string[] = []
  for (const { id: job } of others) {
    const steps = await jobs.steps(job, { mayBeStale: true })
    const signal = steps.find(({ name }) => name === signalName(UNUSED_PAYMENT))
    const payment = providerIdOf(valueOf(search, job, signal))
    if (payment !== undefined) unused.push(payment)
  }
  return { unused, refundKinds: others.map(({ kind }) => kind) }
}

/** A job that has succeeded with its own charge may have added the refund of a payment by hand, as dunning does. */
async function returnedBy(
  store: Store<unknown>,
  id: string,
  scope: string,
  payments: readonly string[],
): Promise<string[]> {
  const lineage = payments.length === 0 ? undefined : await (await store.inspector?.())?.lineage?.(id)
  const links = lineage === undefined ? [] : linksOf(lineage).links
  const tenant = (JSON.parse(scope) as string[]).slice(0, -1)
  return payments.filter((payment) => links.some((link) => link.id === uuidOf([...tenant, link.name], payment)))
}
