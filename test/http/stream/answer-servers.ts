/** A route that accepts a job, and its status URL, behind each framework's usual CORS middleware with the headers of the guide. */
import 'reflect-metadata'
import { readFileSync } from 'node:fs'
import http, { type RequestListener } from 'node:http'
import http2 from 'node:http2'
import type { AddressInfo, Server, Socket } from 'node:net'
import fastifyCors from '@fastify/cors'
import { Controller, Get, type INestApplication, Module, Req, Res } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { ExpressAdapter } from '@nestjs/platform-express'
import { FastifyAdapter } from '@nestjs/platform-fastify'
import cors from 'cors'
import express from 'express'
import fastify, { type FastifyInstance } from 'fastify'
import { onTestFinished } from 'vitest'
import * as onExpress from '../../../src/adapters/frameworks/express/index.ts'
import * as onFastify from '../../../src/adapters/frameworks/fastify/index.ts'
import * as onFetch from '../../../src/adapters/frameworks/fetch/index.ts'
import * as onHono from '../../../src/adapters/frameworks/hono/index.ts'
import * as onKoa from '../../../src/adapters/frameworks/koa/index.ts'
import * as onNest from '../../../src/adapters/frameworks/nestjs/index.ts'
import * as onNode from '../../../src/adapters/frameworks/node/index.ts'
import type { LiveOnce, LiveOp } from '../../../src/index.ts'
import { getRequestListener, Hono, Koa } from '../../support/http/vendors.ts'

const GUIDE = readFileSync('docs/requests/client.md', 'utf8')
const listed = (name: string) =>
  new RegExp(`^Access-Control-${name}-Headers: (.*)`, 'm').exec(GUIDE)?.[1]?.split(', ') ?? []
const [allowHeaders, exposeHeaders] = [listed('Allow'), listed('Expose')]
const CORS = { origin: '*', allowedHeaders: allowHeaders, exposedHeaders: exposeHeaders }

/** Their types need those of Koa and Hono, which ../../support/http/vendors.ts avoids. */
const load = async (name: string) => (await import(name)) as Record<'default' | 'cors', (options: object) => never>
const [{ default: koaCors }, { cors: honoCors }] = await Promise.all([load('@koa/cors'), load('hono/cors')])

type Status = <Tx>(once: LiveOnce<Tx>, options: { scope(): string }) => RequestListener | Promise<RequestListener>

const withCors =
  (listener: RequestListener): RequestListener =>
  (request, response) =>
    cors(CORS)(request, response, () => listener(request, response))

const onNestWith =
  (platform: () => ExpressAdapter | FastifyAdapter): Status =>
  async (once, options) => {
    const answer = onNest.operationStatus(once, options)
    class Jobs {
      status(request: onNest.NestRequest, response: object) {
        return answer(request, response)
      }
    }
    Req()(Jobs.prototype, 'status', 0)
    Res()(Jobs.prototype, 'status', 1)
    Get('jobs/:ref')(Jobs.prototype, 'status', Object.getOwnPropertyDescriptor(Jobs.prototype, 'status') ?? {})
    Controller()(Jobs)
    const module = class {}
    Module({ controllers: [Jobs] })(module)
    const app = await NestFactory.create<INestApplication>(module, platform() as never, { logger: false })
    app.enableCors(CORS)
    await app.init()
    const instance: RequestListener | FastifyInstance = app.getHttpAdapter().getInstance()
    if (typeof instance === 'function') return instance
    await instance.ready()
    return (request, response) => instance.routing(request, response)
  }

export type Framework = 'node' | 'fetch' | 'koa' | 'hono' | `${'' | 'nestjs on '}${'express' | 'fastify'}`

const STATUS: Readonly<Record<Framework, Status>> = {
  node: (once, options) => withCors(onNode.operationStatus(once, options)),
  fetch: (once, options) => withCors(getRequestListener(onFetch.operationStatus(once, options))),
  express: (once, options) => express().use(cors(CORS)).get('/jobs/:ref', onExpress.operationStatus(once, options)),
  async fastify(once, options) {
    const app = fastify()
    await app.register(fastifyCors, CORS)
    await app.get('/jobs/:ref', onFastify.operationStatus(once, options)).ready()
    return (request, response) => app.routing(request, response)
  },
  koa: (once, options) =>
    new Koa()
      .use(koaCors({ origin: '*', allowHeaders, exposeHeaders }))
      .use(onKoa.operationStatus(once, options))
      .callback(),
  hono: (once, options) =>
    getRequestListener(
      new Hono()
        .use('*', honoCors({ allowHeaders, exposeHeaders }))
        .get('/jobs/:ref', onHono.operationStatus(once, options)).fetch,
    ),
  'nestjs on express': onNestWith(() => new ExpressAdapter()),
  'nestjs on fastify': onNestWith(() => new FastifyAdapter()),
}

export const FRAMEWORKS = Object.keys(STATUS) as readonly Framework[]

interface Plan<Tx> {
  readonly handler: (op: LiveOp<Tx>) => string | Promise<string>
  /** Called in the `scope` of the status URL. */
  readonly onAsked?: () => void
  /** With it, the server speaks only HTTP/2. */
  readonly tls?: { readonly cert: Buffer; readonly key: Buffer } | undefined
}

/** Serves `POST /answers` and `GET /jobs/:ref` until the test ends. @returns the origin. */
export async function serveAnswers<Tx>(framework: Framework, once: LiveOnce<Tx>, plan: Plan<Tx>): Promise<string> {
  const { handler, onAsked, tls } = plan
  const kind = once.define('answer', { handler: (op, _payload: null) => handler(op) })
  const route = { scope: () => 'ann', statusPath: '/jobs', operation: 'POST /answers' }
  const post = withCors(
    onNode.idempotency(once, route, async (_request, response, { accept }) => {
      const job = await accept(kind, null)
      response.writeHead(202, { 'content-type': 'application/json', location: job.location }).end(JSON.stringify(job))
    }),
  )
  const status = await STATUS[framework](once, { scope: () => (onAsked?.(), 'ann') })
  const listener: RequestListener = (request, response) =>
    (request.url === '/answers' ? post : status)(request, response)
  return await serve(
    tls ? http2.createSecureServer(tls, listener as never) : http.createServer(listener),
    tls ? 'https' : 'http',
  )
}

export async function serve(server: Server, scheme = 'http'): Promise<string> {
  const sockets: Socket[] = []
  server.on('connection', (socket) => sockets.push(socket))
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  return `${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`
}
