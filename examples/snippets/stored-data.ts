/** A payment leaves no readable card number in the database. Then its customer is erased, and a late retry does not pay again. */
import { randomBytes } from 'node:crypto'
import { createOnce, isOnceError } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
process.env.STORE_KEY ??= randomBytes(32).toString('base64') // yours come from a secret store

// #region encrypt
const key = (name: string) => Buffer.from(process.env[name] ?? '', 'base64') // openssl rand -base64 32

const once = createOnce({
  store: postgres(pool),
  encryption: { current: '2026-12', keys: { '2026-12': key('STORE_KEY') } },
})
// #endregion
await once.migrate()

// #region pay
const pay = (customer: string, card: string) =>
  once.transaction(
    { scope: ['shop', customer, 'pay'], key: 'tap-1', payload: { card } },
    async ({ outbox }) => {
      await outbox.add({ topic: 'paid.v1', headers: { customer }, payload: { card } })
      return { card }
    },
  )
// #endregion

await pay('c-42', '4242424242424242')
const { rows } = await pool.query(`
  select outcome as text from effectively_once.operation union all select payload from effectively_once.outbox`)
console.log('readable in the tables:', JSON.stringify(rows).includes('4242424242424242'))

const listeners = await once.listen(
  {
    receipts: {
      topics: ['paid.v1'],
      handle: ({ message }) => console.log('listener gets:', message.body),
    },
  },
  { relay: { history: true } },
)
await listeners.drain()
await listeners.stop()

// #region erase
const report = await once.admin.erase(
  { scope: ['shop', 'c-42'], messages: { header: 'customer', value: 'c-42' } },
  { actor: 'ann', reason: 'ticket 7' },
)
// #endregion
console.log(report)

await pay('c-42', '4242424242424242').catch((error: unknown) =>
  console.log('retry:', isOnceError(error) && error.code),
)
await pool.end()

// Output:
// readable in the tables: false
// listener gets: { card: '4242424242424242' }
// { operations: 1, messages: 1, left: [], leftCount: 0, complete: true }
// retry: ERASED
