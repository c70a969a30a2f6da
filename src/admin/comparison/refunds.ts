/**
 * Refunds: adds to the difference of an extra charge what is known about its refund, so that it is not refunded twice.
 *
 * @module
 */

import type { Engine } from '../../domain/operation/engine.ts'
import { isRefund, type MoneyCall } from '../order-money.ts'
import { callSearch } from '../search/calls.ts'
import { moneyOf } from '../search/money/money.ts'
import { ifAllowed } from '../search/shared-state.ts'
import type { Difference } from './options-and-report-types.ts'
import { MISREAD, REFUND_HINTS, refundedInFull } from './sentences.ts'
import type { StatementRow } from './statement-row.ts'
import { hashOf } from './typed-columns.ts'

/** Each takes about ten reads. */
const CHARGES_MAX = 200
const REFUNDS_MAX = 100
/** About 10 MiB. */
const NEGATIVE_NAMES_MAX = 200_000

export class Refunds {
  readonly #engine: Engine<unknown>
  /** The lines of negative rows, by `hashesOf`. A fee has another amount than its charge. */
  readonly #lines = new Map<number, number>()
  /** The stored refunds by operation and charge. */
  readonly #stored = new Map<string, Awaited<ReturnType<typeof storedRefunds>>>()
  readonly remarks: Set<string> = new Set()

  constructor(engine: Engine<unknown>) {
    this.#engine = engine
  }

  addRow(row: StatementRow, line: number): void {
    if (row.amount?.startsWith('-') !== true || this.#lines.size >= NEGATIVE_NAMES_MAX) return
    for (const hash of hashesOf(row)) this.#lines.set(hash, line)
  }

  async addTo(difference: Difference): Promise<Difference> {
    const { kind, call, row, proof, sentence } = difference
    const isExtra = (kind === 'twice' || kind === 'failed-but-charged') && proof === undefined
    if (!isExtra || row === null || row.amount?.startsWith('-') || sentence === MISREAD.advice) return difference
    const { ofCharge = [], ofOrder = [] } = (call && (await this.#read(call.id, row.id))) ?? {}
    const isSame = ({ amount, currency }: MoneyCall) =>
      amount !== undefined &&
      Number(amount) === Number(row.amount) &&
      (row.currency?.toUpperCase() ?? currency) === currency
    if (ofCharge.some(isSame)) return { ...difference, sentence: refundedInFull(amountsOf(ofCharge)) }
    const line = hashesOf(row)
      .map((hash) => this.#lines.get(hash))
      .find(Boolean)
    const hints = [
      ofCharge.length > 0 && REFUND_HINTS.ofCharge(amountsOf(ofCharge)),
      ofOrder.length > 0 && REFUND_HINTS.ofOrder(amountsOf(ofOrder)),
      line !== undefined && REFUND_HINTS.ofRow(line),
    ]
    return { ...difference, sentence: [...hints, sentence].filter(Boolean).join(' ') }
  }

  async #read(operation: string, charge: string | undefined) {
    const key = `${operation} ${charge}`
    if (this.#stored.has(key)) return this.#stored.get(key)
    if (this.#stored.size < CHARGES_MAX) this.#stored.set(key, await storedRefunds(this.#engine, operation, charge))
    else this.remarks.add(REFUND_HINTS.cut(CHARGES_MAX))
    return this.#stored.get(key)
  }
}

async function storedRefunds(engine: Engine<unknown>, operation: string, charge: string | undefined) {
  // The advice asks for a check at the provider anyway, so a gap needs no note.
  const gaps = new Set<string>()
  const search = await callSearch(engine, gaps)
  // No stored call may know the extra charge, except for a refund that has its id as the reference.
  const read = async () => (charge === undefined ? [] : await search?.matching('facts', [charge], REFUNDS_MAX))
  const naming = (await ifAllowed(gaps, 'refunds', read)) ?? []
  const orders = await moneyOf(engine, [operation, ...naming.map((call) => call.operation)], gaps)
  const refundsIn = (some: typeof orders) =>
    some.flatMap(({ calls }) => calls).filter((call) => isRefund(call) && call.result === 'applied')
  const own = orders.filter(({ operations }) => operations.includes(operation))
  const isOfCharge = (refund: MoneyCall) =>
    (charge !== undefined && refund.paymentId === charge) ||
    naming.some((call) => call.operation === refund.operation && call.effect === refund.effect)
  // Two tenants may have the same short id.
  const near = orders.filter(
    ({ tenant }) => tenant === undefined || own.every((one) => (one.tenant ?? tenant) === tenant),
  )
  return { ofCharge: refundsIn(near).filter(isOfCharge), ofOrder: refundsIn(own).filter((one) => !isOfCharge(one)) }
}

function hashesOf({ id, reference, amount }: StatementRow): number[] {
  return [id, reference].flatMap((name) => (name && amount ? hashOf(`${Math.abs(Number(amount))} ${name}`, 0) : []))
}

function amountsOf(refunds: readonly MoneyCall[]): string {
  const amounts = refunds.map(({ amount, currency }) =>
    amount === undefined ? 'an unknown amount' : `${amount} ${currency}`,
  )
  return new Intl.ListFormat('en-GB').format(amounts)
}
