/** A booking charges the card, finds its seat taken, and a separate job refunds the charge. */
import { createOnce, rejected } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'
import { fakeProvider } from 'effectively-once/testing'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query('create table if not exists seats (id text primary key, charge text)')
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

const refund = once.define('charge.refund', {
  handler: (op, { id }: { id: string }) =>
    op.effect('refund', { request: { reference: `refund-${id}`, amount: 4200 }, ...viaProvider }),
})

const booking = once.define('seat.book', {
  handler: async (op, { seat }: { seat: string }) => {
    const request = { reference: op.key, amount: 4200 }
    const charge = await op.effect('charge', { request, ...viaProvider })
    // #region branch
    const booked = await op.transaction('seat', async ({ tx }) => {
      const insert = 'insert into seats values ($1, $2) on conflict do nothing returning id'
      if ((await tx.query(insert, [seat, charge.id])).rows.length > 0) return true
      await refund.startIn(tx, { scope: 'refunds', key: charge.id, payload: { id: charge.id } })
      return false
    })
    if (!booked) return rejected({ code: 'SOLD_OUT' })
    // #endregion
    return { seat }
  },
})
const worker = once.worker({ kinds: [booking, refund] })
await worker.start()

for (const key of ['ada', 'bob']) {
  const job = { scope: 'bookings', key, payload: { seat: 'A1' } }
  console.log(key, (await booking.run(job, { whenInProgress: 'wait' })).state)
}
await worker.drain()
console.log('refunds:', provider.count('refund-fx_1'), provider.count('refund-fx_2'))
await worker.stop()
await pool.end()
await provider.stop()

// Output:
// ada succeeded
// bob rejected
// refunds: 0 1
