/** Consumers whose own tables show that a message was applied. */
import { createOnce } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'
import { memoryBroker } from 'effectively-once/testing'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()

const broker = memoryBroker()
broker.queue('payments', { topics: ['payment.received.v1'] })
broker.queue('profiles', { topics: ['customer.renamed.v1'] })

// #region constraint
await pool.query('create table payments (id text constraint payments_pkey primary key, cents int)')

const payments = once.consumer({
  name: 'payments',
  source: broker.source('payments'),
  alreadyDone: { constraint: 'payments_pkey' },
  handle: async ({ tx, message }) => {
    const { id, cents } = message.body as { id: string; cents: number }
    await tx.query('insert into payments values ($1, $2)', [id, cents])
  },
})
// #endregion

await pool.query("create table customers as select 'c-1' as id, 'Ann' as name, 1 as version")

// #region harmless
const profiles = once.consumer({
  name: 'profiles',
  source: broker.source('profiles'),
  alreadyDone: 'harmless',
  handle: async ({ tx, message }) => {
    const { id, name, version } = message.body as { id: string; name: string; version: number }
    await tx.query('update customers set name = $2, version = $3 where id = $1 and version < $3', [
      id,
      name,
      version,
    ])
  },
})
// #endregion

const paid = { topic: 'payment.received.v1', payload: { id: 'p-1', cents: 4200 } }
const renamed = { topic: 'customer.renamed.v1', payload: { id: 'c-1', name: 'Anna', version: 2 } }
await once.transaction({ scope: 'shop', key: 'k-1', payload: null }, ({ outbox }) =>
  outbox.add([paid, paid, renamed, renamed]),
)
for (const part of [once.relay({ broker }), payments, profiles]) {
  await part.start()
  await part.drain()
  await part.stop()
}
console.log((await pool.query('select cents, name from payments, customers')).rows)
await pool.end()

// Output:
// [ { cents: 4200, name: 'Anna' } ]
