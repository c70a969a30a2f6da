/** `explore` with routes, listeners and two customers. */
import { readFileSync } from 'node:fs'
import { createServer, type RequestListener } from 'node:http'
import { createRequire } from 'node:module'
import express from 'express'
import Fastify from 'fastify'
import { Hono } from 'hono'
import type pg from 'pg'
import { describe, expect, test, vi } from 'vitest'
import { idempotency, onceOf, webhook } from '../../../src/adapters/frameworks/express/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { standardWebhooks } from '../../../src/adapters/webhooks/index.ts'
import { createOnce, type LiveOnce } from '../../../src/index.ts'
import { explore } from '../../../tools/explore/explore.ts'
import type { ExploreOptions } from '../../../tools/explore/options.ts'
import { failureOf, type Op, write } from './shop.ts'

// An exploration is many runs.
vi.setConfig({ testTimeout: 1_200_000 })

// The types of Koa do not pass this project's checks.
const Koa = createRequire(import.meta.url)('koa')

type Once = LiveOnce<pg.PoolClient>

function optionsOf<Own extends object>(
  open: (once: Once, pool: pg.Pool) => Own | Promise<Own>,
  more: Omit<ExploreOptions<Own & { once: Once }, undefined>, 'app'>,
): ExploreOptions<Own & { once: Once }, undefined> {
  return {
    tables: 'create table sales (item text); create table stock as select 1 as count',
    async app({ pool }) {
      const once = createOnce<pg.PoolClient>({ store: postgres(pool as pg.Pool) })
      return { once, ...(await open(once, pool)) }
    },
    faultsMax: 1,
    ...more,
  }
}

const SELL = `insert into sales values ('lamp')`
const soldOnce: ExploreOptions<{ once: Once }, undefined>['check'] = async ({ query }) =>
  (await query('select from sales')).length === 1

const routed = (isGuarded: boolean) =>
  optionsOf(
    (once, pool) => {
      const note = once.define('note', { key: (id: string) => id, handler: () => null })
      const guard = isGuarded ? [idempotency(once, { scope: () => 'shop' })] : []
      const web = express().post('/orders', express.json(), ...guard, async (req, res) => {
        await (isGuarded ? onceOf(once, req).tx : pool).query(SELL)
        res.status(201).json(await note.add('lamp'))
      })
      return { web }
    },
    { start: ({ web }, _, { post }) => post(web, '/orders', { item: 'lamp' }), check: soldOnce },
  )

test('a request comes twice', async () => {
  expect((await explore(routed(true))).findings).toEqual([])
  const { problem, story } = await failureOf({ ...routed(false), strict: false })
  expect([problem, story[1]]).toEqual([expect.stringContaining('has changed rows twice'), '! twice start: 201'])
})

test('an answer that comes after another event has a line of its own', async () => {
  const possible = { ping: () => 'pong' }
  const check: typeof soldOnce = ({ faults }) => !faults.includes('ping')
  const options = optionsOf((once) => ({ job: once.define('job', { handler: (op: Op) => write(op, 'sell', SELL) }) }), {
    start: ({ job }) => job.run({ scope: 'shop', key: 'order-7', payload: null }).then(() => 'sold'),
    possible,
    check,
  })
  const { story } = await failureOf(options)
  expect(story.join('\n')).toMatch(/^start\n.*! ping: pong\n.*start ends: sold$/s)
})

const listening = (through: 'tx' | 'pool', topic = 'sold') =>
  optionsOf(
    async (once, pool) => {
      await once.listen({ sales: { topics: [topic], handle: ({ tx }) => (through === 'tx' ? tx : pool).query(SELL) } })
      const handler = (op: Op) => op.transaction('sell', ({ outbox }) => outbox.add({ topic: 'sold', payload: null }))
      return { order: once.define('order', { key: (id: string) => id, handler }) }
    },
    { start: ({ order }) => order.add('lamp'), check: soldOnce },
  )

test('a listener gets its event once under each fault, and one that writes through the pool is parked', async () => {
  expect((await explore(listening('tx'))).leftOut.join()).not.toContain('outbox')
  const { problem, place } = await failureOf(listening('pool'))
  expect(problem).toContain('listener:sales is parked (NOT_A_TRANSACTION)')
  expect(place).toContain('whole-application')
})

test('an event that no listener takes needs a person', async () => {
  const { problem } = await failureOf({ ...listening('tx', 'solds'), check() {} })
  expect(problem).toContain('A person is needed: the event sold is parked')
})

test('two customers show a look and a sale in two steps', async () => {
  async function handler(op: Op) {
    const look = 'select from stock where count > 0'
    if (await op.transaction('look', async ({ tx }) => (await tx.query(look)).rowCount))
      await write(op, 'sell', 'update stock set count = count - 1')
  }
  const options = optionsOf((once) => ({ order: once.define('order', { key: (id: number) => id, handler }) }), {
    start: ({ order }, _, { customer }) => order.add(customer),
    check: async ({ query }) => (await query('select count from stock'))[0].count === 0,
  })
  expect((await explore(options)).leftOut.join()).toContain('`customers` is 1')
  const { story } = await failureOf({ ...options, customers: 2 })
  expect(story).toEqual(expect.arrayContaining(['start 2: started', expect.stringContaining('order #2: look')]))
})

describe('a report about an event', () => {
  const hooks = standardWebhooks({ secrets: `whsec_${Buffer.alloc(32, 1).toString('base64')}` })
  const lineOf = (place: string | undefined) =>
    readFileSync(import.meta.filename, 'utf8').split('\n')[Number(place?.split(':').at(-1)) - 1]
  const paidOrder = (check: typeof soldOnce) =>
    optionsOf(
      (once) => {
        async function handler(op: Op) {
          await op.waitFor('paid', { timeoutMs: 60_000 })
          await op.memo('end', () => null)
        }
        const order = once.define('order', { key: (id: number) => id, handler })
        const web = express().all(
          '/hooks',
          webhook(once, { from: hooks }, async (_event, { tx }) => {
            await tx.query(SELL)
            await order.signal(1, 'paid', null)
          }),
        )
        return { order, web }
      },
      {
        start: ({ order }) => order.add(1),
        expected: { paid: ({ web }, _, { post }) => post(web, '/hooks', hooks.sign({ type: 'paid' })) },
        check,
      },
    )

  test('that came twice points at its write, and says that its id was new', async () => {
    const { place, story } = await failureOf(paidOrder(({ faults }) => !faults.includes('twice paid')))
    expect(lineOf(place)).toContain('tx.query(SELL)')
    expect(story).toContain('! twice paid: 200, with a new webhook-id')
  })

  test('that never came points at its wait', async () => {
    const { place } = await failureOf(paidOrder(({ faults }) => !faults.includes('never paid')))
    expect(lineOf(place)).toContain('op.waitFor')
  })
})

test('`post` reaches each framework, with one key for each body', async () => {
  const echo: RequestListener = (req, res) => void res.end(req.headers['idempotency-key'])
  const frameworks = () => [
    express().post('/', echo),
    Fastify().post('/', async (request) => request.headers['idempotency-key']),
    new Hono().post('/', (c) => c.text(c.req.header('idempotency-key') ?? '')),
    new Koa().use(
      (context: { body: string; get(name: string): string }) => void (context.body = context.get('idempotency-key')),
    ),
    createServer(echo),
    { fetch: (request: Request) => new Response(request.headers.get('idempotency-key')) },
  ]
  const keys: string[] = []
  const options = optionsOf(
    (once) => ({ note: once.define('note', { key: (id: string) => id, handler: () => null }) }),
    {
      async start({ note }, _, { post }) {
        for (const routes of frameworks()) keys.push(await (await post(routes, '/', { item: 'lamp' })).text())
        keys.push(await (await post(echo, '/', { item: 'rug' })).text())
        await expect(post({}, '/')).rejects.toThrow('post takes an application of')
        await note.add('lamp')
      },
      check() {},
      only: 'no fault',
    },
  )
  await explore(options)
  expect(keys.map((key) => [key.length, key === keys[0]])).toEqual([...frameworks().map(() => [64, true]), [64, false]])
})
