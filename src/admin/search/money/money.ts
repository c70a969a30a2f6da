/**
 * Money: `once.admin.money`. Every page and command that speaks of an order's money asks this function, so they cannot disagree.
 *
 * @module
 */

import type { CallRow } from '../../../contracts/store/admin/call-finder.ts'
import type { OperationRow } from '../../../contracts/store/admin/finder.ts'
import type { Engine } from '../../../domain/operation/engine.ts'
import type { StoredFacts } from '../../../domain/payment/facts.ts'
import { paymentSignalsOf } from '../../../domain/stored/kind-notes.ts'
import { hasMark, UNPAID_MARK } from '../../../domain/stored/marks.ts'
import { describe } from '../../../shared/options.ts'
import { isRefund, type OrderMoney, orderMoney } from '../../order-money.ts'
import { checkId } from '../../reference.ts'
import { type CallSearch, callSearch } from '../calls.ts'
import { ifAllowed } from '../shared-state.ts'
import { paymentOfRefundJob, readPayer, showsPaid } from './payer.ts'
import { jobsOfPayments } from './refund-jobs.ts'
import { type Call, type Result, resultsOf } from './results.ts'

interface Order {
  readonly reference: string | undefined
  readonly tenant: string | undefined
  readonly paymentJobs: OrderMoney['paymentJobs'][number][]
}

const CALLS_MAX = 5_000
const IDS_MAX = 5_000

export async function money(engine: Engine<unknown>, ids: readonly string[]): Promise<OrderMoney[]> {
  if (!Array.isArray(ids) || ids.length > IDS_MAX)
    throw new TypeError(`once.admin.money takes a list of at most ${IDS_MAX} ids of operations, got ${describe(ids)}`)
  return await moneyOf(engine, ids.map(checkId), new Set())
}

/** The orders for which these operations have a call with `facts`, or are a refund job. Adds a sentence to `unsearched` for each gap. */
export async function moneyOf(
  engine: Engine<unknown>,
  ids: readonly string[],
  unsearched: Set<string>,
): Promise<OrderMoney[]> {
  const gaps = new Set<string>()
  const search = ids.length === 0 ? undefined : await callSearch(engine, gaps)
  const read = search && (() => new Orders(engine, search).read(new Set(ids)))
  const orders = (read && (await ifAllowed(gaps, 'references and amounts', read))) ?? []
  for (const gap of gaps) unsearched.add(gap)
  return orders
}

class Orders {
  readonly #engine: Engine<unknown>
  readonly #search: CallSearch
  readonly #operations = new Map<string, OperationRow>()
  /** By operation. */
  readonly #calls = new Map<string, Call[]>()
  readonly #orders = new Map<Call, Order>()
  /** By refund. */
  readonly #paymentIds = new Map<Call, string>()
  readonly #results = new Map<Call, Result[]>()
  /** By kind. */
  readonly #paymentSignals = new Map<string | undefined, readonly string[]>()
  readonly #refundKinds = new Set<string>()
  /** The ids of the payments that their refund jobs have declared unpaid, with their order. */
  readonly #unpaid = new Map<string, Order>()
  /** Those that their refund jobs have read as paid. */
  readonly #paid = new Map<string, Order>()

  constructor(engine: Engine<unknown>, search: CallSearch) {
    this.#engine = engine
    this.#search = search
  }

  async read(ids: ReadonlySet<string>): Promise<OrderMoney[]> {
    const own = await this.#add([...ids])
    const refunded = await this.#addRefunded([...ids].filter((id) => !this.#calls.get(id)?.some(isPayment)))
    await this.#addMatching('facts', referencesOf([...own, ...refunded]))
    this.#group()
    const near = new Set([...own, ...refunded].map((call) => this.#orders.get(call)))
    await this.#readResults(near)
    await this.#addRefunds(near)
    const byOrder = Map.groupBy(this.#orders.keys(), (call) => this.#orders.get(call) as Order)
    const wanted = [...byOrder]
      .map(([order, calls]) => {
        const operations = new Set([
          ...calls.map(({ operation }) => operation),
          ...order.paymentJobs.map(({ id }) => id),
        ])
        return { order, calls, operations }
      })
      .filter(({ operations }) => !operations.isDisjointFrom(ids))
    await this.#readResults(new Set(wanted.map(({ order }) => order)))
    return wanted.map(({ order, calls, operations }) => {
      const results = calls.flatMap((call) =>
        (this.#results.get(call) ?? []).map((one) => ({ ...one, paymentId: this.#paymentIds.get(call) })),
      )
      const isNameless = order.reference === undefined && calls.some(({ direction }) => direction === 'in')
      const gap = this.#search.unsearched.size > 0 ? 'unread' : isNameless ? 'reference' : undefined
      const judged = results.map((result) => this.#withRefundJob(result, order, results))
      return orderMoney({ ...order, operations: [...operations], ...(gap && { gap }) }, judged)
    })
  }

  /** A payment's refund job knows whether it was made, and the amount of a payment without a call. */
  #withRefundJob(result: Result, order: Order, all: readonly Result[]): Result {
    const { providerId = '' } = result
    if (result.result === 'open' && this.#unpaid.get(providerId) === order)
      return { ...result, result: 'none', cause: 'unpaid' }
    if (result.result === 'open' && this.#paid.get(providerId) === order) return { ...result, result: 'applied' }
    const refunds = all.filter(({ paymentId }) => paymentId === providerId)
    return result.amount === undefined && refunds.length === 1 ? { ...result, amount: refunds[0]?.amount } : result
  }

  /** Returns the calls of the payments that these operations may refund: by their payer, their own key, or a refund's reference. */
  async #addRefunded(ids: readonly string[]): Promise<Call[]> {
    const { store } = this.#engine
    const refunds = ids.flatMap((id) => this.#calls.get(id) ?? []).filter(isRefund)
    const paymentIds = referencesOf(refunds)
    const readPayers = async () => {
      for (const id of new Set(refunds.map(({ operation }) => operation)))
        paymentIds.push((await paymentOfRefundJob(store, this.#search, id)) ?? '')
      const members = ids.length === 0 ? [] : await store.jobs.families.members(ids)
      return members.flatMap(({ family }) => (family?.parentStartMs === undefined ? (family?.parent ?? []) : []))
    }
    const payers = (await ifAllowed(this.#search.unsearched, 'the payments of refund jobs', readPayers)) ?? []
    return [...(await this.#add(payers)), ...(await this.#addMatching('result', paymentIds.filter(Boolean)))]
  }

  /** Returns the calls of these operations. */
  async #add(ids: readonly string[]): Promise<Call[]> {
    const unread = [...new Set(ids)].filter((id) => !this.#calls.has(id))
    const found = Map.groupBy(await this.#search.withFacts(unread, CALLS_MAX), ({ operation }) => operation)
    for (const id of unread) this.#calls.set(id, found.get(id)?.map(toCall) ?? [])
    const rows = found.size === 0 ? [] : await this.#search.finder.operations([...found.keys()])
    for (const row of rows) this.#operations.set(row.id, row)
    return [...new Set(ids)].flatMap((id) => this.#calls.get(id) ?? [])
  }

  async #addMatching(part: 'facts' | 'result', texts: readonly string[]): Promise<Call[]> {
    const rows = await this.#search.matching(part, texts, CALLS_MAX)
    return await this.#add(rows.map(({ operation }) => operation))
  }

  /** Two tenants may use the same order numbers. A job without a tenant belongs to the only tenant that has its reference. */
  #group(): void {
    const all = [...this.#calls.values()].flat()
    for (const calls of Map.groupBy(all, (call) => referenceOf(call) ?? `\0${call.operation}`).values()) {
      const byTenant = Map.groupBy(calls, ({ operation }) => this.#tenantOf(operation)[0])
      const tenants = byTenant.size - Number(byTenant.has(undefined))
      for (const same of tenants > 1 ? byTenant.values() : [calls]) {
        const [tenant] = same.flatMap(({ operation }) => this.#tenantOf(operation))
        const order = { reference: same.map(referenceOf)[0], tenant, paymentJobs: [] }
        for (const call of same) this.#orders.set(call, order)
      }
    }
  }

  /** A refund often has a reference of its own. Its operation, the key of its job, or the payment's id as its reference tell its order. */
  async #addRefunds(orders: ReadonlySet<Order | undefined>): Promise<void> {
    const payments = [...this.#results].flatMap(([call, results]) => {
      const [order, tenant] = [this.#orders.get(call) as Order, this.#tenantOf(call.operation)]
      const isWanted = orders.has(order) && !isRefund(call)
      return (isWanted ? results : []).flatMap(({ providerId: paymentId = '', openedId }) =>
        [...new Set([paymentId, openedId])].flatMap((providerId) =>
          providerId ? { providerId, paymentId, tenant, order } : [],
        ),
      )
    })
    const byId = Map.groupBy(payments, ({ providerId }) => providerId)
    const found = await jobsOfPayments(this.#engine, this.#search, payments, this.#refundKinds)
    for (const [{ id, kind, state }, { order }] of found) order.paymentJobs.push({ id, kind, state })
    await this.#readOpenPayments(found)
    const jobs = new Map(found.map(([{ id }, payment]) => [id, payment]))
    await this.#add([...jobs.keys()])
    await this.#addMatching('facts', [...byId.keys()])
    for (const [id, calls] of this.#calls) {
      const [tenant] = this.#tenantOf(id)
      const paid = new Set(calls.filter(isPayment).map((call) => this.#orders.get(call)))
      for (const refund of calls.filter(isRefund)) {
        const named = byId.get(referenceOf(refund) ?? '')?.find((one) => (tenant ?? one.tenant[0]) === one.tenant[0])
        const payment = jobs.get(id) ?? named
        const order = payment?.order ?? (paid.size === 1 ? [...paid][0] : undefined)
        if (order !== undefined) this.#orders.set(refund, order)
        if (payment !== undefined) this.#paymentIds.set(refund, payment.paymentId)
      }
    }
  }

  async #readOpenPayments(
    jobs: readonly (readonly [OperationRow, { paymentId: string; order: Order }])[],
  ): Promise<void> {
    const results = [...this.#results.values()].flat()
    const open = new Set(results.flatMap(({ result, providerId }) => (result === 'open' ? providerId : [])))
    for (const [{ id }, { paymentId, order }] of jobs.filter(([, payment]) => open.has(payment.paymentId))) {
      const read = () => this.#engine.store.jobs.steps(id, { mayLeaveOut: true, mayBeStale: true })
      const steps = await ifAllowed(this.#search.unsearched, 'the results of calls', read)
      if (hasMark(steps ?? [], UNPAID_MARK)) this.#unpaid.set(paymentId, order)
      else if (steps?.some((step) => showsPaid(this.#search, id, step, paymentId))) this.#paid.set(paymentId, order)
    }
  }

  /** One operation after the other, so that the application loses only one connection of its pool. */
  async #readResults(orders: ReadonlySet<Order | undefined>): Promise<void> {
    const { store } = this.#engine
    for (const [id, all] of this.#calls) {
      const calls = all.filter(movesMoney)
      if (!calls.some((call) => orders.has(this.#orders.get(call)) && !this.#results.has(call))) continue
      const row = this.#operations.get(id) ?? { id, scope: '[]', state: 'processing' }
      const payer = await readPayer(store, this.#search, row, await this.#signalsOf(row.kind))
      for (const kind of payer.refundKinds) this.#refundKinds.add(kind)
      for (const [call, results] of await resultsOf(store, this.#search, id, calls, payer))
        this.#results.set(call, results)
    }
  }

  async #signalsOf(kind: string | undefined): Promise<readonly string[]> {
    if (kind === undefined || this.#paymentSignals.has(kind)) return this.#paymentSignals.get(kind) ?? []
    const read = () => paymentSignalsOf(this.#engine.store.jobs.controls, kind)
    const signals = (await ifAllowed(this.#search.unsearched, 'the payments of kinds', read)) ?? []
    this.#paymentSignals.set(kind, signals)
    return signals
  }

  /** The scope without its route or kind. Empty for a job whose scope is only its kind. */
  #tenantOf(id: string): readonly string[] {
    const { scope = '[]', kind } = this.#operations.get(id) ?? {}
    const parts = JSON.parse(scope) as string[]
    return parts.length > 1 || parts[0] === kind ? parts.slice(0, -1) : parts
  }
}

function toCall(row: CallRow): Call {
  return { ...(JSON.parse(row.text) as StoredFacts), ...row }
}

function movesMoney({ amount, direction }: Call): boolean {
  return (amount ?? direction) !== undefined
}

function isPayment(call: Call): boolean {
  return movesMoney(call) && !isRefund(call)
}

function referenceOf({ reference }: Call): string | undefined {
  return reference?.trim() || undefined
}

function referencesOf(calls: readonly Call[]): string[] {
  return [...new Set(calls.flatMap((call) => referenceOf(call) ?? []))]
}
