/**
 * Order money: what happened to the money of one order, and that in words. Pure.
 *
 * @module
 */

import type { OperationRow } from '../contracts/store/admin/finder.ts'
import type { Direction } from '../domain/payment/direction.ts'

/** A call whose `facts` have an amount or a direction. */
export interface MoneyCall {
  /** The id of its operation. */
  readonly operation: string
  readonly effect: string
  /** Of the last attempt. */
  readonly atMs: number
  readonly direction?: Direction | undefined
  /** A decimal, such as `12.50`. */
  readonly amount?: string | undefined
  readonly currency?: string | undefined
  /** The provider's id of the payment or refund. */
  readonly providerId?: string | undefined
  /** Set if the call has only opened its payment: the id in its result. `providerId` is then that of the payment, if one was delivered. */
  readonly openedId?: string | undefined
  /** Nothing but a later payment suggests that the call has only opened one. It may also have been a charge itself. */
  readonly isAssumed?: true | undefined
  /** Of a refund: the `providerId` of its payment, if its job or its reference tells that. */
  readonly paymentId?: string | undefined
  /** `open`: it has opened a payment, and no signal or refund shows that this was paid. `none`: it has moved no money. */
  readonly result: 'applied' | 'open' | 'in-doubt' | 'none'
  /** Why it is `none`, although its call has succeeded. `unpaid`: its refund job has declared that. `failed`: see `refund.failed`. */
  readonly cause?: 'unpaid' | 'failed' | undefined
  /** Set if it is not the recorded result of its step: a proof or a statement has shown it. */
  readonly extra?: 'listed' | 'accounted' | undefined
  /** It is an accounted row of a statement with a smaller amount than its call's payment, such as a fee. It counts as no payment. */
  readonly isOtherRow?: true | undefined
  /** It is a payment that took effect, and so did another one of this effect. */
  readonly isRepeated: boolean
}

/** The money of one `facts.reference` within its tenant, or of an operation whose calls have none. */
export interface OrderMoney {
  readonly reference?: string | undefined
  /** The first part of its operations' scopes. Absent for jobs without a tenant. */
  readonly tenant?: string | undefined
  /** The ids of the operations with a call for it, and of `paymentJobs`. */
  readonly operations: readonly string[]
  /** The jobs whose key is the id of one of its payments, such as a refund job that has not called yet. */
  readonly paymentJobs: readonly Pick<OperationRow, 'id' | 'kind' | 'state'>[]
  /** Its payments and refunds, oldest first. */
  readonly calls: readonly MoneyCall[]
  /** It was paid more than once. A refund does not change that. */
  readonly isRepeated: boolean
  /** Its calls have no reference, or a part of them could not be read. `summary` says so. */
  readonly gap?: 'reference' | 'unread' | undefined
  /** The reference and the amounts, such as `order-7, 12.50 EUR`. Escape it before it is shown, like `summary`. */
  readonly label: string
  /** Sentences for people. Empty if it has no `calls`. */
  readonly summary: string
}

type Unjudged = Omit<MoneyCall, 'isRepeated'>

const AMOUNTS_MAX = 5

export function isRefund({ direction }: Pick<MoneyCall, 'direction'>): boolean {
  return direction === 'refund' || direction === 'reversal'
}

function isPayment(call: Unjudged): boolean {
  return !isRefund(call) && call.isOtherRow !== true
}

function wasAccepted({ result, cause }: Unjudged): boolean {
  return result === 'applied' || cause === 'failed'
}

export function orderMoney(
  order: Pick<OrderMoney, 'reference' | 'tenant' | 'operations' | 'paymentJobs' | 'gap'>,
  recorded: readonly Unjudged[],
): OrderMoney {
  // A payment whose webhook was lost is known only by its refund, also by one that has failed afterwards.
  const refunded = new Set(recorded.flatMap((call) => (wasAccepted(call) ? (call.paymentId ?? []) : [])))
  const given = recorded.map(
    (call): Unjudged =>
      call.result === 'open' && refunded.has(call.providerId ?? '') ? { ...call, result: 'applied' } : call,
  )
  const paid = Map.groupBy(
    given.filter((call) => isPayment(call) && call.result === 'applied'),
    ({ effect, direction }) => `${direction === 'out'} ${effect}`,
  )
  const repeated = new Set([...paid.values()].filter(({ length }) => length > 1).flat())
  const calls = given.map((call) => ({ ...call, isRepeated: repeated.has(call) })).sort((a, b) => a.atMs - b.atMs)
  const payments = calls.filter(isPayment)
  const amounts = [...new Set(amountsOf(payments.length > 0 ? payments : calls))].slice(0, AMOUNTS_MAX)
  const label = [order.reference, ...amounts].filter(Boolean).join(', ')
  return { ...order, calls, isRepeated: repeated.size > 0, label, summary: summaryOf({ ...order, calls }) }
}

/** For a person who may not see the data of users. */
export function withoutAmounts({ tenant, operations, paymentJobs, gap, calls }: OrderMoney): OrderMoney {
  const bare = calls.map((call) => ({
    ...call,
    amount: undefined,
    currency: undefined,
    providerId: undefined,
    openedId: undefined,
    paymentId: undefined,
  }))
  return orderMoney({ tenant, operations, paymentJobs, gap }, bare)
}

/** Whether other operations have taken money for this order or may have, or a statement shows a charge of `id`, and not all of it has gone back. */
export function isPaidByOthers({ calls }: OrderMoney, id: string): boolean {
  if (having(calls, 'in-doubt', 'open').some((one) => one.direction === 'in' && one.operation !== id)) return true
  const applied = having(calls, 'applied').filter(({ isOtherRow }) => isOtherRow !== true)
  const charges = applied.filter(({ direction }) => direction === 'in')
  const paid = charges.filter(({ operation, extra }) => operation !== id || extra === 'accounted')
  const own = new Set(charges.flatMap((call) => (paid.includes(call) ? [] : (call.providerId ?? []))))
  const returned = applied.filter(({ direction, paymentId }) => direction === 'refund' && !own.has(paymentId ?? ''))
  if ([...paid, ...returned].some(({ amount }) => amount === undefined)) return paid.length > returned.length
  const minorOf = (some: readonly MoneyCall[]) =>
    some.reduce((sum, { amount = '' }) => sum + Number(amount.replace('.', '')), 0)
  return minorOf(paid) > minorOf(returned)
}

/** The labels of the orders of one operation, for its row in a list. */
export function labelOf(money: readonly OrderMoney[], id: string): string {
  const own = money.filter(({ operations }) => operations.includes(id))
  return own.map(({ label, isRepeated }) => (isRepeated ? `${label}, paid more than once` : label)).join('; ')
}

const ASSUMED =
  'A delivered payment is counted as the one that a call has opened. If that call was a charge itself, there is one more.'

const GAPS = {
  reference: 'Its call has no `facts.reference`, so other charges for it cannot be found.',
  unread: 'Only a part of its records could be read, so there may be more.',
}

function summaryOf({
  reference,
  paymentJobs,
  gap,
  calls,
}: Pick<OrderMoney, 'reference' | 'paymentJobs' | 'gap' | 'calls'>): string {
  if (calls.length === 0) return ''
  const name = reference ?? 'The order'
  const payments = calls.filter(isPayment)
  const [charges, payouts] = [false, true].map((isOut) => payments.filter((one) => (one.direction === 'out') === isOut))
  const refunds = calls.filter((call) => isRefund(call) && call.isOtherRow !== true)
  const failed = refunds.filter(({ cause }) => cause === 'failed')
  const paid = having(payments, 'applied').length
  const refunded = refundedIn(calls)
  const waiting = paymentJobs.filter(
    ({ id, state }) =>
      state !== 'succeeded' && state !== 'rejected' && !refunds.some(({ operation }) => operation === id),
  )
  return [
    paymentText(name, 'charged', charges ?? []),
    paymentText(name, 'paid out', payouts ?? []),
    payments.some(({ isAssumed }) => isAssumed) && ASSUMED,
    counted(having(payments, 'in-doubt'), 'payment', 'may have taken effect'),
    counted(having(payments, 'open'), 'payment', 'may have stayed unpaid'),
    counted(having(refunds, 'applied'), 'refund', 'took effect'),
    paid > 1 && refunded.size > 0 && `Money went back for ${[...refunded].join(', ')}.`,
    counted(having(refunds, 'in-doubt', 'open'), 'refund', 'may have taken effect'),
    counted(failed, 'refund', 'failed after the provider had accepted it'),
    counted(
      having(refunds, 'none').filter(({ cause }) => cause === undefined),
      'refund',
      'had no effect',
    ),
    counted(
      calls.filter(({ isOtherRow }) => isOtherRow),
      'other row',
      'of a statement may be a fee or a further charge',
    ),
    ...waiting.map(({ kind }) => `The job ${kind} has not finished for a payment, and may still refund it.`),
    paid > 0 && refunds.length === 0 && waiting.length === 0 && 'No refund was found.',
    calls.some(({ extra }) => extra === 'listed') && 'The recorded result lacks a call, which waits for a person.',
    calls.some(({ extra }) => extra === 'accounted') &&
      'A person has accounted for a call that the operation has not recorded.',
    gap && GAPS[gap],
  ]
    .filter(Boolean)
    .join(' ')
}

/** The providers' ids of the payments that have a refund. */
function refundedIn(calls: readonly Unjudged[]): Set<string> {
  return new Set(calls.flatMap(({ result, paymentId }) => (result === 'applied' ? (paymentId ?? []) : [])))
}

function paymentText(name: string, verb: string, payments: readonly MoneyCall[]): string {
  if (payments.length === 0) return ''
  const applied = having(payments, 'applied')
  if (applied.length === 0)
    return `${name} ${payments.every(({ result }) => result === 'none') ? 'was not' : 'may have been'} ${verb}.`
  const count = ['once', 'twice'][applied.length - 1] ?? `${applied.length} times`
  const hasParts = applied.length > 1 && !applied.some(({ isRepeated }) => isRepeated)
  return `${name} was ${verb} ${hasParts ? `in ${applied.length} parts` : count}${amountsText(applied)}.`
}

function counted(calls: readonly MoneyCall[], noun: string, fate: string): string {
  if (calls.length === 0) return ''
  return `${calls.length === 1 ? `One ${noun}` : `${calls.length} ${noun}s`} ${fate}${amountsText(calls)}.`
}

function having(calls: readonly MoneyCall[], ...results: readonly MoneyCall['result'][]): MoneyCall[] {
  return calls.filter(({ result }) => results.includes(result))
}

function amountsText(calls: readonly MoneyCall[]): string {
  const amounts = amountsOf(calls)
  const shown = amounts.length > AMOUNTS_MAX ? [...amounts.slice(0, AMOUNTS_MAX), 'others'] : amounts
  return shown.length === 0 ? '' : `: ${new Intl.ListFormat('en-GB').format(shown)}`
}

function amountsOf(calls: readonly MoneyCall[]): string[] {
  return calls.flatMap(({ amount, currency }) => (amount === undefined ? [] : `${amount} ${currency}`))
}
