/** Middleware before the guard runs for a repeat too. It must neither save an old session nor break the stored page. */
import { randomUUID } from 'node:crypto'
import { createServer, type RequestListener } from 'node:http'
import cookie from '@fastify/cookie'
import fastifySession from '@fastify/session'
import { getRequestListener } from '@hono/node-server'
import express from 'express'
import expressSession from 'express-session'
import { fastify } from 'fastify'
import { Hono } from 'hono'
import { cors } from 'hono/cors'
import { NONCE, secureHeaders } from 'hono/secure-headers'
import Koa from 'koa'
import koaSession from 'koa-session'
import { describe, expect, onTestFinished, test } from 'vitest'
import { idempotency as onExpress } from '../../../../src/adapters/frameworks/express/index.ts'
import { idempotency as onFastify } from '../../../../src/adapters/frameworks/fastify/index.ts'
import { idempotency as onHono } from '../../../../src/adapters/frameworks/hono/index.ts'
import { idempotency as onKoa } from '../../../../src/adapters/frameworks/koa/index.ts'
import { type RouteOptions } from '../../../../src/http/options.ts'
import { createOnce } from '../../../../src/index.ts'
import { memory } from '../../../../tools/memory/store/index.ts'
import { eventually } from '../../../support/eventually.ts'
import { listen } from '../../../support/http/adapters/node.ts'
import { SECRET } from './shop.ts'

const CSP = 'content-security-policy'
const ROUTE = { scope: () => 'shop', operation: 'POST /' }
const newOnce = () => createOnce({ store: memory(), quiet: true })
const pageOf = (nonce: unknown) => `<script nonce="${String(nonce)}">'ü'</script>`

interface Session {
  cart?: string
  seen?: string
}

/** `GET /` runs `visit` and returns the cart. `POST /` runs `visit`, and after the guard `checkOut`. */
interface Shop {
  readonly options: RouteOptions<unknown>
  /** Returns the nonce of this request. */
  visit(session: Session): string
  checkOut(session: Session): Promise<void>
}

const SHOPS: Record<string, (shop: Shop) => RequestListener | Promise<RequestListener>> = {
  Express: (shop) =>
    express()
      .use(expressSession({ secret: SECRET, resave: true, saveUninitialized: true }))
      .use((req, res, next) => {
        res.set(CSP, shop.visit(req.session as Session))
        next()
      })
      .get('/', (req, res) => res.send((req.session as Session).cart))
      .post('/', onExpress(newOnce(), shop.options), async (req, res) => {
        await shop.checkOut(req.session as Session)
        res.send(pageOf(res.get(CSP)))
      }),

  Koa(shop) {
    const saved = new Map<string, string>()
    const store = {
      get: async (id: string) => JSON.parse(saved.get(id) ?? 'null'),
      set: async (id: string, session: object) => void saved.set(id, JSON.stringify(session)),
      destroy: async (id: string) => void saved.delete(id),
    }
    const app = new Koa({ keys: [SECRET] })
    app.use(koaSession({ store }, app)).use(async (ctx, next) => {
      ctx.set(CSP, shop.visit(ctx['session']))
      if (ctx.method === 'GET') ctx.body = ctx['session'].cart
      else await next()
    })
    app.use(onKoa(newOnce(), shop.options)).use(async (ctx) => {
      await shop.checkOut(ctx['session'])
      ctx.body = pageOf(ctx.response.get(CSP))
    })
    const listener = app.callback()
    return (request, response) => void listener(request, response)
  },

  async Fastify(shop) {
    const app = fastify()
    await app.register(cookie).register(fastifySession, { secret: SECRET, cookie: { secure: false } })
    app.addContentTypeParser('application/x-www-form-urlencoded', { parseAs: 'string' }, async () => ({}))
    app.addHook('onRequest', async (request, reply) => void reply.header(CSP, shop.visit(request.session as Session)))
    app.get('/', async (request) => (request.session as Session).cart)
    app.post('/', { ...onFastify(newOnce(), shop.options) }, async (request, reply) => {
      await shop.checkOut(request.session as Session)
      return reply.type('text/html').send(pageOf(reply.getHeader(CSP)))
    })
    await app.ready()
    return (request, response) => app.routing(request, response)
  },
}

async function served(listener: RequestListener): Promise<string> {
  const server = await listen(createServer(listener))
  onTestFinished(() => server.close())
  return `http://127.0.0.1:${server.port}/`
}

describe.each(Object.entries(SHOPS))('%s', (_name, open) => {
  test.each<[string, Partial<RouteOptions<unknown>>]>([
    ['a form', { form: true }],
    ['a form in steps', { form: true, mode: 'run' }],
    ['a form whose response is not kept', { form: true, keepResponse: false }],
    ['a request without a key', { required: false, doubleSubmitMs: 60_000 }],
  ])('the second click on %s leaves the paid cart empty, and its page fits its policy', async (_, options) => {
    let visits = 0
    const url = await served(
      await open({
        options: { ...ROUTE, ...options },
        visit(session) {
          visits += 1
          session.cart ??= 'tea'
          session.seen = randomUUID()
          return session.seen
        },
        async checkOut(session) {
          await eventually('both clicks have loaded the session', () => visits === 3)
          session.cart = 'empty'
        },
      }),
    )
    const visit = await fetch(url)
    await visit.text()
    const cookies = visit.headers.getSetCookie().map((line) => line.split(';')[0])
    const headers = { cookie: cookies.join('; ') }
    const body = new URLSearchParams({ idempotency_key: randomUUID() })
    const click = async () => {
      const response = await fetch(url, { method: 'POST', headers, body })
      // A cookie with the old id would undo a login of the first click.
      if (!response.ok) expect(response.headers.getSetCookie()).toEqual([])
      return { page: await response.text(), expected: pageOf(response.headers.get(CSP)) }
    }
    const clicks = await Promise.all([click(), click()])
    expect(await (await fetch(url, { headers })).text()).toBe('empty')
    if (options.keepResponse !== false) for (const { page, expected } of clicks) expect(page).toBe(expected)
  })
})

test.for([
  [500, 'tea'],
  [403, 'empty'],
] as const)('on Express, after a %i the session has the cart %s', async ([status, cart]) => {
  const open = SHOPS['Express'] as (typeof SHOPS)[string]
  const url = await served(
    await open({
      options: ROUTE,
      visit: (session) => (session.cart ??= 'tea'),
      async checkOut(session) {
        session.cart = 'empty'
        throw Object.assign(new Error('the order fails'), { status })
      },
    }),
  )
  const cookie = (await fetch(url)).headers.getSetCookie().map((line) => line.split(';')[0])
  const headers = { cookie: cookie.join('; '), 'idempotency-key': randomUUID() }
  const failed = await fetch(url, { method: 'POST', headers })
  await failed.text()
  expect([failed.status, await (await fetch(url, { headers })).text()]).toEqual([status, cart])
})

describe('Hono', () => {
  async function twice(app: Hono): Promise<Response[]> {
    const listener = getRequestListener(app.fetch, { overrideGlobalObjects: false })
    const url = await served((request, response) => void listener(request, response))
    const request = { method: 'POST', headers: { 'idempotency-key': randomUUID() } }
    return [await fetch(url, request), await fetch(url, request)]
  }

  test.each([false, true])('a replay keeps its policy and gets other earlier headers; cors: %s', async (hasCors) => {
    let nonce = ''
    const app = hasCors ? new Hono().use(cors()) : new Hono()
    app.use((c, next) => {
      nonce = randomUUID()
      c.header(CSP, nonce)
      c.header('x-served-by', 'shop')
      return next()
    })
    app.post('/', onHono(newOnce(), ROUTE), (c) => c.html(pageOf(nonce)))
    for (const response of await twice(app)) {
      expect(await response.text()).toBe(pageOf(response.headers.get(CSP)))
      expect(response.headers.get('x-served-by')).toBe('shop')
    }
  })

  test('middleware that saves a stale session, as hono-sessions does, saves it for the first request only', async () => {
    const saved: string[] = []
    const app = new Hono().use(async (c, next) => {
      const session = { isStale: () => true }
      c.set('session' as never, session as never)
      await next()
      if (session.isStale()) saved.push(await c.res.clone().text())
    })
    await twice(app.post('/', onHono(newOnce(), ROUTE), (c) => c.text('paid')))
    expect(saved).toEqual(['paid'])
  })

  test('the page of a replay has the nonce that secureHeaders sends', async () => {
    const app = new Hono().use(secureHeaders({ contentSecurityPolicy: { scriptSrc: [NONCE] } }))
    app.post('/', onHono(newOnce(), ROUTE), (c) => c.html(pageOf(c.get('secureHeadersNonce'))))
    for (const response of await twice(app)) {
      expect(await response.text()).toBe(pageOf(/'nonce-(.+?)'/.exec(response.headers.get(CSP) ?? '')?.[1]))
      expect(response.headers.has('idempotency-nonce')).toBe(false)
    }
  })
})
