/** A row that only a newer version replaces. */
import { ifNewer } from 'effectively-once/ledger'
import { pglite } from 'effectively-once/pglite'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
await pool.query('create table stock (sku text primary key, version bigint not null, quantity int)')

// #region store
const store = (version: bigint, quantity: number) =>
  ifNewer(pool, { table: 'stock', key: { sku: 'hat' }, version: { version }, set: { quantity } })
// #endregion
console.log(await store(42n, 5))
console.log(await store(41n, 9))
await pool.end()

// Output:
// { kind: 'stored' }
// { kind: 'stale', version: 42n }
