import Fastify from 'fastify'
import { expect, test } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/fastify/index.ts'
import { createOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'

const fail = (statusCode?: number) => {
  throw Object.assign(new RangeError('SECRET'), { statusCode })
}
const FORGOTTEN = 'no-response /forgets'

test.for([
  ['nothing', () => Fastify(), ['route-error /throws', 'route-error /rejects', FORGOTTEN]],
  ['a logger', () => Fastify({ logger: { stream: { write() {} } } }), [FORGOTTEN]],
  ['an error handler', () => Fastify().setErrorHandler((error, _request, reply) => reply.send(error)), [FORGOTTEN]],
] as const)('with %s set, the mistakes that Fastify hides are reported', async ([, make, expected]) => {
  const lines: string[] = []
  const onEvent = ({ code = '', message = '' }) => lines.push(`${code} ${/POST (\S+)/.exec(message)?.[1]}`)
  const once = createOnce({ store: memory(), onEvent })
  const options = { scope: () => 'shop', writes: 'none', warnAfterMs: 3_600_000 } as const
  const app = make()
  app.post('/throws', idempotency(once, options), () => fail())
  app.post('/rejects', idempotency(once, options), async () => fail())
  app.post('/forgets', idempotency(once, options), async () => {})
  app.post('/refuses', idempotency(once, options), async () => fail(404))
  app.post('/empty', idempotency(once, options), async (_request, reply) => void reply.send())
  app.post('/204', idempotency(once, options), async (_request, reply) => void reply.code(204))
  for (const url of ['/throws', '/rejects', '/forgets', '/refuses', '/empty', '/204']) {
    await app.inject({ method: 'POST', url, headers: { 'idempotency-key': crypto.randomUUID() } })
  }
  expect(lines).toEqual(expected)
})
