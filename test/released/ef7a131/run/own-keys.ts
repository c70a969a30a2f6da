/** A service with a table of keys of its own moves over, while its old version still runs. */
import { createOnce } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query(`
  create table if not exists orders (id serial primary key, cents int);
  create table if not exists my_keys (key text primary key, answer jsonb);
  insert into my_keys values ('old-1', '{"orderId":41}') on conflict do nothing`)

// #region move
async function placeOrder(key: string, order: { cents: number }) {
  const operation = { scope: ['shop', 'orders'], key, payload: order }
  const outcome = await once.transaction(operation, async ({ tx }) => {
    const earlier = await tx.query('select answer from my_keys where key = $1', [key])
    if (earlier.rows[0] !== undefined) return earlier.rows[0].answer

    const insert = 'insert into orders (cents) values ($1) returning id'
    const { rows } = await tx.query(insert, [order.cents])
    const answer = { orderId: rows[0].id }
    // Until no process runs the old version: it must find keys that this one has handled.
    await tx.query('insert into my_keys values ($1, $2)', [key, answer])
    return answer
  })
  return outcome.value
}
// #endregion

console.log(await placeOrder('old-1', { cents: 4200 })) // handled by the old version
console.log(await placeOrder('new-1', { cents: 900 }))
console.log(await placeOrder('new-1', { cents: 900 }))
await pool.end()

// Output:
// { orderId: 41 }
// { orderId: 1 }
// { orderId: 1 }
