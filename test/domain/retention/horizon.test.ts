/** The horizon of each entry point, and the command that shows it. */
import { describe, expect, test } from 'vitest'
import { quorumQueue, rabbitmqQueue } from '../../../src/adapters/brokers/rabbitmq/index.ts'
import { idempotency } from '../../../src/adapters/frameworks/express/index.ts'
import { processor } from '../../../src/adapters/runners/bullmq/index.ts'
import { NO_SOURCE } from '../../../src/domain/listener/null-broker.ts'
import { createOnce, type HorizonOptions, type LiveOnce, type Warning } from '../../../src/index.ts'
import { run } from '../../../tools/cli/run.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { type MemoryTx, memory } from '../../../tools/memory/store/index.ts'
import { DAY_MS } from './old-keys.ts'

const HOUR_MS = 3_600_000
const RETRIES_MS = 10 * 600_000 + 30_000
const scope = () => 'acme'
const handle = () => {}
const operation = { scope: 'orders', key: 'tap-1', payload: null }
const connect = () => Promise.reject(new Error('not connected by this test'))

function scene(horizon?: HorizonOptions) {
  const warnings: Warning[] = []
  const store = memory()
  const once = createOnce({ store, horizon, onEvent: (warning) => warnings.push(warning) })
  return { once, store, short: () => warnings.filter(({ code }) => code === 'retention-short') }
}

type Times = { retentionMs?: number; horizonMs?: number }
const ENTRY_POINTS: Record<string, (once: LiveOnce<MemoryTx>, times: Times) => unknown> = {
  route: (once, times) => idempotency(once, { scope, operation: 'POST /orders', ...times }),
  'route in steps': (once, times) => idempotency(once, { scope, mode: 'run', ...times }),
  transaction: (once, times) => once.transaction(operation, () => null, times),
  run: (once, times) => once.run(operation, () => null, times),
  job: (once, times) => once.define('mail', { handler: handle, ...times }),
  runner: (once, times) =>
    processor(once, { scope: 'mail', key: () => 'a', ...times }, handle)({ data: 1, moveToDelayed: async () => {} }),
  consumer: (once, times) => once.consumer({ name: 'billing', source: NO_SOURCE, handle, ...times }),
  listener: async (once, times) => await (await once.listen({ mail: { topics: ['a'], handle, ...times } })).stop(),
}
const SENDERS = { clientOfflineMs: 20 * DAY_MS, resubmitMs: 20 * DAY_MS }

const NUMBERS = /retentionMs is 864000000 ms \(10 days\), but a repeat can come after 17\d{8} ms \(20(\.1)? days\)/
const TOO_SHORT = { code: 'HORIZON_TOO_SHORT', message: expect.stringMatching(NUMBERS) }

describe.each(Object.entries(ENTRY_POINTS))('R39: a %s', (name, define) => {
  test('without a retention gets one that covers its horizon', async () => {
    for (const [horizon, times] of [
      [{ clientOfflineMs: 45 * DAY_MS, resubmitMs: 45 * DAY_MS }, {}],
      [undefined, { horizonMs: 45 * DAY_MS }],
    ] as const) {
      const { once, short } = scene(horizon)
      await define(once, times)
      const days = (await once.admin.horizons()).map(({ retentionMs }) => Math.floor(retentionMs / DAY_MS))
      expect([days, short()]).toEqual([[45], []])
    }
  })

  test('with a retention below the horizon of createOnce is refused if it is a definition, and else reported once', async () => {
    const { once, short } = scene(SENDERS)
    await define(once, { retentionMs: 21 * DAY_MS })
    await define(once, { retentionMs: 10 * DAY_MS, horizonMs: DAY_MS })
    expect(short()).toEqual([])
    const isCall = name === 'transaction' || name === 'run'
    for (let times = 0; times < 2; times++) {
      const defining = (async () => await define(once, { retentionMs: 10 * DAY_MS }))()
      await (isCall ? defining : expect(defining).rejects.toMatchObject(TOO_SHORT))
    }
    expect(short()).toMatchObject(isCall ? [{ message: TOO_SHORT.message }] : [])
  })

  test('with a retention below its own horizon is refused', async () => {
    const times = { retentionMs: 10 * DAY_MS, horizonMs: 20 * DAY_MS }
    await expect(async () => await define(scene().once, times)).rejects.toMatchObject({ code: 'HORIZON_TOO_SHORT' })
  })
})

test('R39: a repeat at the end of a horizon of 45 days finds its record', async () => {
  const { once, store } = scene({ resubmitMs: 45 * DAY_MS })
  let runs = 0
  const job = { data: 1, moveToDelayed: async () => {} }
  const runner = processor(once, { scope: 'mail', key: () => 'a', mode: 'run' }, () => void ++runs)
  const inbox = once.inbox({ name: 'billing', handle })
  const repeat = async () => {
    await runner(job)
    const { replayed } = await once.transaction(operation, () => null)
    return [replayed, (await inbox.receive({ id: 'm-1', body: '1' })).outcome]
  }
  await repeat()
  store.database.advance(44 * DAY_MS)
  await once.admin.purge()
  expect([await repeat(), runs]).toEqual([[true, 'duplicate'], 1])
})

test('R39: without a known horizon a short retention is no mistake, and neither are the records of chunks', async () => {
  const { once, short } = scene()
  await once.transaction(operation, () => null, { retentionMs: 1_000 })
  idempotency(once, { scope, retentionMs: 1_000 })
  expect(short()).toEqual([])
  const late = scene(SENDERS)
  expect(await late.once.chunk({ scope: 'shop', name: 'import' }, () => 1)).toMatchObject({ advanced: true })
  expect(late.short()).toEqual([])
})

test('R39: the horizon of a consumer is its longest resend, plus the deliveries of its queue and its own retries', async () => {
  const { once, short } = scene({ resubmitMs: 9 * DAY_MS })
  const topology = [quorumQueue('b', { deliveryLimit: 200, arguments: { 'x-consumer-timeout': HOUR_MS } })]
  once.consumer({ name: 'a', source: rabbitmqQueue(connect, 'a'), handle })
  once.consumer({ name: 'b', source: rabbitmqQueue(connect, 'b', { topology }), retentionMs: 14 * DAY_MS, handle })
  const policy = { deliveryLimit: 5, consumerTimeoutMs: HOUR_MS }
  once.consumer({ name: 'c', source: rabbitmqQueue(connect, 'c', policy), horizonMs: DAY_MS, handle })
  expect(
    (await once.admin.horizons()).map(({ entryPoint, horizonMs }) => [entryPoint, horizonMs - RETRIES_MS]),
  ).toEqual([
    ['Consumer "a"', 9 * DAY_MS + 10 * HOUR_MS],
    ['Consumer "b"', 9 * DAY_MS + 200 * HOUR_MS],
    ['Consumer "c"', DAY_MS + 5 * HOUR_MS],
  ])
  expect(short()).toMatchObject([{ message: expect.stringMatching(/^Consumer "b".*200 deliveries/) }])
})

test('R39: a message in the quarantine of the outbox lengthens the horizon of consumers, not of routes', async () => {
  const { once, store } = scene()
  const broker = memoryBroker({ messageBytesMax: 1 })
  broker.queue('a', { topics: ['#'] })
  once.consumer({ name: 'billing', source: broker.source('a'), handle })
  idempotency(once, { scope })
  await once.transaction(operation, ({ outbox }) => outbox.add({ topic: 'a', payload: { too: 'large' } }))
  const relay = once.relay({ broker, pollMs: 20 })
  await relay.start()
  await relay.drain()
  await relay.stop()
  store.database.advance(20 * DAY_MS)
  const [consumer, route] = await once.admin.horizons()
  expect(Math.floor(Number(consumer?.horizonMs) / DAY_MS)).toBe(20)
  expect(route).toMatchObject({ entryPoint: expect.stringMatching(/^Route at /), horizonMs: 0, sources: [] })
})

test('R39: wrong options about late repeats are named', () => {
  expect(() => scene({ resubmitMs: -1 })).toThrow('horizon.resubmitMs')
  expect(() => scene({ offlineMs: 1 } as never)).toThrow('offlineMs')
  const { once } = scene()
  expect(() => idempotency(once, { scope, mode: 'run', run: { whenExpired: 'keep' } as never })).toThrow('whenExpired')
  expect(() => processor(once, { scope: 'a', key: scope, whenExpired: 'drop' as never }, handle)).toThrow('whenExpired')
})

async function cli(...words: string[]) {
  const lines: string[] = []
  const print = (line: string) => void lines.push(line)
  const io = { out: print, err: print, env: {}, cwd: process.cwd(), signal: new AbortController().signal }
  return { code: await run(['horizon', ...words], '0', io), text: lines.join('\n') }
}

test('R39: the command shows each horizon with its sources, and fails if a retention is too short', async () => {
  const config = ['--config', 'test/domain/retention/horizon.config.mjs']
  const { code, text } = await cli(...config)
  expect(code).toBe(1)
  expect(text).toMatch(/^ok +Job "mail" +30 d +10 d +clientOfflineMs: 10 d$/m)
  expect(text).toMatch(/^too short +Consumer "export" +8 d +9 d /m)
  expect(JSON.parse((await cli(...config, '--json')).text)).toMatchObject([{}, { retentionMs: 8 * DAY_MS }])
  expect(await cli()).toEqual({ code: 2, text: expect.stringContaining('--config') })
})
