/** All tenants share their keys: the second tenant with a common key gets the first one's answer, and no order. */
import { json } from 'node:stream/consumers'
import { defineDrill } from 'effectively-once/testing'
import { poolOf, transaction } from './plumbing.ts'

const order = (tenant: string) => ({
  path: '/orders',
  headers: { 'x-tenant': tenant, 'idempotency-key': 'order-1' },
  body: { cents: 4200 },
})

export default defineDrill({
  setUp: 'create table orders (id int generated always as identity, key text primary key, tenant text, cents int)',
  start({ databaseUrl }) {
    const pool = poolOf(databaseUrl)
    return async (request, response) => {
      const { 'idempotency-key': key, 'x-tenant': tenant } = request.headers
      const { cents } = (await json(request)) as { cents: number }
      const id = await transaction(pool, async (client) => {
        const insert = 'insert into orders (key, tenant, cents) values ($1, $2, $3) on conflict (key) do nothing'
        await client.query(insert, [key, tenant, cents])
        const { rows } = await client.query('select id from orders where key = $1', [key])
        return rows[0].id
      })
      response.writeHead(201).end(JSON.stringify({ id }))
    }
  },
  deliver: [order('acme'), order('bolt')],
  effects: 'select count(*) from orders',
  // The result cannot change any more, so the drill need not wait longer.
  settleMs: 1_000,
})
