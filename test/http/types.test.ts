/** The one line of the guide, as it is written there, is accepted by the frameworks' own types and at run time. */
import express from 'express'
import { fastify } from 'fastify'
import { expect, test } from 'vitest'
import * as onExpress from '../../src/adapters/frameworks/express/index.ts'
import * as onFastify from '../../src/adapters/frameworks/fastify/index.ts'
import * as onHono from '../../src/adapters/frameworks/hono/index.ts'
import * as onKoa from '../../src/adapters/frameworks/koa/index.ts'
import { createOnce } from '../../src/index.ts'
import { memory } from '../../tools/memory/store/index.ts'

const once = createOnce({ store: memory() })

test('T1: Fastify takes the hooks, spread or as they are, and the request of scope has its type', async () => {
  const app = fastify()
  const { idempotency, onceOf, operationStatus } = onFastify
  app.post('/spread', { ...idempotency(once, { scope: (request) => request.url }) }, async (r) => onceOf(once, r).key)
  app.post('/plain', idempotency(once, { scope: () => 'acme' }), async (r) => onceOf(once, r).tx.get('x'))
  app.get('/operations/:ref', operationStatus(once, { scope: (request) => request.url }))
  await app.ready()
  await app.close()
})

test('T1: a scope reads a header of the request on Fastify, Hono and Koa, and needs no type for that', () => {
  const guards = [
    onFastify.idempotency(once, { scope: (request) => String(request.headers['x-tenant'] ?? '') }),
    onHono.idempotency(once, { scope: (c) => c.req.header('x-tenant') ?? '' }),
    onKoa.idempotency(once, { scope: (context) => context.get('x-tenant') }),
  ]
  expect(guards).toHaveLength(3)
})

test('T1: Express takes the middleware, and the request of scope has its type', () => {
  const app = express()
  const { idempotency, onceOf, operationStatus } = onExpress
  app.post('/orders', idempotency(once, { scope: (req) => String(req.headers['x-tenant']) }), (req, res) => {
    res.json(onceOf(once, req).key)
  })
  app.get('/operations/:ref', operationStatus(once, { scope: () => 'acme' }))
  expect(app).toBeTypeOf('function')
})
