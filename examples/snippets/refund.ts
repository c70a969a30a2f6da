/** A booking charges the card, finds its seat taken, and refunds the charge. */
import { createOnce, type LiveOp, rejected } from 'effectively-once'
import { createLedger, transfer } from 'effectively-once/ledger'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'
import { fakeProvider } from 'effectively-once/testing'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool), errorDetails: true })
await once.migrate()
await pool.query('create table if not exists seats (id text primary key, charge text)')
const ledger = createLedger(pool)
await using provider = await fakeProvider({ keys: 'stripe-v1' }) // in place of your card provider

type Attempt = { idempotencyKey: string; signal: AbortSignal }
async function call(request: object, { idempotencyKey, signal }: Attempt) {
  const response = await fetch(`${provider.url}/effects`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'idempotency-key': idempotencyKey },
    body: JSON.stringify(request),
    signal,
  })
  return (response.ok ? await response.json() : response) as { id: string }
}
const viaProvider = { call, delivery: 'keyed', provider: 'stripeV1' } as const

type Tx = Awaited<ReturnType<typeof pool.connect>>

// #region refund
const refund = once.defineRefund('charge.refund', {
  handler(op, { id }) {
    const request = { reference: `refund-${id}`, amount: 4200 }
    const facts = { ...request, currency: 'EUR', direction: 'refund' } as const
    return op.effect('refund', { request, facts, ...viaProvider })
  },
})
// #endregion

// #region booking
async function book(op: LiveOp<Tx>, { order, seat }: { order: string; seat: string }) {
  const request = { reference: order, amount: 4200 }
  const facts = { ...request, currency: 'EUR', direction: 'in' } as const
  const { id } = await op.effect('charge', { request, facts, ...viaProvider, undo: refund })

  const movements = transfer('cards', 'revenue', 4200n, 'EUR')
  await op.transaction(
    'post',
    async ({ tx }) => void (await ledger.in(tx).post({ id, movements })),
    {
      undo: ({ tx }) => ledger.in(tx).reverse(id, { id: `${id}/refund` }),
    },
  )

  const reserve = async ({ tx }: { tx: Tx }) =>
    (await tx.query('insert into seats values ($1, $2) on conflict do nothing', [seat, id]))
      .rowCount === 1
  const isOurs = await op.transaction('reserve', reserve, {
    // Without `wasOurs`, a sold-out booking would free another customer's seat.
    undo: ({ tx }, wasOurs) => wasOurs && tx.query('delete from seats where id = $1', [seat]),
  })
  return isOurs ? { seat } : rejected({ code: 'SOLD_OUT' })
}
const booking = once.define('seat.book', { key: ({ order }) => order, handler: book })
// #endregion

for (const order of ['ada', 'bob']) {
  console.log(order, (await booking.run(booking.job({ order, seat: 'A1' }))).state)
}

// This cancel arrives after the last step. The first run fails, and its retry compensates.
const late = { scope: 'bookings', key: 'eve', payload: { order: 'eve', seat: 'A2' } }
const bookLate = () =>
  once.run(late, async (op) => {
    const result = await book(op, late.payload)
    await once.admin.cancel({ id: op.id }, { actor: 'ann', reason: 'the customer called' })
    return result
  })
await bookLate().catch(() => {})
const outcome = await bookLate()
console.log('eve', outcome.state === 'rejected' && outcome.rejection)

await (await once.work()).drain()
console.log('refunds:', ...[1, 2, 3].map((charge) => provider.count(`refund-fx_${charge}`)))
console.log('seats:', (await pool.query('select id from seats')).rows)
console.log('revenue:', await ledger.balance('revenue', 'EUR'))
await once.close()
await pool.end()

// Output:
// ada succeeded
// bob rejected
// eve { code: 'CANCELLED' }
// refunds: 0 1 1
// seats: [ { id: 'A1' } ]
// revenue: 4200n
