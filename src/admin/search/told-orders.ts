/**
 * Told orders: those whose money a page of hits tells in full. Pure.
 *
 * @module
 */

import type { OrderMoney } from '../order-money.ts'
import type { Hits } from './query.ts'

/** With more orders, the page summarises only the double charges. Its rows show the other orders. */
const ORDERS_TOLD = 3

export function toldOrders({ hits, money = [] }: Pick<Hits, 'hits' | 'money'>): OrderMoney[] {
  const all = [...hits.flatMap((hit) => hit.money ?? []), ...money]
  const orders = new Map(all.map((order) => [`${order.label} ${order.operations.toSorted().join()}`, order]))
  return [...orders.values()].filter(({ isRepeated }) => isRepeated || orders.size <= ORDERS_TOLD)
}
