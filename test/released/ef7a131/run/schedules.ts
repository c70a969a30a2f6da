/** A nightly and a frequent task. Each tick is done once, however many replicas run this program. */
import { createOnce } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool), errorDetails: true })
await once.migrate()
await pool.query(`
  create table if not exists carts (id int, touched_at timestamptz);
  create table if not exists cart_counts (at timestamptz, carts int)`)

// #region nightly
const cleanUp = once.define('carts.clean-up', {
  handler: (op) =>
    op.transaction('delete', async ({ tx }) => {
      await tx.query(`delete from carts where touched_at < now() - interval '30 days'`)
    }),
})
// #endregion
const count = once.define('carts.count', {
  handler: (op, { at }: { at: string }) =>
    op.transaction('insert', async ({ tx }) => {
      await tx.query('insert into cart_counts select $1, count(*) from carts', [at])
    }),
})

// #region nightly
once.schedule('carts.clean-up', {
  cron: '30 2 * * *',
  timeZone: 'Europe/Berlin',
  kind: cleanUp,
  payload: null,
})
await once.work()
// #endregion
once.schedule('carts.count', {
  everyMs: 1_000,
  kind: count,
  payload: ({ at }) => ({ at: at.toISOString() }),
})

const countsOf = async () => {
  const counts =
    'select count(*)::int as ticks, count(distinct at)::int as instants from cart_counts'
  return (await pool.query<{ ticks: number; instants: number }>(counts)).rows[0]
}
let counts = await countsOf()
while ((counts?.ticks ?? 0) < 2) {
  await new Promise((resolve) => setTimeout(resolve, 100))
  counts = await countsOf()
}
console.log('no tick was done twice:', counts?.ticks === counts?.instants)
await once.close()
await pool.end()

// Output:
// no tick was done twice: true
