/** Work that is a single SQL statement, in one round trip. */
import { createOnce } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query(`
  create table if not exists accounts (id int primary key, cents int);
  insert into accounts values (1, 5000) on conflict do nothing`)

// #region statement
const withdraw = (key: string) =>
  once.statement<{ cents: number }>(
    { scope: ['bank', 'withdraw'], key, payload: { account: 1, cents: 1000 } },
    { text: 'update accounts set cents = cents - $1 where id = 1 returning cents', values: [1000] },
  )
// #endregion

console.log(await withdraw('k-1'))
console.log(await withdraw('k-1'))
await pool.end()

// Output:
// { state: 'succeeded', value: [ { cents: 4000 } ], replayed: false }
// { state: 'succeeded', value: [ { cents: 4000 } ], replayed: true }
