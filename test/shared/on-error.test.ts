import { randomUUID } from 'node:crypto'
import { describe, expect, onTestFinished, test } from 'vitest'
import { createOnce } from '../../src/index.ts'
import { detailsOf } from '../../src/shared/error-details.ts'
import { memory } from '../../tools/memory/store/index.ts'
import { memoryBroker } from '../../tools/testing/index.ts'
import { Failing, MARKER, taxBug } from '../admin/inspection/failure-locations.cases.ts'
import { consoleLines } from '../support/console-lines.ts'
import { eventually } from '../support/eventually.ts'
import { send } from '../support/http/client.ts'
import { ADAPTERS } from '../support/http/everywhere.ts'

const lines = consoleLines({ withCodes: true })
const operation = () => ({ scope: 'shop', key: randomUUID(), payload: null })

async function consume({ once }: Failing, options: object): Promise<void> {
  const broker = memoryBroker()
  broker.queue('billing', { topics: ['paid'] })
  await once.transaction(operation(), async ({ outbox }) => void (await outbox.add({ topic: 'paid', payload: 1 })))
  await once.relay({ broker }).start()
  const source = broker.source('billing')
  await once
    .consumer({ name: 'billing', source, attemptsMax: 1, handle: ({ message }) => void message.body, ...options })
    .start()
  await eventually('it is quarantined', async () => (await once.admin.quarantined()).inbox.length > 0)
}

const PARTS: readonly [part: string, code: string, fail: (shop: Failing, bug: () => never) => Promise<unknown>][] = [
  ['a job', 'job-failed', (shop, bug) => shop.jobs([bug])],
  [
    'a call',
    'provider-failed',
    (shop, call) => shop.jobs([(op) => op.effect('mail', { delivery: 'at-most-once', request: 1, call })]),
  ],
  ['a listener', 'listener-failed', (shop, bug) => shop.message(bug)],
  ['a consumer', 'consumer-failed', (shop, handle) => consume(shop, { handle, onEvent() {} })],
  ['decode', 'consumer-failed', (shop, decode) => consume(shop, { decode })],
  ['identify', 'consumer-failed', (shop, identify) => consume(shop, { identify })],
  ['a transaction', 'transaction-failed', ({ once }, bug) => once.transaction(operation(), bug).catch(() => {})],
  ['a chunk', 'transaction-failed', ({ once }, bug) => once.chunk({ scope: 'shop', name: 'all' }, bug).catch(() => {})],
  ['a run', 'run-failed', ({ once }, bug) => once.run(operation(), bug).catch(() => {})],
  [
    'a subscriber',
    'callback-failed',
    ({ once }, bug) => {
      once.subscribe(({ event }) => event === 'transaction.succeeded' && bug())
      return once.transaction(operation(), () => 1)
    },
  ],
]

describe.each<unknown>([new Error('a bug'), 'a text'])('onError, for %s', (error) => {
  test.each(PARTS)('gets the value that %s throws, once', async (_, code, fail) => {
    const shop = new Failing(memory())
    await fail(shop, () => {
      throw error
    })
    expect(shop.heard.map(([heard, about]) => [heard === error, about.code])).toEqual([[true, code]])
  })
})

test.each(ADAPTERS)('onError gets the error of a route once for each request, on $name', async (adapter) => {
  const { once, heard } = new Failing(memory())
  const error = new Error('a bug')
  const handler = () => Promise.reject(error)
  const served = await adapter.serve(once, [
    { path: '/order', handler },
    { path: '/pay', handler, options: { mode: 'run' } },
  ])
  onTestFinished(() => served.close())
  for (const path of ['/order', '/order', '/pay']) {
    expect((await send(served.port, { path, key: randomUUID(), body: '{}' })).status).toBe(500)
  }
  expect(heard.map(([one, { code }]) => one === error && code)).toEqual(Array(3).fill('route-error'))
})

test.each([false, true])('onError gets each attempt, and the key only with identify (%s)', async (identify) => {
  const shop = new Failing(memory(), { identify })
  const error = new Error('a bug')
  const [operationId] = await shop.jobs([() => Promise.reject(error)], { failuresMax: 2 })
  const about = { code: 'job-failed', operationId, kind: shop.name, ...(identify && { key: expect.any(String) }) }
  expect(shop.heard).toEqual(Array(2).fill([error, about]))
})

test.each([
  [400, ['effect-refused']],
  [402, []],
])('onError gets a refusal, but no declined card: %i', async (status, codes) => {
  const shop = new Failing(memory())
  const call = () => Response.json({}, { status })
  await shop.jobs([
    (op) => op.effect('charge', { delivery: 'at-most-once', request: 1, facts: { direction: 'in' }, call }),
  ])
  expect(shop.heard.map(([, { code }]) => code)).toEqual(codes)
})

test.each([
  ['throws', taxBug, 1],
  ['hangs', () => new Promise(() => {}), 0],
  ['fails in a transaction', ({ once }: Failing) => once.transaction(operation(), taxBug), 1],
])('an onError that %s stops no work and silences no warning', async (_, act, reports) => {
  let calls = 0
  const shop: Failing = new Failing(memory(), { quiet: false, onError: () => ++calls < 10 && act(shop) })
  await shop.jobs([taxBug])
  await shop.message(taxBug)
  await shop.once.close()
  const count = (code: string) => lines.filter((line) => line.endsWith(`[${code}]`)).length
  expect([calls, count('callback-failed'), count('listener-quarantined')]).toEqual([2, reports, 1])
})

test('T7: a warning without the message names the option', async () => {
  await new Failing(memory(), { quiet: false }).message(taxBug)
  expect(lines.join()).toContain('set errorDetails: true')
  expect(lines.join()).not.toContain(MARKER)
})

test('with errorDetails, standard error has message, cause and stack, which forge no line', async () => {
  await new Failing(memory(), { quiet: false, errorDetails: true }).message(taxBug)
  const [first, ...more] = lines.join('\n').split('\n')
  expect(first).toContain(MARKER)
  expect(more.join()).toMatch(/taxBug.*Caused by: RangeError/)
  expect(more.filter((line) => !/^ {4}\P{Cc}*$/u.test(line))).toEqual([])
})

test('with errorDetails, a logger gets message and causes, and no other member', async () => {
  const logged: Error[] = []
  const log = ({ err }: { err?: Error }) => err && logged.push(err)
  const error = Object.assign(new Error(MARKER, { cause: 'the root' }), { config: 'secret' })
  const logger = { info: log, warn: log, error: log }
  await new Failing(memory(), { logger, errorDetails: true }).jobs([() => Promise.reject(error)])
  expect(logged).toMatchObject([{ message: MARKER, stack: expect.stringContaining('Caused by: the root') }])
  expect(logged[0]).not.toHaveProperty('config')
})

test('details survive an error that cannot be read, and include the errors of an AggregateError', () => {
  expect(detailsOf(new Proxy({}, { get: taxBug }))).toBe('an error that cannot be read')
  expect(detailsOf(new AggregateError(['one', 'two']))).toMatch(/Caused by: one\nCaused by: two$/)
})

test('onError gets the failure of a broker, also if the relay has its own onEvent', async () => {
  const heard: unknown[] = []
  const once = createOnce({ store: memory(), onError: (error, { code }) => heard.push([code, String(error)]) })
  onTestFinished(() => once.close())
  await once.transaction(operation(), async ({ outbox }) => void (await outbox.add({ topic: 'paid', payload: 1 })))
  await once.relay({ broker: memoryBroker(), onEvent() {} }).start()
  await eventually('onError is called', () => heard.length > 0)
  expect(heard).toEqual([['no-queue', expect.stringContaining('No queue takes the topic "paid"')]])
})
