
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
declare const createCharge: (request: object) => Promise<{ id: string; status: string }>

{
const renewal = once.define('renewal', {
  async handler(op, cents: number) {
    const payment = await op.effect('charge', {
      request: { reference: op.key, amount: cents },
      facts: { reference: op.key, amount: cents, currency: 'EUR', direction: 'in' },
      call: createCharge, // paid or failed at once; an open payment needs op.waitFor
      delivery: 'keyed',
      declined: ({ status }) => status === 'failed',
    })
    await op.transaction('book', async ({ tx }) => {
      await tx.query('insert into invoices values ($1, $2)', [op.key, payment.id])
    })
  },
})
}

export {}
