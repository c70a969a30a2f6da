/** A replay skips an authentication that runs after the guard, so such a route replays nothing. */
import http from 'node:http'
import express, { type RequestHandler } from 'express'
import { fastify } from 'fastify'
import { beforeEach, expect, onTestFinished, test } from 'vitest'
import { idempotency } from '../../src/adapters/frameworks/express/index.ts'
import { idempotency as onFastify } from '../../src/adapters/frameworks/fastify/index.ts'
import { idempotency as onFetch } from '../../src/adapters/frameworks/fetch/index.ts'
import { idempotency as onHono } from '../../src/adapters/frameworks/hono/index.ts'
import { idempotency as onKoa } from '../../src/adapters/frameworks/koa/index.ts'
import type { RouteOptions } from '../../src/http/options.ts'
import { createOnce, type LiveOnce } from '../../src/index.ts'
import { memory } from '../../tools/memory/store/index.ts'
import { listen } from '../support/http/adapters/node.ts'
import { send } from '../support/http/client.ts'
import { getRequestListener, Hono, Koa } from '../support/http/vendors.ts'

type Options = Partial<RouteOptions<object>>

const OPTIONS = { scope: () => 'shop', operation: 'POST /orders', writes: 'none' } as const
const ANN = { id: 'ann' }
const HOME = 'home of Ann'
let once: LiveOnce<unknown>
let codes: string[]

beforeEach(() => {
  codes = []
  once = createOnce({ store: memory(), onEvent: ({ code }) => codes.push(code) })
})

const setting =
  (members: object): RequestHandler =>
  (req, _res, next) => {
    Object.assign(req, members)
    next()
  }
const guard = (options: Options = {}) => idempotency(once, { ...OPTIONS, ...options })
const onExpress = (...before: RequestHandler[]) =>
  express().post('/orders', ...before, (_req, res) => void res.location(`/${HOME}`).json(HOME))

async function caller(listener: http.RequestListener) {
  const served = await listen(http.createServer(listener))
  onTestFinished(() => served.close())
  return (headers: Record<string, string> = {}, key = 'tap-7') => send(served.port, { path: '/orders', key, headers })
}

const LATE: Readonly<Record<string, () => http.RequestListener | Promise<http.RequestListener>>> = {
  'req.user': () => onExpress(guard(), setting({ user: ANN })),
  'req.auth': () => onExpress(guard(), setting({ auth: ANN })),
  'req.session': () => onExpress(guard(), setting({ session: { userId: 'ann' } })),
  'req.user, after an earlier session': () => onExpress(setting({ session: {} }), guard(), setting({ user: ANN })),
  'req.user, with an anonymous scope': () => onExpress(guard({ scope: { anonymous: 'shop' } }), setting({ user: ANN })),
  "req.user, with mode: 'run'": () => onExpress(guard({ mode: 'run', whenInProgress: 'wait' }), setting({ user: ANN })),
  'req.user, with reconstruct': () =>
    onExpress(
      guard({ reconstruct: async () => ({ status: 200, headers: [], body: Buffer.from(HOME) }) }),
      setting({ user: ANN }),
    ),
  'res.locals': () =>
    onExpress(guard(), (_req, res, next) => {
      res.locals['user'] = ANN
      next()
    }),
  "Koa's state": () =>
    new Koa()
      .use(onKoa(once, OPTIONS))
      .use(async (context) => {
        Object.assign(Reflect.get(context, 'state'), { user: ANN })
        context.body = HOME
      })
      .callback(),
  "Hono's variables": () => {
    const app = new Hono().post('/orders', onHono(once, OPTIONS), (context) => {
      Reflect.get(context, 'set')('jwtPayload', ANN)
      return context.json(HOME)
    })
    return getRequestListener(app.fetch)
  },
  async "Fastify's request"() {
    const app = fastify().decorateRequest('user', null)
    const { preParsing, preHandler } = onFastify(once, OPTIONS)
    const signIn = async (request: object) => void Object.assign(request, { user: ANN })
    await app.post('/orders', { preParsing, preHandler: [preHandler, signIn] }, async () => HOME).ready()
    return (request, response) => app.routing(request, response)
  },
  'the request of a fetch handler': () =>
    getRequestListener(
      onFetch(once, OPTIONS, (request) => Response.json(Object.assign(request, { auth: ANN }) && HOME)),
    ),
}

test.for(Object.entries(LATE))(
  'after a caller in %s, no process replays the response or its location',
  async ([, app]) => {
    const [first, other] = [await caller(await app()), await caller(await app())]
    expect((await first({ cookie: 'sid=ann' })).text).toContain(HOME)
    for (const call of [first, other]) {
      const answer = await call()
      expect(answer.json()).toMatchObject({ status: 409, code: 'RESULT_UNAVAILABLE' })
      expect(answer.text).not.toContain('Ann')
    }
    expect(codes).toEqual(['middleware-order'])
  },
)

const byHeader = (req: object) => `user:${(req as express.Request).get('x-user')}`

test.for<[string, Options, object]>([
  ['req.user', {}, { user: ANN }],
  ['the subject of a token', {}, { auth: { sub: 'ann' } }],
  ['a bare id', {}, { userId: 'ann' }],
  ["mode: 'run'", { mode: 'run', whenInProgress: 'wait' }, { user: ANN }],
])('if the scope names the late caller, only the same credentials get the response: %s', async ([, options, late]) => {
  const app = () => onExpress(guard({ ...options, scope: byHeader }), setting(late))
  const [first, other] = [await caller(app()), await caller(app())]
  const own = { 'x-user': 'ann', authorization: 'Bearer of-ann', cookie: 'sid=ann' }
  await first(own)
  for (const call of [first, other]) {
    const replay = await call(own)
    expect([replay.headers['idempotent-replayed'], replay.json()]).toEqual(['true', HOME])
    for (const headers of [
      { 'x-user': 'ann' },
      { ...own, authorization: 'Bearer of-bob' },
      { ...own, cookie: 'sid=bob' },
    ]) {
      const answer = await call(headers)
      expect([answer.status, answer.text.includes('Ann')]).toEqual([409, false])
    }
  }
  expect(codes).toEqual([])
})

test.for<[string, Record<string, string>]>([
  ['the request has no credentials to compare', { 'x-user': 'ann' }],
  ['the scope only contains the id', { 'x-user': 'joanna', cookie: 'sid=ann' }],
])('a late caller gets no replay if %s', async ([, headers]) => {
  const call = await caller(onExpress(guard({ scope: byHeader }), setting({ user: ANN })))
  await call(headers)
  expect([(await call(headers)).status, codes]).toEqual([409, ['middleware-order']])
})

test('a response that was stored without that check is held back once the route has shown its order', async () => {
  await (await caller(onExpress(guard())))()
  const call = await caller(onExpress(guard(), setting({ user: ANN })))
  await call({}, 'tap-8')
  expect((await call()).status).toBe(409)
})

test.for<[string, () => RequestHandler[]]>([
  [
    'authentication comes first',
    () => [setting({ user: ANN }), guard(), setting({ user: { ...ANN }, customer: ANN, session: {} })],
  ],
  ['scope authenticates', () => [guard({ scope: (req) => Object.assign(req, { user: ANN }).user.id })]],
  ['the route has authorizeReplay', () => [guard({ authorizeReplay: () => true }), setting({ user: ANN })]],
  ['an anonymous caller signs up', () => [guard({ scope: { anonymous: 'signup' } }), setting({ user: ANN })]],
  ['a caller without cookies gets a session', () => [guard(), setting({ session: {} })]],
])('the response is replayed if %s', async ([, before]) => {
  const call = await caller(onExpress(...before()))
  await call()
  expect((await call()).headers['idempotent-replayed']).toBe('true')
  expect(codes).toEqual([])
})

test('a fetch handler may assign a member that its host has put on the request', async () => {
  const route = onFetch(once, OPTIONS, (request) => Response.json(Object.assign(request, { user: ANN }).user))
  const request = new Request('http://127.0.0.1/orders', {
    method: 'POST',
    headers: { 'idempotency-key': 'tap-7' },
    body: '{}',
  })
  expect(await (await route(Object.assign(request, { user: { id: 'guest' } }))).json()).toEqual(ANN)
})
