/** A key, the work and an event in a transaction that the application has begun itself. */
import { createOnce } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query(`
  create table if not exists orders (id int primary key, cancelled boolean default false);
  insert into orders values (1) on conflict do nothing`)

// #region cancel
async function cancelOrder(key: string, orderId: number) {
  const client = await pool.connect()
  try {
    await client.query('begin')
    const inside = once.in(client)
    const operation = { scope: ['shop', 'orders.cancel'], key, payload: { orderId } }
    const claim = await inside.claim(operation)
    if (claim.kind === 'claimed') {
      await client.query('update orders set cancelled = true where id = $1', [orderId])
      await inside.outbox.add({ topic: 'order.cancelled.v1', payload: { orderId } })
      await inside.succeed(claim.claim, { cancelled: orderId })
    }
    await client.query('commit')
    return claim.kind // or 'replay', 'busy', 'mismatch'
  } catch (error) {
    await client.query('rollback')
    throw error
  } finally {
    client.release()
  }
}
// #endregion

console.log(await cancelOrder('k-1', 1))
console.log(await cancelOrder('k-1', 1))
console.log(await cancelOrder('k-1', 2))
await pool.end()

// Output:
// claimed
// replay
// mismatch
