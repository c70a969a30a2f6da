/**
 * A server of the suites http and compare: the same handlers guarded and bare, on Hono, Fastify and Express, in its own process.
 * Started with DATABASE_URL, and with REDIS_URL for the routes of other guards; reports its ports, and its memory on request.
 *
 * @module
 */

import http from 'node:http'
import type { AddressInfo } from 'node:net'
import express from 'express'
import { fastify } from 'fastify'
import pg from 'pg'
import type * as ExpressModule from '../src/adapters/frameworks/express/index.ts'
import type * as FastifyModule from '../src/adapters/frameworks/fastify/index.ts'
import type * as HonoModule from '../src/adapters/frameworks/hono/index.ts'
import type * as WebhooksModule from '../src/adapters/webhooks/index.ts'
import type { LiveRouteContext } from '../src/http/exchange.ts'
import { getRequestListener, Hono } from '../test/support/http/vendors.ts'
import { addOtherGuards } from './compare/guards.ts'
import { bareTransaction, orderInsert } from './database.ts'
import { core, DIST, stores } from './subject.ts'

const honoModule = (await import(new URL('frameworks/hono/index.js', DIST).href)) as typeof HonoModule
const fastifyModule = (await import(new URL('frameworks/fastify/index.js', DIST).href)) as typeof FastifyModule
const expressModule = (await import(new URL('frameworks/express/index.js', DIST).href)) as typeof ExpressModule
const { stripe } = (await import(new URL('webhooks/index.js', DIST).href)) as typeof WebhooksModule

/** How long the handler of the hot key works, milliseconds. */
const HOT_MS = 300
/** Size of the answers that memory is measured with, bytes. */
const LARGE = Buffer.alloc(200_000, 'x')

const pool = new pg.Pool({
  connectionString: process.env['DATABASE_URL'],
  pipeline: true,
  max: 20,
  idleTimeoutMillis: 0,
})
const once = core.createOnce({ store: stores.postgres(pool) })
type Context = LiveRouteContext<pg.PoolClient>

const insert = async ({ tx }: Context) => ({ orderId: String((await tx.query(orderInsert('c-7'))).rows[0].id) })
const bare = async (on = pool) => ({ orderId: String(await bareTransaction(on)) })
const select = async () => {
  const { rows } = await pool.query({ name: 'prepared', text: 'select body from prepared where id = $1', values: [1] })
  return JSON.parse(rows[0].body) as object
}
const hot = async ({ tx }: Context) => {
  const made = await tx.query(orderInsert('hot'))
  await new Promise((resolve) => setTimeout(resolve, HOT_MS))
  return { orderId: String(made.rows[0].id), at: Date.now() }
}

const scope = () => 'acme'
const app = new Hono()
app.post('/guarded', honoModule.idempotency(once, { scope }), async (c) => {
  await c.req.json()
  return c.json(await insert(honoModule.onceOf(once, c)), 201)
})
app.post('/first', honoModule.idempotency(once, { scope, gate: 'first-statement' }), async (c) => {
  await c.req.json()
  return c.json(await insert(honoModule.onceOf(once, c)), 201)
})
app.post('/bare', async (c) => {
  await c.req.json()
  return c.json(await bare(), 201)
})
app.post(
  '/webhook',
  honoModule.webhook(once, { from: stripe({ secrets: 'whsec_bench' }) }, async (_event, { tx }) => {
    await tx.query(orderInsert('c-7'))
  }),
)
app.post('/webhook-bare', async (c) => {
  await c.req.json()
  await bare()
  return new Response(null)
})
app.post('/select', async (c) => {
  await c.req.json()
  return c.json(await select(), 201)
})
app.post('/hot', honoModule.idempotency(once, { scope, whenInProgress: 'wait', waitMs: 30_000 }), async (c) =>
  c.json(await hot(honoModule.onceOf(once, c)), 201),
)
app.post(
  '/large',
  honoModule.idempotency(once, { scope, writes: 'none' }),
  async () => new Response(LARGE, { status: 201 }),
)
const honoServer = http.createServer(getRequestListener(app.fetch)).listen(0, '127.0.0.1')

// The route of the README: its options, and a pool with pg's defaults.
const unmodifiedPool = new pg.Pool({ connectionString: process.env['DATABASE_URL'] })
const unmodifiedOnce = core.createOnce({ store: stores.postgres(unmodifiedPool) })
const expressServer = express()
  .use(express.json())
  .post('/guarded', expressModule.idempotency(unmodifiedOnce, { scope, whenInProgress: 'wait' }), async (req, res) => {
    res.status(201).json(await insert(expressModule.onceOf(unmodifiedOnce, req)))
  })
  .post('/bare', async (_req, res) => {
    res.status(201).json(await bare(unmodifiedPool))
  })
  .listen(0, '127.0.0.1')

const other = fastify()
other.post('/guarded', { ...fastifyModule.idempotency(once, { scope }) }, async (request, reply) =>
  reply.code(201).send(await insert(fastifyModule.onceOf(once, request))),
)
other.post(
  '/first',
  { ...fastifyModule.idempotency(once, { scope, gate: 'first-statement' }) },
  async (request, reply) => reply.code(201).send(await insert(fastifyModule.onceOf(once, request))),
)
other.post('/bare', async (_request, reply) => reply.code(201).send(await bare()))
const redisUrl = process.env['REDIS_URL']
if (redisUrl !== undefined) await addOtherGuards(other, pool, redisUrl)
await other.listen({ port: 0, host: '127.0.0.1' })

process.on('message', (message) => {
  if (message === 'memory') process.send?.({ rss: process.memoryUsage.rss() })
  if (message === 'stop') process.exit(0)
})
process.on('disconnect', () => process.exit(0))
process.send?.({
  hono: (honoServer.address() as AddressInfo).port,
  express: (expressServer.address() as AddressInfo).port,
  fastify: (other.server.address() as AddressInfo).port,
})
