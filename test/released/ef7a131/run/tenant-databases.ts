/** Tenants are spread over two databases, each with a `once` of its own. */
import { createOnce } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'

async function open() {
  const pool = pglite() // a server: new pg.Pool({ connectionString })
  const once = createOnce({ store: postgres(pool) })
  await once.migrate()
  await pool.query('create table orders (id serial primary key, tenant text)')
  return { pool, once }
}

// #region route
const [east, west] = [await open(), await open()]
const homes = new Map([
  ['acme', east],
  ['globex', west],
])

function placeOrder(tenant: string, key: string) {
  const home = homes.get(tenant)
  if (home === undefined) throw new Error('unknown tenant')
  return home.once.transaction(
    { scope: [tenant, 'orders'], key, payload: null },
    async ({ tx }) => {
      await tx.query('insert into orders (tenant) values ($1)', [tenant])
    },
  )
}
// #endregion

for (const tenant of ['acme', 'globex', 'acme']) {
  console.log(tenant, (await placeOrder(tenant, 'order-8812')).replayed ? 'replayed' : 'placed')
}
for (const { pool } of [east, west]) {
  console.log((await pool.query('select tenant from orders')).rows)
  await pool.end()
}

// Output:
// acme placed
// globex placed
// acme replayed
// [ { tenant: 'acme' } ]
// [ { tenant: 'globex' } ]
