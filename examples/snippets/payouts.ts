/** A marketplace charges a buyer and pays the seller. A cancel reverses the transfer and refunds the charge. */
import { type CallFacts, createOnce } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool), errorDetails: true })
await once.migrate()

type Order = { id: string; seller: string; cents: number }

// In place of your provider.
const payments = new Map<string, number>()
const amountOf = (id: string) => payments.get(id) ?? 0
function post(path: string, { amount }: { amount: number }, idempotencyKey: string) {
  payments.set(idempotencyKey, amount)
  return { id: idempotencyKey, path }
}

// #region payout
const move = (direction: CallFacts['direction'], path: string, amount: number, of: string) =>
  ({
    request: { amount, of },
    facts: { amount, currency: 'EUR', direction },
    delivery: 'keyed',
    call: (request: { amount: number }, { idempotencyKey }: { idempotencyKey: string }) =>
      post(path, request, idempotencyKey),
  }) as const

const refund = once.defineRefund('charge.refund', {
  handler: (op, { id }) => op.effect('send', move('refund', '/refunds', amountOf(id), id)),
})
const reversal = once.defineRefund('transfer.reverse', {
  handler: (op, { id }) => op.effect('send', move('in', '/reversals', amountOf(id), id)),
})

const sale = once.define('market.sale', {
  key: (order: Order) => order.id,
  whenRefused: 'park',
  async handler(op, { id, seller, cents }) {
    await op.effect('charge', { ...move('in', '/charges', cents, id), undo: refund })
    const share = Math.round(cents * 0.9) // the rest is your fee
    await op.effect('transfer', { ...move('out', '/transfers', share, seller), undo: reversal })
    await op.sleep('returns', 14 * 86_400_000) // until then, a cancel undoes both
  },
})
// #endregion

const worker = await once.work()
await sale.add({ id: 'order-7', seller: 'ann', cents: 4200 })
await worker.drain()
console.log('sold:', ...payments.values())
await sale.cancel('order-7')
await worker.drain()
console.log('cancelled:', ...[...payments.values()].sort((one, other) => other - one))
console.log('listed:', (await once.admin.unaccounted()).length)
await once.close()
await pool.end()

// Output:
// sold: 4200 3780
// cancelled: 4200 4200 3780 3780
// listed: 0
