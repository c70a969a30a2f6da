/** An order is placed once, however often the request arrives. */
import { createOnce, rejected } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query(
  'create table if not exists orders (id serial primary key, customer text, cents int)',
)

// #region work
type Order = { customer: string; cents: number }

function placeOrder(key: string, order: Order) {
  const operation = { scope: ['acme', 'orders.create'], key, payload: order }
  return once.transaction(operation, async ({ tx }) => {
    if (order.cents > 100_000) return rejected({ code: 'CREDIT_LIMIT' })
    const insert = 'insert into orders (customer, cents) values ($1, $2) returning id'
    const { rows } = await tx.query<{ id: number }>(insert, [order.customer, order.cents])
    return { orderId: rows[0]?.id }
  })
}
// #endregion

// #region serialize
const placeFirstOrder = (key: string, customer: string) =>
  once.transaction(
    { scope: 'orders.first', key, payload: { customer } },
    async ({ tx }) => {
      const { rowCount } = await tx.query('select from orders where customer = $1', [customer])
      if (rowCount === 0) await tx.query('insert into orders (customer) values ($1)', [customer])
    },
    { serializeBy: `customer:${customer}` },
  )
// #endregion

console.log(await placeOrder('k-1', { customer: 'ada', cents: 4200 }))
console.log(await placeOrder('k-1', { customer: 'ada', cents: 4200 }))
const refused = await placeOrder('k-2', { customer: 'ada', cents: 500_000 })
console.log(refused.state, refused.rejection)
await Promise.all([placeFirstOrder('tab-1', 'bob'), placeFirstOrder('tab-2', 'bob')])
console.log((await pool.query("select from orders where customer = 'bob'")).rowCount)
await pool.end()

// Output:
// { state: 'succeeded', value: { orderId: 1 }, replayed: false }
// { state: 'succeeded', value: { orderId: 1 }, replayed: true }
// rejected { code: 'CREDIT_LIMIT' }
// 1
