/** A shop with a refund kind, for the cases of `whenUnused` and `undo`. */
import type { KeyedKind, LiveKindOptions, LiveOp, LiveRefundKind, RefundOptions } from '../../../src/index.ts'
import type { Shop } from '../job/cancel/cancel.cases.ts'

export const YEAR_MS: number = 365 * 86_400_000

type Payment = { id: string; tenant?: string }
export type Refund = LiveRefundKind<unknown, Payment, unknown>
export type Order = KeyedKind<unknown, null, unknown>
type MoreOfRefund = Partial<RefundOptions<unknown, Payment, unknown>>
type MoreOfOrder = Partial<LiveKindOptions<unknown, null, undefined>>

/** Each refund appears in `shop.done`. */
export function refundOf(shop: Shop, more: MoreOfRefund = {}, name = 'refund'): Refund {
  return shop.once.defineRefund(`${name}-${shop.name.key}`, {
    handler: (_op: unknown, { id, tenant }: Payment) => void shop.apply(tenant ? `${id} of ${tenant}` : id),
    ...(more as object),
  })
}

/** Its one job is `shop.job`. */
export function orderOf(shop: Shop, handler: (op: LiveOp<unknown>) => unknown, more: MoreOfOrder = {}): Order {
  const naming = { key: () => shop.name.key, exactScope: shop.name.scope }
  return shop.define(handler, { ...naming, ...more })
}

export async function workAll({ once }: Pick<Shop, 'once'>): Promise<void> {
  const working = await once.work()
  await working.drain()
  await working.stop()
}
