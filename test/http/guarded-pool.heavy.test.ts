/** A guarded pool finds the transaction of its request on every framework. */
import { randomUUID } from 'node:crypto'
import { once as event } from 'node:events'
import http from 'node:http'
import type { AddressInfo } from 'node:net'
import express from 'express'
import pg from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { idempotency } from '../../src/adapters/frameworks/express/index.ts'
import { guardedPool, postgres } from '../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../src/index.ts'
import { migratedDatabase } from '../support/database.ts'
import { send } from '../support/http/client.ts'
import { ADAPTERS } from '../support/http/everywhere.ts'

let database: Awaited<ReturnType<typeof migratedDatabase>>
let pool: pg.Pool
beforeAll(async () => {
  database = await migratedDatabase()
  pool = guardedPool(new pg.Pool({ connectionString: database.url }))
  await pool.query('create table written (name text, body text)')
})
afterAll(async () => {
  await pool.end()
  await database.drop()
})

test.each(ADAPTERS)(
  '$name: concurrent requests keep their writes apart, and an error answer leaves nothing',
  async (adapter) => {
    const written = async () =>
      (await pool.query('select body from written where name = $1 order by body', [adapter.name])).rows.map(
        ({ body }) => body,
      )
    const served = await adapter.serve(createOnce({ store: postgres(pool) }), [
      {
        path: '/orders',
        handler: async ({ body }) => {
          const text = await body()
          await pool.query('insert into written values ($1, $2)', [adapter.name, text])
          return { status: text.includes('fails') ? 503 : 201, body: 'done' }
        },
      },
    ])
    const bodies = Array.from({ length: 12 }, (_, n) =>
      JSON.stringify({ n: n + 10, as: n % 3 === 0 ? 'fails' : 'kept' }),
    )
    const answers = await Promise.all(
      bodies.map((body) => send(served.port, { path: '/orders', key: randomUUID(), body })),
    )
    await served.close()
    expect(answers.map(({ status }) => status)).toEqual(bodies.map((body) => (body.includes('fails') ? 503 : 201)))
    expect(await written()).toEqual(bodies.filter((body) => body.includes('kept')))
  },
)

test('a handler that continues from the end of a late body writes in the transaction', async () => {
  const guard = idempotency(createOnce({ store: postgres(pool), quiet: true }), {
    scope: () => 'acme',
    required: false,
    // The guard waits for a body below this limit.
    bodyBytesMax: 4,
  })
  const app = express().post('/', guard, (req, res, next) => {
    req.once('data', () => request.end('the rest'))
    req.on('end', () => {
      pool.query("insert into written values ('late body')").then(() => res.sendStatus(503), next)
    })
  })
  const server = app.listen(0, '127.0.0.1')
  await event(server, 'listening')
  const { port } = server.address() as AddressInfo
  const request: http.ClientRequest = http.request({ host: '127.0.0.1', port, method: 'POST', agent: false })
  request.write('the start')
  const [response] = await event(request, 'response')
  server.close()
  expect(response.resume().statusCode).toBe(503)
  expect((await pool.query("select from written where name = 'late body'")).rowCount).toBe(0)
})
