/** One function behind a tRPC procedure, a GraphQL resolver, a server action or an MCP tool. */
import { createOnce, OnceError, rejected } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query('create table orders (id serial primary key, customer text, cents int)')

let isStockDown = false
async function reserveStock(tx: Pick<typeof pool, 'query'>) {
  await tx.query(isStockDown ? 'select 1 / 0' : 'select 1')
}

// #region procedure
async function placeOrder(customer: string, { key, cents }: { key: string; cents: number }) {
  try {
    const outcome = await once.transaction(
      { scope: [customer, 'placeOrder'], key, payload: { cents } },
      async ({ tx }) => {
        if (cents > 100_000) return rejected({ code: 'CREDIT_LIMIT' })
        const insert = 'insert into orders (customer, cents) values ($1, $2) returning id'
        const { rows } = await tx.query<{ id: number }>(insert, [customer, cents])
        await reserveStock(tx) // if this throws, the order rolls back and a retry runs again
        return { orderId: rows[0]?.id }
      },
      { whenInProgress: 'wait' },
    )
    if (outcome.state === 'rejected') return { error: outcome.rejection.code, retryable: false }
    return outcome.value
  } catch (error) {
    if (!(error instanceof OnceError)) throw error
    console.error(error) // the message can name your database, so the caller gets only the code
    return { error: error.code, retryable: error.retryable }
  }
}
// #endregion

const input = { key: 'tap-1', cents: 4200 }
isStockDown = true
console.log(await placeOrder('ada', input).catch(() => 'failed after the insert'))
isStockDown = false
console.log(await Promise.all([placeOrder('ada', input), placeOrder('ada', input)]))
console.log(await placeOrder('ada', { ...input, cents: 9900 }))
console.log(await placeOrder('ada', { key: 'tap-2', cents: 500_000 }))
console.log(await placeOrder('bob', input))
console.log((await pool.query('select id, customer from orders order by id')).rows)
await pool.end()

// Output:
// failed after the insert
// [ { orderId: 2 }, { orderId: 2 } ]
// { error: 'IDEMPOTENCY_KEY_REUSED', retryable: false }
// { error: 'CREDIT_LIMIT', retryable: false }
// { orderId: 3 }
// [ { id: 2, customer: 'ada' }, { id: 3, customer: 'bob' } ]
