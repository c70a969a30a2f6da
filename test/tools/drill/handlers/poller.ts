/** A poller makes the effect. Both counts are so slow that a fault at the poller nearly always strikes during one. */
import { createServer } from 'node:http'
import pg from 'pg'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

const COUNT = 'select (select count(*) from orders where seen) from pg_sleep(0.3)'

const file: DrillFile = {
  setUp: 'create table orders (ref text primary key, seen boolean default false)',
  start({ databaseUrl }) {
    const pool = new pg.Pool({ connectionString: databaseUrl })
    pool.on('error', () => {})
    setInterval(() => void pool.query('update orders set seen = true where not seen').catch(() => {}), 400)
    return createServer((_request, response) => {
      pool.query("insert into orders values ('o-1')").then(
        () => response.writeHead(201).end(),
        ({ code }) => response.writeHead(code === '23505' ? 422 : 503).end(),
      )
    })
  },
  deliver: { path: '/orders' },
  effects: {
    async own({ databaseUrl }) {
      const client = new pg.Client({ connectionString: databaseUrl })
      await client.connect()
      const { rows } = await client.query(COUNT)
      await client.end()
      return rows[0].count
    },
    sql: COUNT,
  },
  settleMs: 1_500,
}

export default file
