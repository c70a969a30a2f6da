
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { rejected } from 'effectively-once'
declare const order: { customer: string; amount: number }, limit: number, key: string
const outcome = await once.transaction({ scope: 'orders', key, payload: order }, async ({ tx }) => {
  if (order.amount > limit) return rejected({ code: 'CREDIT_LIMIT' })
  await tx.query('insert into orders (customer, amount) values ($1, $2)', [order.customer, order.amount])
  return { accepted: true }
})
if (outcome.state === 'rejected') console.log(outcome.rejection.code)

export {}
