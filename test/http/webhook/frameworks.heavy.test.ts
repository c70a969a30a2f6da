/** Webhook routes on every framework, mounted as the guide says, with the framework's own parser and limits. */
import 'reflect-metadata'
import { randomUUID } from 'node:crypto'
import http from 'node:http'
import { Readable } from 'node:stream'
import { createGunzip, gzipSync } from 'node:zlib'
import { Controller, type INestApplication, Module, Post, Req, Res } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { ExpressAdapter } from '@nestjs/platform-express'
import { FastifyAdapter } from '@nestjs/platform-fastify'
import express from 'express'
import { fastify } from 'fastify'
import type pg from 'pg'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import * as onExpress from '../../../src/adapters/frameworks/express/index.ts'
import * as onFastify from '../../../src/adapters/frameworks/fastify/index.ts'
import * as onFetch from '../../../src/adapters/frameworks/fetch/index.ts'
import * as onHono from '../../../src/adapters/frameworks/hono/index.ts'
import * as onKoa from '../../../src/adapters/frameworks/koa/index.ts'
import * as onNest from '../../../src/adapters/frameworks/nestjs/index.ts'
import * as onNode from '../../../src/adapters/frameworks/node/index.ts'
import { stripe, type WebhookHandler, type WebhookOptions } from '../../../src/adapters/webhooks/index.ts'
import type { LiveOnce, Warning } from '../../../src/index.ts'
import type { Served } from '../../support/http/adapter.ts'
import { listen } from '../../support/http/adapters/node.ts'
import { send } from '../../support/http/client.ts'
import { SECRET, stripePost } from '../../support/http/signers.ts'
import { express4, getRequestListener, Hono, Koa } from '../../support/http/vendors.ts'
import { insertOrder, type OrdersDatabase, openOrdersDatabase } from '../../support/scenes/orders-database.ts'

type Payload = { readonly text?: string; readonly reply?: boolean }
type Given = readonly [LiveOnce<pg.PoolClient>, WebhookOptions<Payload>, WebhookHandler<pg.PoolClient, Payload>]

const path = '/hooks/stripe'
const warnings: Warning[] = []
const texts = new Map<string, string | undefined>()
let db: OrdersDatabase
let given: Given

beforeAll(async () => {
  db = await openOrdersDatabase()
  given = [
    db.once({}, {}, { onEvent: (warning) => warnings.push(warning) }),
    { from: stripe<Payload>({ secrets: SECRET }), scope: 'shop', bodyBytesMax: 6_000_000 },
    async ({ id, payload }, { tx }) => {
      await insertOrder(tx, id)
      texts.set(id, payload.text)
      return payload.reply === true ? { status: 201, headers: { 'content-type': 'text/xml' }, body: '<a/>' } : undefined
    },
  ]
})
afterAll(() => db.close())

const served = (listener: http.RequestListener) => listen(http.createServer(listener))

async function servedFastify(prepare: (app: ReturnType<typeof fastify>) => void = () => {}): Promise<Served> {
  const app = fastify({ forceCloseConnections: true })
  prepare(app)
  app.all(`${path}/:rest?`, onFastify.webhook(...given))
  await app.listen({ port: 0, host: '127.0.0.1' })
  return { port: (app.server.address() as { readonly port: number }).port, close: () => app.close() }
}

async function servedNest(platform: object, controller?: { readonly rawBody: boolean }): Promise<Served> {
  const route = onNest.webhook(...given)
  class Hooks {
    receive(request: object, response: object) {
      return route(request, response)
    }
  }
  Req()(Hooks.prototype, 'receive', 0)
  Res()(Hooks.prototype, 'receive', 1)
  Post(path)(Hooks.prototype, 'receive', Object.getOwnPropertyDescriptor(Hooks.prototype, 'receive') ?? {})
  Controller()(Hooks)
  const module = class {}
  Module({ controllers: controller === undefined ? [] : [Hooks] })(module)
  const options = { logger: false, abortOnError: false, forceCloseConnections: true, ...controller } as const
  const app = await NestFactory.create<INestApplication>(module, platform as never, options)
  if (controller === undefined) app.use(path, route)
  await app.listen(0, '127.0.0.1')
  return { port: (app.getHttpServer().address() as { readonly port: number }).port, close: () => app.close() }
}

const FRAMEWORKS: Readonly<Record<string, () => Promise<Served>>> = {
  node: () => served(onNode.webhook(...given)),
  'Express 5': () =>
    served(
      express()
        .all(path, onExpress.webhook(...given))
        .use(express.json()),
    ),
  'Express 4': () =>
    served(
      express4()
        .all(path, onExpress.webhook(...given))
        .use(express4.json()),
    ),
  Fastify: () => servedFastify(),
  Koa: () => served(new Koa().use(onKoa.webhook(...given) as never).callback()),
  Hono: () => served(getRequestListener(new Hono().use(`${path}/*`, onHono.webhook(...given)).fetch)),
  fetch: () => served(getRequestListener(onFetch.webhook(...given))),
  'NestJS on Express': () => servedNest(new ExpressAdapter()),
  'NestJS on Fastify': () => servedNest(new FastifyAdapter()),
}

/** Each piece is a chunk of its own on the wire. */
function sendInPieces(port: number, { headers, body }: ReturnType<typeof stripePost>, bytes: number): Promise<number> {
  const whole = Buffer.from(body)
  const pieces = Array.from({ length: Math.ceil(whole.length / bytes) }, (_, at) =>
    whole.subarray(at * bytes, (at + 1) * bytes),
  )
  return new Promise((resolve, reject) => {
    const request = http.request(
      { host: '127.0.0.1', port, path, method: 'POST', headers, agent: false },
      (response) => {
        resolve(response.resume().statusCode ?? 0)
      },
    )
    Readable.from(pieces).pipe(request.on('error', reject))
  })
}

describe.each(Object.entries(FRAMEWORKS))('%s', (_name, serve) => {
  let server: Served
  beforeAll(async () => {
    server = await serve()
  })
  afterAll(() => server.close())

  test('R37, I1: an event is applied once, and its repeats on the same connection get the first response', async () => {
    const agent = new http.Agent({ keepAlive: true, maxSockets: 1 })
    onTestFinished(() => agent.destroy())
    const id = randomUUID()
    const deliver = (secret: string) =>
      send(server.port, { path, agent, ...stripePost({ id, reply: true }, { secret }) })
    expect((await deliver('whsec_wrong')).status).toBe(401)
    for (const replayed of [undefined, 'true', 'true']) {
      const { status, text, headers } = await deliver(SECRET)
      expect([status, text, headers['content-type'], headers['idempotent-replayed']]).toEqual([
        201,
        '<a/>',
        'text/xml',
        replayed,
      ])
    }
    expect(await db.count(id)).toBe(1)
  })

  test('events of 101 kB, 1 MB and 5 MB run, and one above the limit gets 413', async () => {
    for (const bytes of [101_000, 1_100_000, 5_000_000]) {
      const { status, text } = await send(server.port, {
        path,
        ...stripePost({ id: randomUUID(), pad: 'x'.repeat(bytes) }),
      })
      expect([status, text]).toEqual([200, ''])
    }
    expect((await send(server.port, { path, headers: { 'content-length': '6000001' }, body: '{' })).status).toBe(413)
  })

  test('characters that lie across chunks stay whole, whatever the content type', async () => {
    for (const [bytes, times] of [
      [1, 50],
      [7, 500],
      [16_384, 33_000],
    ] as const) {
      const [id, text] = [randomUUID(), 'é€😀'.repeat(times)]
      const post = stripePost({ id, text })
      post.headers['content-type'] = 'application/cloudevents+json'
      expect(await sendInPieces(server.port, post, bytes)).toBe(200)
      expect(texts.get(id) === text).toBe(true)
    }
  })

  test('a post to the address with a slash at its end runs', async () => {
    expect((await send(server.port, { path: `${path}/`, ...stripePost({ id: randomUUID() }) })).status).toBe(200)
  })

  test('a GET gets 405', async () => {
    const { status, headers } = await send(server.port, { path, method: 'GET' })
    expect([status, headers.allow]).toEqual([405, 'POST'])
  })
})

const honoAfter = (
  read: (request: { json(): Promise<unknown>; text(): Promise<unknown>; raw: Request }) => Promise<unknown>,
) =>
  served(
    getRequestListener(
      new Hono().use(
        path,
        async ({ req }, next) => {
          await read(req)
          await next()
          return undefined
        },
        onHono.webhook(...given),
      ).fetch,
    ),
  )

test.each([
  [
    'express.json()',
    () =>
      served(
        express()
          .use(express.json())
          .all(path, onExpress.webhook(...given)),
      ),
    'above app.use(express.json())',
  ],
  ['middleware of Hono', () => honoAfter((request) => request.raw.json()), 'above the middleware'],
  ['NestJS', () => servedNest(new ExpressAdapter(), { rawBody: false }), 'rawBody: true'],
])('after %s has eaten the bytes, the post gets 500 and the log names the next step', async (_name, serve, step) => {
  const server = await serve()
  onTestFinished(() => server.close())
  expect((await send(server.port, { path, ...stripePost({ id: randomUUID() }) })).status).toBe(500)
  const { message } = warnings.findLast(({ code }) => code === 'webhook-body-parsed') ?? {}
  expect(message).toContain(step)
  expect(message).toMatch(/frameworks\.heavy\.test\.ts:\d+/)
})

test.each([
  [
    'express.raw()',
    () =>
      served(
        express()
          .use(express.raw({ type: '*/*' }))
          .all(path, onExpress.webhook(...given)),
      ),
    true,
  ],
  [
    'a hook of Fastify',
    () =>
      servedFastify((app) =>
        app.addHook('preParsing', async (_q: unknown, _r: unknown, body: Readable) => body.pipe(createGunzip())),
      ),
    true,
  ],
  ['middleware of Hono', () => honoAfter((request) => request.text()), false],
  ['NestJS on Express', () => servedNest(new ExpressAdapter(), { rawBody: true }), true],
  ['NestJS on Fastify', () => servedNest(new FastifyAdapter(), { rawBody: true }), false],
])('bytes that %s has kept or inflated are verified', async (_name, serve, isCompressed) => {
  const server = await serve()
  onTestFinished(() => server.close())
  const post = stripePost({ id: randomUUID() })
  const compressed = { headers: { ...post.headers, 'content-encoding': 'gzip' }, body: gzipSync(post.body) }
  expect((await send(server.port, { path, ...(isCompressed ? compressed : post) })).status).toBe(200)
})
