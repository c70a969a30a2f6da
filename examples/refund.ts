/** A booking charges the card, finds its seat taken, and refunds the charge. */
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

const booking = once.define('seat.book', {
  handler: async (op, { seat }: { seat: string }) => {
    const request = { reference: op.key, amount: 4200 }
    const charge = await op.effect('charge', { request, ...viaProvider })
    // #region branch
    try {
      await op.transaction('seat', async ({ tx }) => {
        await tx.query('insert into seats values ($1, $2)', [seat, charge.id])
      })
    } catch (error) {
      if ((error as { code?: string }).code !== '23505') throw error // 23505: the seat is taken
      const refund = { reference: `refund-${charge.id}`, amount: 4200 }
      await op.effect('refund', { request: refund, ...viaProvider })
      return rejected({ code: 'SOLD_OUT' })
    }
    // #endregion
    return { seat }
  },
})

for (const key of ['ada', 'bob']) {
  const job = { scope: 'bookings', key, payload: { seat: 'A1' } }
  console.log(key, (await booking.run(job)).state)
}
console.log('refunds:', provider.count('refund-fx_1'), provider.count('refund-fx_2'))
await pool.end()
await provider.stop()

// Output:
// ada succeeded
// bob rejected
// refunds: 0 1
