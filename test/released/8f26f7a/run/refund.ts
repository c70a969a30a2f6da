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
const provider = await fakeProvider({ keys: 'stripe-v1' }) // in place of your card provider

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

// #region booking
async function book(op: LiveOp<Tx>, { seat }: { seat: string }) {
  const request = await op.memo('price', () => ({ reference: op.key, amount: 4200 }))
  const facts = { ...request, currency: 'EUR' }
  const charge = await op.effect('charge', { request, facts, ...viaProvider })
  op.onRejected('refund', async () => {
    const refund = { reference: `refund-${charge.id}`, amount: request.amount }
    await op.effect('refund', {
      request: refund,
      facts: { ...refund, currency: 'EUR' },
      ...viaProvider,
    })
  })

  await op.transaction('post', async ({ tx }) => {
    const movements = transfer('cards', 'revenue', BigInt(request.amount), 'EUR')
    await ledger.in(tx).post({ id: charge.id, movements })
  })
  op.onRejected('reverse', () =>
    op.transaction('reverse', async ({ tx }) => {
      await ledger.in(tx).reverse(charge.id, { id: `${charge.id}/refund` })
    }),
  )

  const isOurs = await op.transaction('reserve', async ({ tx }) => {
    const sql = 'insert into seats values ($1, $2) on conflict do nothing'
    return (await tx.query(sql, [seat, charge.id])).rowCount === 1
  })
  if (!isOurs) return rejected({ code: 'SOLD_OUT' })
  op.onRejected('release', () =>
    op.transaction('release', async ({ tx }) => {
      await tx.query('delete from seats where id = $1', [seat])
    }),
  )
  return { seat }
}
const booking = once.define('seat.book', { handler: book })
// #endregion

for (const key of ['ada', 'bob']) {
  const job = { scope: 'bookings', key, payload: { seat: 'A1' } }
  console.log(key, (await booking.run(job)).state)
}

// This cancel arrives after the last step. The first run fails, and its retry compensates.
const late = { scope: 'bookings', key: 'eve', payload: { seat: 'A2' } }
const bookLate = () =>
  once.run(late, async (op) => {
    const result = await book(op, late.payload)
    await once.admin.cancel({ id: op.id }, { actor: 'ann', reason: 'the customer called' })
    return result
  })
await bookLate().catch(() => {})
const outcome = await bookLate()
console.log('eve', outcome.state === 'rejected' && outcome.rejection)

console.log('refunds:', ...[1, 2, 4].map((charge) => provider.count(`refund-fx_${charge}`)))
console.log('seats:', (await pool.query('select id from seats')).rows)
console.log('revenue:', await ledger.balance('revenue', 'EUR'))
await pool.end()
await provider.stop()

// Output:
// ada succeeded
// bob rejected
// eve { code: 'CANCELLED' }
// refunds: 0 1 1
// seats: [ { id: 'A1' } ]
// revenue: 4200n
