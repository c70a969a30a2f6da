/** A printer queue refuses orders of a process that was replaced. */
import { createOnce } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
const printer = pool // in place of another system's database
await printer.query(`
  create table if not exists printer (id int primary key, job text, began timestamptz, fence int);
  insert into printer values (1, null, '-infinity', 0) on conflict do nothing`)

// #region fence
const operation = { scope: ['shop', 'labels'], key: 'label-7', payload: null }
await once.run(operation, async (op) => {
  const began = await op.transaction('begin', async (work) => (await work.now()).toISOString())
  await op.effect('print', {
    request: { job: 'label-7' },
    call: async ({ job }) => {
      const set = `update printer set job = $1, began = $2, fence = $3
        where id = 1 and (began, fence) < ($2, $3)`
      await printer.query(set, [job, began, Number(op.fence)])
    },
    delivery: 'at-least-once',
  })
})
// #endregion

console.log((await printer.query('select job, fence from printer')).rows)
await once.stop()
await pool.end()

// Output:
// [ { job: 'label-7', fence: 1 } ]
