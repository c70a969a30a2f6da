/** `withIdempotency` with the real `@fastify/swagger`. */
import { randomUUID } from 'node:crypto'
import swagger, { type FastifyDynamicSwaggerOptions } from '@fastify/swagger'
import { fastify } from 'fastify'
import { expect, onTestFinished, test } from 'vitest'
import { idempotency, withIdempotency } from '../../../src/adapters/frameworks/fastify/index.ts'
import { idempotencyPlugin } from '../../../src/adapters/frameworks/fastify/plugin.ts'
import { createOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'

interface Operation {
  readonly parameters?: readonly { readonly name: string }[]
  readonly responses: Readonly<Record<string, { readonly content?: object }>>
  readonly tags?: readonly string[]
}
type Paths = Readonly<Record<string, Readonly<Record<string, Operation>>>>

const scope = () => 'shop'

async function shop(register: (app: ReturnType<typeof fastify>) => PromiseLike<unknown>) {
  const once = createOnce({ store: memory(), quiet: true })
  const app = fastify()
  onTestFinished(() => app.close())
  await register(app)
  await app.register(idempotencyPlugin(once, { scope }))
  const config = { idempotent: true }
  const schema = {
    body: { type: 'object', required: ['cents'] },
    response: { '4xx': { type: 'object', properties: { message: { type: 'string' } } } },
  }
  app.post('/orders', { config, schema }, (_request, reply) => reply.code(409).send({ message: 'sold out', stock: 0 }))
  app.route({ method: ['GET', 'PUT'], url: '/orders/:id', config, handler: () => ({}) })
  app.post('/search', () => [])
  app.post('/hidden', { config, schema: { hide: true } }, () => ({}))
  await app.register(async (inner) => void inner.post('/refunds', { ...idempotency(once, { scope }) }, () => ({})), {
    prefix: '/v1',
  })
  await app.ready()
  return app
}

test.for(['3.0.3', '3.1.0'])('only guarded routes are described, in OpenAPI %s', async (openapi) => {
  const app = await shop((app) => app.register(swagger, withIdempotency({ openapi: { openapi } })))
  const lines = Object.entries(app.swagger().paths as Paths).flatMap(([path, item]) =>
    Object.entries(item).map(([method, { parameters = [], responses }]) =>
      [method, path, ...parameters.map(({ name }) => name), ...Object.keys(responses)].join(' '),
    ),
  )
  expect(lines).toEqual([
    'post /orders Idempotency-Key 400 409 422 503 4XX',
    'get /orders/{id} id 200',
    'put /orders/{id} id Idempotency-Key 200 400 409 422 503',
    'post /search 200',
    'post /v1/refunds Idempotency-Key 200 400 409 422 503',
  ])
  expect(app.swagger({ yaml: true })).toContain('IdempotencyProblem:')
  expect(app.swagger({ yaml: true })).not.toContain('x-effectively-once')
})

test('requests are validated and responses are serialised as without it', async () => {
  const seen = []
  for (const options of [{ openapi: {} }, withIdempotency({ openapi: {} })]) {
    const app = await shop((app) => app.register(swagger, options))
    app.swagger()
    const post = async (payload: object, headers = {}) =>
      (await app.inject({ method: 'POST', url: '/orders', payload, headers })).body
    const headers = { 'idempotency-key': randomUUID() }
    seen.push([await post({}), await post({ cents: 1 }), await post({ cents: 1 }, headers)])
  }
  expect(seen[1]).toEqual(seen[0])
  expect(seen[1]).toEqual([
    expect.stringContaining('cents'),
    expect.stringContaining('MISSING'),
    '{"message":"sold out"}',
  ])
})

test("the application's own transforms still run", async () => {
  const app = await shop((app) =>
    app.register(
      swagger,
      withIdempotency<FastifyDynamicSwaggerOptions>({
        openapi: {},
        transform: ({ schema, url }) => ({ schema: { ...schema, tags: ['shop'] }, url: `/api${url}` }),
        transformObject: (given) =>
          Object.assign('openapiObject' in given ? given.openapiObject : {}, { 'x-own': true }),
      }),
    ),
  )
  expect(app.swagger()).toMatchObject({
    'x-own': true,
    paths: { '/api/orders': { post: { tags: ['shop'], parameters: [{ name: 'Idempotency-Key' }] } } },
  })
})
