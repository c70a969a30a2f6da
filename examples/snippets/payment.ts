/** An invoice is charged and booked once, also when the provider's response is lost. */
import { createOnce } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'
import { fakeProvider } from 'effectively-once/testing'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool), errorDetails: true })
await once.migrate()
await pool.query('create table if not exists invoices (id text primary key, charge text)')
await using provider = await fakeProvider({ keys: 'stripe-v1' }) // in place of your card provider

let decline = false // makes the fake provider decline the card
type Attempt = { idempotencyKey: string; signal: AbortSignal }
async function createCharge(request: object, { idempotencyKey, signal }: Attempt) {
  const response = await fetch(`${provider.url}/effects`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'idempotency-key': idempotencyKey },
    body: JSON.stringify({ ...request, decline }),
    signal,
  })
  return (response.ok ? await response.json() : response) as { id: string }
}

// #region pay
function pay(invoice: string, cents: number) {
  const operation = { scope: ['shop', 'invoices'], key: invoice, payload: { cents } }
  return once.run(operation, async (op) => {
    const charge = await op.effect('charge', {
      request: { reference: invoice, amount: cents },
      facts: { reference: invoice, amount: cents, currency: 'EUR', direction: 'in' },
      call: createCharge, // paid at once; a PaymentIntent needs op.waitFor
      delivery: 'keyed',
      provider: 'stripeV1',
    })
    await op.transaction('book', async ({ tx }) => {
      await tx.query('insert into invoices values ($1, $2)', [invoice, charge.id])
    })
    return { charge: charge.id }
  })
}
// #endregion

provider.fault({ kind: 'answerLost' }) // it charges the card, and its response is lost
console.log(await pay('invoice-7', 4200))
console.log(await pay('invoice-7', 4200))
console.log('charged:', provider.count('invoice-7'))
decline = true
const declined = await pay('invoice-8', 900)
console.log(declined.state, declined.rejection?.codes)
await once.stop()
await pool.end()

// Output:
// { state: 'succeeded', value: { charge: 'fx_1' }, replayed: false }
// { state: 'succeeded', value: { charge: 'fx_1' }, replayed: true }
// charged: 1
// rejected [ 'card_declined', 'card_error' ]
