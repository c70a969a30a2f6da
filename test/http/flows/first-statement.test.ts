/**
 * Routes with `gate: 'first-statement'`: the handler of a repeat starts, and must leave nothing and decide nothing. Two
 * servers on pools of their own stand for two processes, so that they share no memory.
 */
import http from 'node:http'
import type pg from 'pg'
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest'
import { idempotency, type LiveRouteContext } from '../../../src/adapters/frameworks/node/index.ts'
import { listen } from '../../support/http/adapters/node.ts'
import { type Answered, send } from '../../support/http/client.ts'
import { insertOrder, type OrdersDatabase, openOrdersDatabase } from '../../support/scenes/orders-database.ts'

type Handler = (
  context: LiveRouteContext<pg.PoolClient>,
  served: string,
) => Promise<readonly [status: number, content: unknown]>

let db: OrdersDatabase
let posts: readonly ((key: string, body?: string) => Promise<Answered>)[]
let closing: (() => Promise<void>)[] = []
let handler: Handler
/** How the handlers ended, in order. */
let steps: string[] = []

beforeAll(async () => {
  db = await openOrdersDatabase()
})
afterAll(() => db.close())

// New ones for each test: a server that has met a replay looks for the record first for a while.
beforeEach(async () => {
  steps = []
  const servers = await Promise.all(
    ['one', 'two'].map(async (name) => {
      const listener = idempotency(
        db.once({ max: 4 }),
        { scope: () => 'acme', operation: 'POST /orders', gate: 'first-statement', onError: () => {} },
        async (_request, response, context) => {
          const [status, content] = await handler(context, name)
          response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(content))
        },
      )
      return await listen(http.createServer(listener))
    }),
  )
  closing = servers.map((server) => () => server.close())
  posts = servers.map(
    ({ port }) =>
      (key: string, body = '{}') =>
        send(port, { path: '/orders', key, body }),
  )
})
afterEach(async () => {
  for (const close of closing) await close()
})

const on = (server: 0 | 1): ((key: string, body?: string) => Promise<Answered>) => {
  const post = posts[server]
  if (post === undefined) throw new Error('no such server')
  return post
}

const inserting: Handler = async ({ tx, key = '' }, served) => {
  steps.push(`${served} starts`)
  try {
    const { rows } = await insertOrder(tx, key)
    steps.push(`${served} inserts`)
    return [201, rows[0]]
  } catch (error) {
    steps.push(`${served} fails`)
    throw error
  }
}

test('I4, I3: the handler of a repeat fails at its first statement, and the first answer is replayed', async () => {
  handler = inserting
  const first = await on(0)('replayed')
  const again = await on(1)('replayed')
  expect(again.headers['idempotent-replayed']).toBe('true')
  expect(again.text).toBe(first.text)
  expect(steps).toEqual(['one starts', 'one inserts', 'two starts', 'two fails'])
  expect(await db.count('replayed')).toBe(1)
})

test('I4: a handler that swallows the failure and still answers does not get its answer sent', async () => {
  handler = async ({ tx, key = '' }, served) => {
    await insertOrder(tx, key).catch(() => {})
    // Later statements find a dead handle.
    await insertOrder(tx, `${key} again`).catch(() => steps.push(`${served} is dead`))
    return [201, { served }]
  }
  await on(0)('swallowed')
  const again = await on(1)('swallowed')
  expect(again.json()).toEqual({ served: 'one' })
  expect(again.headers['idempotent-replayed']).toBe('true')
  expect(steps).toEqual(['two is dead'])
  expect(await db.count('swallowed')).toBe(1)
  expect(await db.count('swallowed again')).toBe(1)
})

test.each([201, 401, 409, 500])(
  'I4, R10: an answer %i without any statement is not sent before it is decided',
  async (status) => {
    const key = `bare-${status}`
    let reached: () => void = () => {}
    const holds = new Promise<void>((resolve) => {
      reached = resolve
    })
    let finish: () => void = () => {}
    const finished = new Promise<void>((resolve) => {
      finish = resolve
    })
    handler = async (context, served) => {
      if (served === 'two') return [status, { served }]
      await insertOrder(context.tx, key)
      reached()
      await finished
      return [201, { served }]
    }
    const first = on(0)(key)
    await holds
    const busy = await on(1)(key)
    expect([busy.status, busy.json()['code']]).toEqual([409, 'OPERATION_IN_PROGRESS'])
    const other = await on(1)(key, '{"other":true}')
    expect([other.status, other.json()['code']]).toEqual([422, 'IDEMPOTENCY_KEY_REUSED'])
    finish()
    const answer = await first
    const again = await on(1)(key)
    expect(again.text).toBe(answer.text)
    expect(again.headers['idempotent-replayed']).toBe('true')
    expect(await db.count(key)).toBe(1)
  },
)

test('R13: an answer without any statement is sent if the key is free, and its status decides whether the key is taken', async () => {
  handler = async (_context, served) => [served === 'one' ? 401 : 201, { served }]
  expect((await on(0)('nobody')).status).toBe(401)
  expect((await on(1)('nobody')).json()).toEqual({ served: 'two' })
  expect((await on(0)('nobody')).json()).toEqual({ served: 'two' })
})

test('T6: a handler that never answers and has sent nothing is ended by timeoutMs', async () => {
  const listener = idempotency(
    db.once({ max: 2 }),
    { scope: () => 'acme', operation: 'POST /orders', gate: 'first-statement', timeoutMs: 200, onError: () => {} },
    () => new Promise(() => {}),
  )
  const server = await listen(http.createServer(listener))
  try {
    const answer = await send(server.port, { path: '/orders', key: 'never', body: '{}' })
    expect([answer.status, answer.json()['code']]).toEqual([503, 'TOO_BUSY'])
  } finally {
    await server.close()
  }
})
