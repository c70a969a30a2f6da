/** The recipe of docs/start/first-route.md for a framework's whole API, against the built package. */
import { resolve } from 'node:path'
import type pg from 'pg'
import { afterAll, beforeAll, beforeEach, expect, test, vi } from 'vitest'
import { type Database, migratedDatabase } from '../support/database.ts'

const load = (file: string) => import(resolve('examples/frameworks/payload', file))

let database: Database
let route: (request: Request, context: object) => Promise<Response>
let payload: { db: { pool: pg.Pool }; tick(): Promise<unknown> }

beforeAll(async () => {
  database = await migratedDatabase()
  vi.stubEnv('DATABASE_URL', database.url)
  route = (await load('route.ts')).POST
  payload = await (await load('stand-in.ts')).getPayload({ config: (await load('config.ts')).default })
  await payload.db.pool.query('create table notes (id serial, text text)')
})
beforeEach(async () => void (await payload.db.pool.query('truncate notes')))
afterAll(async () => {
  await payload.db.pool.end()
  await database.drop()
})

/** Next.js gives a handler the decoded parts of its path. */
function post(path: string, headers: Record<string, string>, body: object = { text: 'order' }): Promise<Response> {
  const request = new Request(`http://127.0.0.1/api/${path}`, { method: 'POST', headers, body: JSON.stringify(body) })
  return route(request, { params: Promise.resolve({ slug: path.split('/').map(decodeURIComponent) }) })
}

const newKey = () => ({ 'idempotency-key': crypto.randomUUID() })
const ann = { authorization: 'users 1' }
const notes = async () =>
  (await payload.db.pool.query('select text from notes order by id')).rows.map((row) => row.text)

// This test is the first, because the framework would start its timer in the first request.
test('a first request that fails is rolled back, and does not stop the timer', async () => {
  expect((await post('orders', { ...ann, ...newKey() }, { text: 'order', status: 500 })).status).toBe(500)
  await payload.tick()
  expect(await notes()).toEqual(['tick'])
})

test('a signed-in retry gets the first response, also with a renewed token', async () => {
  const key = newKey()
  const first = await post('orders', { ...ann, ...key })
  const retry = await post('orders', { authorization: 'users 1 renewed', ...key })
  expect([first.status, retry.status, retry.headers.get('idempotent-replayed')]).toEqual([201, 201, 'true'])
  expect(await retry.json()).toEqual(await first.json())
  expect(await notes()).toEqual(['order'])
})

test('users with the same id in two collections do not share a key', async () => {
  const key = newKey()
  for (const authorization of ['users 1', 'admins 1']) await post('orders', { authorization, ...key })
  expect(await notes()).toEqual(['order', 'order'])
})

test('a key that is reused on another path gets 422', async () => {
  const headers = { ...ann, ...newKey() }
  await post('orders', headers)
  expect((await post('refunds', headers)).status).toBe(422)
})

test.for(['users/login', 'users/LOGIN', 'users/%6cogin'])(
  'a wrong password at %s counts, although a signed-in caller sends a key',
  async (path) => {
    expect((await post(path, { ...ann, ...newKey() })).status).toBe(401)
    expect(await notes()).toEqual(['wrong password'])
  },
)

test('a write that the framework keeps despite its 400 commits once', async () => {
  const headers = { ...ann, ...newKey() }
  const send = async () => (await post('orders', headers, { text: 'half', status: 400 })).status
  expect([await send(), await send()]).toEqual([400, 400])
  expect(await notes()).toEqual(['half'])
})

test.for([
  ['key', ann],
  ['user', newKey()],
] as const)('a request without a %s runs each time', async ([, headers]) => {
  expect([(await post('orders', headers)).status, (await post('orders', headers)).status]).toEqual([201, 201])
  expect(await notes()).toEqual(['order', 'order'])
})
