/** The description agrees with the responses that guards send. */
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { fastify } from 'fastify'
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { openapiDocument, openapiYaml } from '../../../scripts/docs/openapi.ts'
import { idempotency, onceOf } from '../../../src/adapters/frameworks/fastify/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { ResponsePart } from '../../../src/http/openapi/components.ts'
import { GuardedOperations } from '../../../src/http/openapi/document.ts'
import type { RouteOptions } from '../../../src/http/options.ts'
import { createOnce, type LiveOnce, notApplied } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { freePort } from '../../../tools/services/postgres.ts'
import { send } from '../../support/http/client.ts'
import { Latch } from '../../support/http/latch.ts'

interface Components {
  readonly responses?: Readonly<Record<string, ResponsePart>>
}
type Options = Partial<RouteOptions<object>>

const KEY = '0b1c7e0e-5d0a-4f6e-9c55-3f1f0f6f8a11'
const GUARD_HEADERS = /^(idempoten|retry-after)/
const scope = () => 'shop'

function documentOf(options: Options, operation: object = { responses: { 200: { description: 'Done' } } }) {
  const operations = new GuardedOperations()
  const post = { ...operation, ...operations.marker({ scope, ...options }) }
  const document = operations.describe({
    openapi: '3.0.3',
    paths: { '/': { post } },
    components: { responses: { Failed: { description: 'Failed', content: { 'application/json': {} } } } },
  })
  const described = document.paths['/'].post as { parameters?: object[]; responses: Record<string, ResponsePart> }
  return { ...described, components: document.components }
}

const validator = fastify({ ajv: { customOptions: { coerceTypes: false, strict: false } } })
// Fastify makes its compiler only for a route with a schema.
await validator.post('/', { schema: { body: {} } }, () => '').ready()
const conforms = (schema: object, value: unknown) =>
  validator.validatorCompiler?.({ schema, method: 'POST', url: '/' })(value)

/** A guarded route. Its `post` fails if the description lacks the response's status, a header, its code or its body. */
async function route(
  options: Options,
  work?: (request: object) => Promise<unknown>,
  once: LiveOnce<unknown> = inMemory(),
) {
  const app = fastify()
  onTestFinished(() => app.close())
  app.post('/', { ...idempotency(once, { scope, onError() {}, ...options }) }, async (request) => {
    await work?.(request)
    return {}
  })
  const port = Number(new URL(await app.listen({ port: 0, host: '127.0.0.1' })).port)
  const own = documentOf(options)
  const { components: shipped } = openapiDocument() as { components: Components }
  return async (key: string | undefined, cents = 1) => {
    const sent = await send(port, { path: '/', ...(key && { key }), body: JSON.stringify({ cents }) })
    const { status } = sent
    const code = (sent.headers['idempotency-refusal'] ?? sent.json()['code'] ?? '') as string
    const descriptions: [ResponsePart | undefined, object][] = [[own.responses[status], own.components]]
    if (status >= 400 && !('mismatchStatus' in options || 'formatRefusal' in options)) {
      descriptions.push([shipped.responses?.[`Idempotency${status}`], shipped])
    }
    for (const [response, components] of descriptions) {
      const names = Object.keys(response?.headers ?? {}).map((name) => name.toLowerCase())
      const unknown = Object.keys(sent.headers).filter((name) => GUARD_HEADERS.test(name) && !names.includes(name))
      expect(unknown.filter((name) => name !== 'idempotency-recorded')).toEqual([])
      expect(response?.description).toContain(status >= 400 && status < 500 ? code : '')
      if (status === 200 || 'formatRefusal' in options) continue
      const schema = response?.content?.[String(sent.headers['content-type']).split(';')[0] ?? '']?.schema
      expect(conforms({ ...schema, components }, sent.json())).toBe(true)
      expect(conforms({ ...schema, components }, {})).toBe(false)
    }
    return { is: `${status} ${code}`.trim(), body: sent.json() }
  }
}

function inMemory(): LiveOnce<unknown> {
  return createOnce({ store: memory(), quiet: true }) as LiveOnce<unknown>
}

test('docs/openapi.yaml is current, and can be resolved by the name of the package', () => {
  const path = createRequire(import.meta.url).resolve('effectively-once/docs/openapi.yaml')
  expect(readFileSync(path, 'utf8'), 'run npm run docs:openapi').toBe(openapiYaml())
})

test('a refused key is described', async () => {
  const post = await route({ weakKeys: 'refuse' })
  expect((await post(undefined)).is).toBe('400 IDEMPOTENCY_KEY_MISSING')
  for (const key of ['a b', 'k'.repeat(256), '17']) expect((await post(key)).is).toBe('400 IDEMPOTENCY_KEY_INVALID')
})

test.for<[Options, number]>([
  [{}, 422],
  [{ showDifferences: true }, 422],
  [{ mismatchStatus: 409 }, 409],
  [{ formatRefusal: () => ({ error: 'no' }), replayHeader: 'idempotency-replay' }, 422],
])('a replay and a reused key are described with %o', async ([options, status]) => {
  const post = await route(options)
  expect([(await post(KEY)).is, (await post(KEY)).is]).toEqual(['200', '200'])
  expect((await post(KEY, 2)).is).toBe(`${status} IDEMPOTENCY_KEY_REUSED`)
})

test.for<[Options, string]>([
  [{}, '409 OPERATION_IN_PROGRESS'],
  [{ whenInProgress: 'accept', statusPath: '/operations' }, '202'],
])('a repeat of a running request is described with %o', async ([options, expected]) => {
  const latch = new Latch()
  const post = await route(options, () => latch.wait())
  const first = post(KEY)
  await latch.reached
  const repeat = await post(KEY).finally(latch.open)
  await first
  expect(repeat.is).toBe(expected)
})

test('a response that is not stored is described', async () => {
  const post = await route({ keepResponse: false, reference: () => '/orders/7' })
  await post(KEY)
  expect(await post(KEY)).toMatchObject({ is: '409 RESULT_UNAVAILABLE', body: { resource: '/orders/7' } })
})

test('an unknown outcome and its resolution are described', async () => {
  const once = inMemory()
  const call = () => Promise.reject(new Error('no answer'))
  const charge = (request: object) =>
    onceOf(once, request).op.effect('charge', { request: 1, delivery: 'at-most-once', call })
  const post = await route({ mode: 'run' }, (request) => charge(request).catch(() => {}), once)
  await post(KEY)
  expect((await post(KEY)).is).toBe('409 OUTCOME_UNKNOWN')
  const id = (await once.admin.unfinished())[0]?.id ?? ''
  await once.admin.resolve({ id, wholeOperation: true }, notApplied(), { actor: 'ann', reason: 'a test' })
  expect((await post(KEY)).is).toBe('409 NOT_APPLIED')
})

test('an unreachable database is described', async () => {
  const pool = new pg.Pool({ host: '127.0.0.1', port: await freePort() })
  onTestFinished(() => pool.end())
  const once = createOnce({ store: postgres(pool), quiet: true }) as LiveOnce<unknown>
  expect((await (await route({}, undefined, once))(KEY)).is).toBe('503 STORE_UNAVAILABLE')
})

test('the key is described by the options of its route', () => {
  const options = { keyFrom: { header: 'x-request-id' }, required: false, retentionMs: 7_200_000 }
  const { parameters, responses } = documentOf(options)
  expect(parameters).toMatchObject([
    { name: 'X-Request-Id', in: 'header', required: false, description: expect.stringContaining('for 2 hours') },
  ])
  expect(responses[400]?.description).not.toContain('MISSING')
  expect(documentOf({ form: true }).parameters).toBeUndefined()
  expect(Object.keys(documentOf({ observe: true }).responses)).toEqual(['200'])
})

test("the application's own parameter and responses stay beside those of the guard", () => {
  const key = { name: 'idempotency-key', in: 'header', description: 'Ours' }
  const soldOut = { description: 'Sold out', content: { 'application/problem+json': { schema: { type: 'object' } } } }
  const { parameters, responses } = documentOf(
    {},
    { parameters: [key], responses: { 409: soldOut, '4XX': { $ref: '#/components/responses/Failed' } } },
  )
  expect(parameters).toEqual([key])
  expect(responses[409]).toMatchObject({
    description: expect.stringMatching(/^Sold out.*OPERATION_IN_PROGRESS/s),
    content: { 'application/problem+json': { schema: { anyOf: [{ type: 'object' }, { $ref: expect.any(String) }] } } },
  })
  expect(Object.keys(responses[422]?.content ?? {})).toEqual(['application/json', 'application/problem+json'])
})
