/** Holds the shop's books and the product's list against the provider's record. Pure. */
import { EDITIONS, type Order } from './order.ts'
import type { Applied } from './provider.ts'
import type { Line } from './world.ts'

/** Each fault, and whether a finished order has it. */
const FAULTS: Record<string, (account: Account) => boolean> = {
  'money kept, not booked, not listed': (account) =>
    account.payments.some((call) => account.surplus(call) > 0 && !account.isListed(call)),
  'booked without money': (account) =>
    (account.payments.some((call) => account.surplus(call) < 0) && !account.hasListedErasedChild) ||
    account.linesOf('payment').some(({ item }) => !account.payments.some(({ id }) => id === item)),
  'paid twice': ({ kept }) => new Set(kept.map(({ name, edition }) => `${name} ${edition}`)).size < kept.length,
  'refunded twice': (account) => account.payments.some((call) => account.refunds(call) > 1),
  'refunded in part, not listed': (account) => account.partlyRefunded.some((call) => !account.isListed(call)),
  'a replaced draft ran': ({ calls }) => calls.some(({ edition }) => edition === 0),
  'dropped, not listed': ({ order, kept }) =>
    isOwed(order) &&
    !kept.some(({ name, edition }) => name !== 'voucher' && edition === (order.isSeries ? EDITIONS : 1)),
  'an older run won': (account) =>
    account.order.shape === 'subscription' &&
    (account.calls.at(-1)?.edition !== EDITIONS || account.linesOf('plan').at(-1)?.item !== String(EDITIONS)),
  'seat and payment differ, not listed': (account) =>
    ['saga', 'shortSaga', 'lateSeat'].includes(account.order.shape) &&
    !account.order.saw('closed') &&
    account.seats !== account.kept.length &&
    !account.order.listed.some(({ effect }) => effect === 'seat'),
  'a checkout has a seat without a payment, or the reverse': (account) =>
    account.order.isCheckout && account.seats !== sum(account.linesOf('payment')),
  'sender and handler disagree': ({ order, payments }) =>
    !order.isShort &&
    payments.some(({ id }) =>
      order.saw(`stored ${id}`) ? order.saw('timed out', `returned ${id}`) : order.saw(`got ${id}`),
    ),
  'a delivered signal has not reached its handler': ({ order }) =>
    order.saw('signal delivered') && !order.saw('registered a refund'),
  'a checkout with whenUnused needed a person': ({ order }) =>
    order.shape === 'shortCheckout' && order.listed.length > 0,
  'a service has lost an event': ({ order }) => order.saw('event') && !(order.saw('billing') && order.saw('shipping')),
  'a wrong proof is not listed': ({ order }) => order.saw('wrong proof') && order.listed.length === 0,
  'listed instead of refunded': (account) =>
    account.order.saw('registered a refund') &&
    !account.order.saw('closed') &&
    account.kept.some((call) => account.isListed(call)),
  'false alarm': (account) => account.order.listed.some((entry) => !needsPerson(account, entry)),
}

export function faultsOf(order: Order, record: readonly Applied[], books: readonly Line[]): string[] {
  const account = new Account(order, record, books)
  return Object.entries(FAULTS).flatMap(([fault, applies]) => (applies(account) ? [fault] : []))
}

/** The customer can pay, and still waits for the goods. */
function isOwed(order: Order): boolean {
  if (['newsletter', 'subscription', 'lateSeat'].includes(order.shape)) return false
  if (order.has('declined') || order.has('soldOut') || order.saw('timed out')) return false
  // A new run would take the voucher again.
  if (order.shape === 'voucher' && order.saw('settled by hand')) return false
  return !order.saw('cancel', 'closed', 'caller got a failure', 'erasure')
}

function needsPerson(account: Account, { effect, providerKey, state, cause }: Order['listed'][number]): boolean {
  const { order } = account
  if (order.saw('wrong proof')) return true
  if (state !== 'rejected') return false
  if (cause === 'children') return account.hasListedErasedChild && sum(account.linesOf('payment')) > 0
  if (effect === 'seat') return order.shape === 'lateSeat' && account.seats > 0
  if (isSignal(effect)) return account.kept.length > 0
  const call = account.calls.find(({ key }) => key === providerKey)
  if (call === undefined) return false
  if (account.partlyRefunded.includes(call)) return true
  // The product cannot know that a plain step is a refund, or that a newer update has overwritten this one.
  if (order.shape === 'ownRefund') return order.saw('cancel')
  return order.shape === 'subscription' ? call.edition < EDITIONS : account.kept.includes(call)
}

/** One order's part of the record and of the books. */
class Account {
  readonly order: Order
  readonly calls: readonly Applied[]
  readonly payments: readonly Applied[]
  /** The payments without a refund. */
  readonly kept: readonly Applied[]
  readonly partlyRefunded: readonly Applied[]
  readonly seats: number
  readonly #lines: readonly Line[]

  constructor(order: Order, record: readonly Applied[], books: readonly Line[]) {
    this.order = order
    this.#lines = books.filter(({ ref }) => ref === order.ref)
    this.calls = record.filter((call) => call.order === order)
    this.payments = this.calls.filter(({ cents }) => cents !== undefined)
    this.kept = this.payments.filter((call) => this.refunds(call) === 0)
    this.partlyRefunded = order.has('shortRefund') ? this.payments.filter((call) => this.refunds(call) > 0) : []
    this.seats = sum(this.linesOf('seat'))
  }

  /** The `undo` of a child needs its result, so an erasure leaves its booking to a person. */
  get hasListedErasedChild(): boolean {
    return this.order.saw('erasure') && this.order.listed.some(({ cause }) => cause === 'children')
  }

  linesOf(account: Line['account']): readonly Line[] {
    return this.#lines.filter((line) => line.account === account)
  }

  refunds({ id }: Applied): number {
    return this.calls.filter(({ refunds }) => refunds === id).length
  }

  /** 0 if the payment is either refunded or booked, once. */
  surplus(call: Applied): number {
    return 1 - this.refunds(call) - sum(this.linesOf('payment').filter(({ item }) => item === call.id))
  }

  isListed({ id, key }: Applied): boolean {
    const isStored = this.order.saw(`stored ${id}`)
    return this.order.listed.some(({ providerKey, effect }) => providerKey === key || (isStored && isSignal(effect)))
  }
}

function isSignal(listedStep: string): boolean {
  return listedStep.includes('paid')
}

function sum(lines: readonly Line[]): number {
  return lines.reduce((total, { change }) => total + change, 0)
}
