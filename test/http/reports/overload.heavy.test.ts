/** Requests that arrive while all connections are taken. */
import { randomUUID } from 'node:crypto'
import { once as event } from 'node:events'
import pg from 'pg'
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { send, sendRaw } from '../../support/http/client.ts'
import { ADAPTERS } from '../../support/http/everywhere.ts'
import { Latch } from '../../support/http/latch.ts'

const POLL = { timeout: 30_000, interval: 5 }
const database = await migratedDatabase()
afterAll(() => database.drop())

function open(acquireTimeoutMs = 60_000) {
  const pool = new pg.Pool({ connectionString: database.url, max: 2 })
  const warnings: { code: string; message: string }[] = []
  const store = postgres(pool, { acquireTimeoutMs })
  const once = createOnce({ store, onEvent: (warning) => void warnings.push(warning) })
  onTestFinished(() => once.close().then(() => pool.end()))
  return { pool, store, once, warnings }
}

describe.for(ADAPTERS)('$name', (adapter) => {
  test.for([
    ['with a key', {}],
    ['without a key', { required: false }],
    ["with mode: 'run'", { mode: 'run' }],
  ] as const)('a request %s is dropped if its caller has left, and its retry runs', async ([, options]) => {
    const { pool, store, once } = open()
    const errors: unknown[] = []
    let runs = 0
    const handler = async () => ({ status: 201, body: String(++runs) })
    const onError = (error: unknown) => void errors.push(error)
    const arrivals = vi.spyOn(store, 'fullAt')
    const served = await adapter.serve(once, [{ path: '/orders', options: { ...options, onError }, handler }])
    onTestFinished(() => served.close())
    const taken = [await pool.connect(), await pool.connect()]
    const order = { path: '/orders', ...('required' in options ? {} : { key: randomUUID() }) }
    const socket = sendRaw(served.port, order)
    await expect.poll(() => arrivals, POLL).toHaveBeenCalled()
    await event(socket.resume().end(), 'close')
    for (const client of taken) client.release()

    await expect.poll(() => errors.length + runs, POLL).toBe(1)
    expect(errors).toMatchObject([{ code: 'TOO_BUSY' }])
    expect(await (await store.inspector?.())?.standstills('operations', { limit: 1, stillMs: 0 })).toEqual([])
    expect(await send(served.port, order)).toMatchObject({ status: 201, text: '1' })
  })
})

function routeOn({ once }: ReturnType<typeof open>, work: () => Promise<void> = async () => {}) {
  const options = { scope: () => 'shop', operation: 'POST /orders', writes: 'none' } as const
  const handle = idempotency(once, options, () => work().then(() => new Response('made')))
  return (signal: AbortSignal | null = null) => {
    const headers = { 'idempotency-key': randomUUID() }
    return handle(new Request('http://127.0.0.1/orders', { method: 'POST', headers, signal }))
  }
}

test('without an overload, a caller that does not wait for its response is served', async () => {
  expect((await routeOn(open())(AbortSignal.abort())).status).toBe(200)
})

test('an overloaded route answers 503 with Retry-After, and one warning names its capacity', async () => {
  const shop = open()
  const latch = new Latch()
  const post = routeOn(shop, () => latch.wait())
  const first = post()
  await latch.reached
  const waiting = [post(), post(), post(AbortSignal.abort()), post(AbortSignal.abort())]
  latch.open()
  const responses = await Promise.all([first, ...waiting])
  expect(responses.map(({ status }) => status)).toEqual([200, 200, 200, 503, 503])
  expect(responses.at(-1)?.headers.get('retry-after')).toMatch(/^\d+$/)
  expect(shop.warnings.filter(({ code }) => code === 'route-busy')).toMatchObject([
    {
      message: expect.stringMatching(/^POST \/orders .*is overloaded: .* about [\d.]+ requests a second.*Raise `max`/),
    },
  ])
})

test("while steps time out, a request with mode: 'run' gets 503 before its handler, and its retry runs", async () => {
  const { once, pool } = open(200)
  // Connecting may take longer than that limit.
  await Promise.all([pool.query('select'), pool.query('select')])
  const operation = () => ({ scope: randomUUID(), key: randomUUID(), payload: null })
  const latch = new Latch()
  const holding = once.transaction(operation(), () => latch.wait())
  await latch.reached
  let isOver = false
  const steps = Array.from({ length: 10 }, async () => {
    const step = () => once.run(operation(), (op) => op.transaction('book', async () => {}))
    for (let isLast = false; !isLast; isLast = isOver) await step().catch(() => {})
  })
  const ran = new Set<string | null>()
  const options = { scope: () => 'shop', operation: 'POST /orders', mode: 'run' } as const
  const handle = idempotency(once, options, async (request) => {
    ran.add(request.headers.get('idempotency-key'))
    return new Response('made')
  })
  let key = ''
  const post = () =>
    handle(new Request('http://127.0.0.1/orders', { method: 'POST', headers: { 'idempotency-key': key } }))
  const postAnother = async () => {
    key = randomUUID()
    const { status, headers } = await post()
    return { status, isRetried: headers.has('retry-after'), hasRun: ran.has(key) }
  }
  try {
    await expect
      .poll(postAnother, { ...POLL, timeout: 20_000 })
      .toEqual({ status: 503, isRetried: true, hasRun: false })
  } finally {
    isOver = true
    latch.open()
    await Promise.all([holding, ...steps])
  }
  expect((await post()).status).toBe(200)
})
