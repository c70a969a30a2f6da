/** Drizzle on postgres.js: the service knows nothing of keys, and a repeated call writes once. */
import { integer, pgTable, serial } from 'drizzle-orm/pg-core'
import { drizzle } from 'drizzle-orm/postgres-js'
import { createOnce } from 'effectively-once'
import { guardedSql, postgresJs } from 'effectively-once/postgres-js'
import postgres from 'postgres'

const sql = guardedSql(postgres(process.env.DATABASE_URL ?? 'postgres://127.0.0.1:5432/shop'))
const db = drizzle(sql)
const once = createOnce({ store: postgresJs(sql) })
await once.migrate()

const orders = pgTable('orders', { id: serial(), cents: integer() })
await sql`create table if not exists orders (id serial, cents int)`

function placeOrder(cents) {
  return db.transaction((tx) => tx.insert(orders).values({ cents }).returning())
}

const tap = { scope: 'shop', key: 'tap-1', payload: { cents: 4200 } }
await once.transaction(tap, () => placeOrder(4200))
await once.transaction(tap, () => placeOrder(4200))
console.log(await db.select().from(orders))
await sql.end()

// Output:
// [ { id: 1, cents: 4200 } ]
