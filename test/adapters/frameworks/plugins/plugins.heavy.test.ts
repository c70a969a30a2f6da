/** The guard and a guarded pool among the usual plugins of each framework (./shop.ts). */
import { randomUUID } from 'node:crypto'
import { once as event } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import pg from 'pg'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { guardedPool, postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../src/index.ts'
import { type Database, migratedDatabase } from '../../../support/database.ts'
import { onExpress } from './express.ts'
import { onFastify } from './fastify.ts'
import { onHono } from './hono.ts'
import { onKoa } from './koa.ts'
import { ORIGIN, type Save } from './shop.ts'

/** More than a socket reads at once, so that a part of the body arrives after the handler has started. */
const LARGE = 500_000
/** Above the size from which the plugins compress. */
const PADDING = 'x'.repeat(2_000)

let database: Database
let pool: pg.Pool
let key: string
beforeAll(async () => {
  database = await migratedDatabase()
  pool = guardedPool(new pg.Pool({ connectionString: database.url }))
  await pool.query('create table saved (text text)')
})
beforeEach(async () => {
  key = randomUUID()
  await pool.query('delete from saved')
})
afterAll(async () => {
  await pool.end()
  await database.drop()
})

const save: Save = async (text) => {
  await pool.query('insert into saved values ($1)', [text.trim()])
  return { status: text.trim() === 'fails' ? 503 : 201, body: { id: randomUUID(), padding: PADDING } }
}
const saved = async () => (await pool.query('select text from saved')).rows.map(({ text }) => text)

const ORDERS = '/shops/north/orders'
const json = (text?: string) => new Blob([JSON.stringify({ text })], { type: 'application/json' })
const csv = (text: string) => new Blob([text.padStart(LARGE)], { type: 'text/csv' })
function form(text: string): FormData {
  const data = new FormData()
  data.set('file', csv(text), 'order.csv')
  return data
}

describe.each(Object.entries({ onExpress, onFastify, onKoa, onHono }))('%s', (_name, shop) => {
  let server: Server
  let cookie = ''
  const post = (path: string, body: BodyInit, headers: object = { 'idempotency-key': key }) =>
    fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`, {
      method: 'POST',
      headers: { origin: ORIGIN, 'accept-encoding': 'gzip', cookie, ...headers },
      body,
    })
  const order = (text?: string, headers: object = {}) =>
    post(ORDERS, json(text), { 'idempotency-key': key, ...headers })
  const login = async (user: string) => {
    const { headers } = await post(`/login/${user}`, json(), { cookie: '' })
    return headers
      .getSetCookie()
      .map((line) => line.split(';')[0])
      .join('; ')
  }
  beforeAll(async () => {
    server = createServer(await shop(createOnce({ store: postgres(pool), quiet: true }), save))
    await event(server.listen(0, '127.0.0.1'), 'listening')
    cookie = await login('ada')
  })
  afterAll(() => {
    server.close().closeAllConnections()
  })

  describe.each([
    [ORDERS, json],
    ['/uploads', form],
    ['/imports', csv],
  ])('%s', (path, bodyOf) => {
    test('a repeat gets the first answer, and another body is refused', async () => {
      const first = await post(path, bodyOf('tea'))
      expect(first.status).toBe(201)
      expect(await (await post(path, bodyOf('tea'))).json()).toEqual(await first.json())
      expect((await post(path, bodyOf('jam'))).status).toBe(422)
      expect(await saved()).toEqual(['tea'])
    })

    test('a failed request leaves no row, with or without a key', async () => {
      for (const headers of [{ 'idempotency-key': key }, {}]) {
        expect((await post(path, bodyOf('fails'), headers)).status).toBe(503)
        expect(await saved(), JSON.stringify(headers)).toEqual([])
      }
    })
  })

  test('the first answer, the replay and a refusal have the CORS headers', async () => {
    for (const text of ['tea', 'tea', 'jam']) {
      const { headers } = await order(text)
      expect(headers.get('access-control-allow-origin')).toBe(ORIGIN)
      expect(headers.get('vary')).toContain('Origin')
    }
  })

  test('a compressed answer is replayed plain to a client that takes no compression', async () => {
    const first = await order('tea')
    const replay = await order('tea', { 'accept-encoding': 'identity' })
    expect([first, replay].map(({ headers }) => headers.get('content-encoding'))).toEqual(['gzip', null])
    expect(await replay.json()).toEqual(await first.json())
  })

  test('the session decides the scope, and a replay needs one', async () => {
    expect((await order('tea')).headers.getSetCookie()).not.toEqual([])
    expect((await order('tea', { cookie: '' })).status).toBe(401)
    await order('tea', { cookie: await login('bob') })
    expect(await saved()).toEqual(['tea', 'tea'])
  })

  test('the validator refuses a wrong body and its repeat', async () => {
    expect([(await order()).status, (await order()).status]).toEqual([400, 400])
  })
})
