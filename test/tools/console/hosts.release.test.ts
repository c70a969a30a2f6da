/** The console in each host, after the middleware that applications usually have. */
import 'reflect-metadata'
import { request as forward, type IncomingMessage, type RequestListener } from 'node:http'
import { createInterface } from 'node:readline'
import { json, text } from 'node:stream/consumers'
import { All, Controller, type ExecutionContext, Module, Req, Res, UseGuards } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { ExpressAdapter } from '@nestjs/platform-express'
import { FastifyAdapter } from '@nestjs/platform-fastify'
import compression from 'compression'
import cors from 'cors'
import express from 'express'
import { type FastifyInstance, fastify } from 'fastify'
import pg from 'pg'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { operatorConsole, type Person } from '../../../tools/console/index.ts'
import { RUNS_MAX } from '../../../tools/console/questions.ts'
import { migratedDatabase } from '../../support/database.ts'
import { eventually } from '../../support/eventually.ts'
import { ask, FROM_PAGE, listening, send } from '../../support/http/console.ts'
import { express4, getRequestListener, Hono } from '../../support/http/vendors.ts'

const database = await migratedDatabase()
const pool = new pg.Pool({ connectionString: database.url })
const once = createOnce({ store: postgres(pool), quiet: true })
afterAll(() => pool.end().then(() => database.drop()))

const ANN = { name: 'ann', role: 'operator' } as const
const SIGNED_IN = { cookie: 'ann' }
const OPEN = { origin: true, credentials: true }
const LOOSE = { 'content-security-policy': 'default-src *', 'x-frame-options': 'SAMEORIGIN' }
/** Their types do not compile with ours. */
const load = (name: string) => import(name)

/** Each host's middleware puts the user on the host's own request object. */
const made = () => operatorConsole<object>(once, { authorize: (request) => Reflect.get(request, 'user') as Person })
const signIn = (request: object, cookie: unknown) => Object.assign(request, { user: cookie === 'ann' && ANN })
const signInFirst = (request: IncomingMessage, _: unknown, next: () => void) => {
  signIn(request, request.headers.cookie)
  next()
}

const onExpress = (make: typeof express, parser: express.RequestHandler) => async () =>
  make()
    .use(compression({ threshold: 0, filter: () => true }), cors(OPEN), parser, signInFirst)
    .use((_, response, next) => response.set(LOOSE) && next())
    .use('/ops', made())

async function routing(app: FastifyInstance): Promise<RequestListener> {
  await app.ready()
  return (request, response) => app.routing(request, response)
}

async function onNest(adapter: ExpressAdapter | FastifyAdapter): Promise<void> {
  class Application {}
  Module({})(Application)
  const app = await NestFactory.create(Application, adapter, { logger: false, cors: OPEN })
  await app.use(signInFirst).use('/ops', made()).init()
}

/** Only the guard signs in, so the console answers 403 unless it has run. */
async function inNestController(adapter: ExpressAdapter | FastifyAdapter): Promise<void> {
  const operations = made()
  function canActivate(context: ExecutionContext): boolean {
    const request = context.switchToHttp().getRequest()
    signIn(request, request.headers.cookie)
    return true
  }
  class Operations {
    serve(...given: Parameters<typeof operations>): void {
      operations(...given)
    }
  }
  const { prototype } = Operations
  for (const [at, parameter] of [Req(), Res()].entries()) parameter(prototype, 'serve', at)
  All()(prototype, 'serve', Object.getOwnPropertyDescriptor(prototype, 'serve') ?? {})
  UseGuards({ canActivate })(Operations)
  Controller('ops')(Operations)
  class Application {}
  Module({ controllers: [Operations] })(Application)
  await (await NestFactory.create(Application, adapter, { logger: false, cors: OPEN })).init()
}

const HOSTS: Record<string, () => Promise<RequestListener>> = {
  'Express 4': onExpress(express4, express4.json()),
  'Express 5': onExpress(express, express.json()),
  'Express with a raw parser': onExpress(express, express.raw({ limit: '40mb' })),
  async Fastify() {
    const app = fastify()
    await app.register((await load('@fastify/cors')).default, OPEN)
    await app.register((await load('@fastify/compress')).default, { threshold: 0 })
    app.addHook(
      'preHandler',
      async (request, reply) => void (signIn(request, request.headers.cookie), reply.headers(LOOSE)),
    )
    await app.register(made().fastify, { prefix: '/ops' })
    return routing(app)
  },
  async Hono() {
    const app = new Hono().use(
      '*',
      (await load('hono/cors')).cors({ origin: (from: string) => from, credentials: true }),
    )
    app.use('*', (await load('hono/compress')).compress({ threshold: 0 }), async (c, next) => {
      signIn(c, c.req.header('cookie'))
      for (const [name, value] of Object.entries(LOOSE)) c.res.headers.set(name, value)
      await next()
      return undefined
    })
    return getRequestListener(app.use('/ops/*', made().fetch).fetch)
  },
  async 'NestJS on Express'() {
    const app = express()
    await onNest(new ExpressAdapter(app))
    return app
  },
  async 'NestJS on Fastify'() {
    const adapter = new FastifyAdapter()
    await onNest(adapter)
    return routing(adapter.getInstance())
  },
  async 'a controller of NestJS on Express'() {
    const app = express()
    await inNestController(new ExpressAdapter(app))
    return app
  },
  async 'a controller of NestJS on Fastify'() {
    const adapter = new FastifyAdapter({ routerOptions: { ignoreTrailingSlash: true } })
    adapter.getInstance().addContentTypeParser('application/octet-stream', async () => {})
    await inNestController(adapter)
    return routing(adapter.getInstance())
  },
  async 'node:http'() {
    const operations = made()
    return (request, response) => operations(signIn(request, request.headers.cookie), response)
  },
}

describe.for(Object.entries(HOSTS))('%s', ([host, make]) => {
  const mounted = async () => `${await listening(await make())}/ops`

  test('serves a confined page with or without a slash, and only after the sign-in', async () => {
    const url = await mounted()
    for (const page of [url, `${url}/`]) {
      const response = await send(page, SIGNED_IN)
      expect(await text(response)).toContain('?file=console.js')
      expect(response.headers).toMatchObject({
        'content-security-policy': expect.stringMatching(/^default-src 'none';.*frame-ancestors 'none'/),
        'x-frame-options': 'DENY',
        'x-content-type-options': 'nosniff',
      })
      expect(await ask(page, 'session', {}, SIGNED_IN)).toMatchObject(ANN)
    }
    const script = `${url}?file=console.js`
    const known = { 'if-none-match': `W/${(await send(script, SIGNED_IN)).resume().headers.etag}` }
    expect((await send(script, { ...SIGNED_IN, ...known })).statusCode).toBe(304)
    expect((await send(script, known)).statusCode).toBe(403)
    expect(await ask(url, 'session')).toMatchObject({ status: 403, kind: 'forbidden' })
  })

  test('lets no other origin ask or read, although CORS allows it', async () => {
    const url = await mounted()
    const other = { ...SIGNED_IN, origin: 'http://other.test' }
    const overHttp = { 'sec-fetch-site': undefined }
    const preflight = await fetch(url, {
      method: 'OPTIONS',
      headers: { origin: other.origin, 'access-control-request-method': 'POST' },
    })
    const forged = preflight.ok ? [{ ...overHttp, 'x-forwarded-host': 'other.test' }] : []
    for (const headers of [{ 'sec-fetch-site': 'same-site' }, overHttp, ...forged]) {
      expect(await ask(url, 'session', {}, { ...other, ...headers })).toMatchObject({ status: 403 })
    }
    expect((await send(url, other)).headers['access-control-allow-origin']).toBeUndefined()
    expect(await ask(url, 'session', {}, { ...SIGNED_IN, ...overHttp, origin: new URL(url).origin })).toMatchObject(ANN)
  })

  test('works behind a proxy that has a prefix and another Host', async () => {
    const url = await mounted()
    const proxy = await listening((request, response) => {
      const headers = { ...request.headers, host: new URL(url).host, 'x-forwarded-host': request.headers.host }
      const passed = forward(`${request.url}`.replace('/staff/tools', url), { method: request.method, headers })
      request.pipe(passed).on('response', (answer) => answer.pipe(response.writeHead(answer.statusCode ?? 0)))
    })
    expect(await ask(`${proxy}/staff/tools`, 'session', {}, { ...SIGNED_IN, origin: proxy })).toMatchObject(ANN)
  })

  test('reads an upload, and its early failure reaches a client that is still sending', async () => {
    const url = await mounted()
    const start = `${JSON.stringify({ options: {}, isCut: false })}\nid,amount\nch_1,1.00\n`
    expect(await ask(url, 'columns', start, SIGNED_IN)).toMatchObject({ status: 200, header: ['id', 'amount'] })
    expect(await ask(url, 'compare', `{}\n${'x'.repeat(30_000_000)}`, SIGNED_IN)).toMatchObject({ kind: 'invalid' })
    if (host.includes('raw')) return
    const refused = await send(
      `${url}?ask=compare`,
      { ...FROM_PAGE, ...SIGNED_IN, 'content-length': '9000000000' },
      null,
    )
    expect(await json(refused)).toEqual({ kind: 'invalid', message: expect.stringContaining('1,000,000,000 bytes') })
  })

  test('streams the progress of a few runs at a time, and stops a run whose connection closes', async () => {
    const url = await mounted()
    const name = `kind-${Object.keys(HOSTS).indexOf(host)}`
    const kind = once.define(name, { handler() {} })
    await kind.startMany(Array.from({ length: 200 }, (_, at) => ({ scope: name, key: `order-${at}`, payload: null })))
    const bulk = { act: 'cancel', filter: { of: 'operations', waiting: true, kind: name }, reason: 'test' }
    const firstLine = async (more: object) => {
      const headers = { ...FROM_PAGE, ...SIGNED_IN, 'accept-encoding': 'gzip' }
      const response = await send(`${url}?ask=bulk`, headers, JSON.stringify({ ...bulk, ...more }))
      onTestFinished(() => void response.destroy())
      for await (const line of createInterface(response)) if (line !== '') return { response, ...JSON.parse(line) }
    }
    const running = await Promise.all(Array.from({ length: RUNS_MAX }, () => firstLine({ perSecond: 1 })))
    for (const first of running) expect(first).toHaveProperty('progress')
    expect(await firstLine({ dryRun: true })).toMatchObject({ failure: { kind: 'invalid' } })
    for (const { response } of running) response.on('error', () => {}).destroy()
    await eventually('a run has ended', async () => !('failure' in (await firstLine({ dryRun: true }))), 20_000)
  })
})
