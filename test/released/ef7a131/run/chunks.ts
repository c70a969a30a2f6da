/** An import that goes on after the last finished chunk, however often it is stopped. */
import { createOnce } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query(`
  create table if not exists source as select n from generate_series(1, 250) n;
  create table if not exists target (n int)`)

// #region import
const stream = { scope: ['acme', 'import'], name: 'numbers' }
let advanced = true
while (advanced) {
  const chunk = await once.chunk<{ after: number }>(stream, async ({ tx, position }) => {
    const { rows } = await tx.query<{ n: number }>(
      'select n from source where n > $1 order by n limit 100',
      [position?.after ?? 0],
    )
    const last = rows.at(-1)
    if (last === undefined) return undefined // nothing is left
    await tx.query('insert into target select unnest($1::int[])', [rows.map(({ n }) => n)])
    return { after: last.n }
  })
  console.log(chunk)
  advanced = chunk.advanced
}
// #endregion
console.log((await pool.query('select count(*)::int from target')).rows)
await pool.end()

// Output:
// { advanced: true, number: 1, position: { after: 100 } }
// { advanced: true, number: 2, position: { after: 200 } }
// { advanced: true, number: 3, position: { after: 250 } }
// { advanced: false, number: 3, position: { after: 250 } }
// [ { count: 250 } ]
