/** `next build` loads the modules of routes without secrets and without a database. */
import { existsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { webhook } from '../../src/adapters/frameworks/fetch/index.ts'
import { pglite } from '../../src/adapters/stores/pglite/index.ts'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { adyen, stripe, twilio } from '../../src/adapters/webhooks/index.ts'
import { createOnce } from '../../src/index.ts'
import { memoryBroker } from '../../tools/memory/broker/index.ts'
import { memory } from '../../tools/memory/store/index.ts'
import { stripePost } from '../support/http/signers.ts'

const UNSET = { current: 'a', keys: { a: Buffer.alloc(0) } }

beforeEach(() => void vi.stubEnv('NEXT_PHASE', 'phase-production-build'))
afterEach(() => void vi.unstubAllEnvs().useRealTimers())

test('a route without its secret loads, and accepts no post', async () => {
  const handler = vi.fn()
  const route = webhook(createOnce({ store: memory(), quiet: true }), { from: stripe({ secrets: undefined }) }, handler)
  for (const secret of ['', 'undefined']) {
    const request = new Request('http://127.0.0.1/', { method: 'POST', ...stripePost({ id: 'e' }, { secret }) })
    expect((await route(request)).status).toBe(500)
  }
  expect(handler).not.toHaveBeenCalled()
  expect(() => adyen({ secrets: 'placeholder' })).not.toThrow()
  expect(() => twilio({ secrets: undefined, url: undefined as never })).not.toThrow()
})

test.each(['encryption', 'secrets'])('createOnce loads without the keys of %s, and stores nothing', async (option) => {
  const [store, operation] = [memory(), { scope: 'shop', key: 'order-1', payload: 1 }]
  const once = createOnce({ store, quiet: true, [option]: UNSET })
  await expect(once.transaction(operation, () => 1)).rejects.toThrow()
  expect((await createOnce({ store, quiet: true }).transaction(operation, () => 1)).replayed).toBe(false)
})

test('a real start still fails early', () => {
  vi.stubEnv('NEXT_PHASE', 'phase-production-server')
  expect(() => stripe({ secrets: undefined })).toThrow('secrets is missing')
  for (const option of ['encryption', 'secrets'])
    expect(() => createOnce({ store: memory(), [option]: UNSET })).toThrow('got 0 bytes')
})

test('neither a route nor a started part uses the database, and pglite leaves its folder alone', async () => {
  const folder = join(tmpdir(), `eo-build-${process.pid}`)
  const pool = pglite(folder)
  const [connect, query] = [vi.spyOn(pool, 'connect'), vi.spyOn(pool, 'query')]
  const broker = memoryBroker()
  broker.queue('billing', { topics: ['paid'] })
  const warnings: unknown[] = []
  vi.stubEnv('NODE_ENV', 'production').useFakeTimers({ toFake: ['setTimeout', 'setInterval'] })
  const once = createOnce({ store: postgres(pool), onEvent: (warning) => warnings.push(warning) })
  const kind = once.define('report', { handler: async () => {} })
  webhook(once, { from: stripe({ secrets: 'whsec_placeholder' }) }, () => {})
  await once.worker({ kinds: [kind] }).start()
  await once.schedule('report', { cron: '* * * * *', kind, payload: null }).start()
  await once.relay({ broker }).start()
  await once.consumer({ name: 'billing', source: broker.source('billing'), handle: async () => {} }).start()
  await once.listen({ mail: { topics: ['paid'], handle: async () => {} } })
  await vi.advanceTimersByTimeAsync(180_000)
  await once.close()
  expect([connect.mock.calls, query.mock.calls, warnings]).toEqual([[], [], []])
  expect(pool).toMatchObject({ options: { embedded: expect.stringContaining('in memory') } })
  expect(existsSync(folder)).toBe(false)
})
