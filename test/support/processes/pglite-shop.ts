/** A process that opens the folder named first, and places orders until it is killed. It prints each order that is done. */

import { pglite } from '../../../src/adapters/stores/pglite/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'

const pool = pglite(process.argv[2])
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query('create table orders (id int)')
for (let id = 1; ; id += 1) {
  await once.transaction({ scope: 'orders', key: `order-${id}`, payload: null }, async ({ tx }) => {
    await tx.query('insert into orders values ($1)', [id])
  })
  console.log(id)
}
