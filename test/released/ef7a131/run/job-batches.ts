/** Two hundred clicks are stored in a few transactions, each of them once. */
import { createOnce } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query('create table if not exists clicks (page text)')

// #region batch
const click = once.define('click.store', {
  key: ({ id }: { id: number; page: string }) => id,
  async handleBatch({ tx, jobs }) {
    const pages = jobs.map(({ payload }) => payload.page)
    await tx.query('insert into clicks (page) select unnest($1::text[])', [pages])
  },
})
// #endregion

await click.startMany(Array.from({ length: 200 }, (_, id) => click.job({ id, page: '/prices' })))
await (await once.work()).drain()
console.log((await pool.query('select count(*)::int from clicks')).rows)
await once.close()
await pool.end()

// Output:
// [ { count: 200 } ]
