import { type EffectOptions, type LiveOnce, type LiveOp, rejected } from 'effectively-once'

// Your code, unchanged.
type Order = { id: string; cents: number }
declare const once: LiveOnce<unknown>
declare const handlerOfVersion1: (op: LiveOp<unknown>, order: Order) => Promise<unknown>
declare const startRefund: (payment: string) => Promise<unknown>
declare const createPayment: (order: Order) => Omit<EffectOptions<Order, { id: string }>, 'keep'>
declare const seats: Record<'reserve' | 'release' | 'sell', (tx: unknown, order: Order) => Promise<void>>

const unused = once.defineRefund('payment.unused', {
  handler: (op, { id }) => op.transaction('start', () => startRefund(id)),
})

const checkout = once.define('checkout', {
  key: (order: Order) => order.id,
  exactScope: 'orders',
  version: 2,
  earlier: { 1: handlerOfVersion1 },
  whenUnused: { paid: unused },
  async handler(op, order) {
    await op.transaction('reserve', ({ tx }) => seats.reserve(tx, order), {
      undo: ({ tx }) => seats.release(tx, order), // also undoes a sale
    })
    await op.effect('open', { ...createPayment(order), undo: unused })

    const paid = await op.waitFor('paid', { timeoutMs: 900_000 })
    if (paid.timedOut) return rejected('UNPAID')
    return await op.transaction('sell', ({ tx }) => seats.sell(tx, order))
  },
})

export const onPaidWebhook = (order: string, id: string) => checkout.deliver(order, 'paid', id)

export {}
