/** Durations and instants in the options and waits that take them. */
import { expect, test } from 'vitest'
import { KAFKA_TOPIC_OPTIONS } from '../../src/adapters/brokers/kafka/options.ts'
import { QUEUE_OPTIONS } from '../../src/adapters/brokers/rabbitmq/options.ts'
import { SQS_QUEUE_OPTIONS } from '../../src/adapters/brokers/sqs/options.ts'
import { idempotency } from '../../src/adapters/frameworks/fetch/index.ts'
import { stripe } from '../../src/adapters/webhooks/index.ts'
import { createOnce, type LiveOp } from '../../src/index.ts'
import { DAY_MS } from '../../src/shared/time-units.ts'
import { type DateLike, epochMsOf, millisecondsOf } from '../../src/shared/time-values.ts'
import { memoryBroker } from '../../tools/memory/broker/index.ts'
import { memory } from '../../tools/memory/store/index.ts'

const HOUR_MS = 3_600_000
const JOB = { scope: 'acme', key: 'trial-7f3a', payload: null } as const

test('a duration is the sum of its units, also as a Temporal.Duration', () => {
  const given = [{ days: 30 }, { weeks: 1, hours: 1.5 }, Temporal.Duration.from('P1DT0.0016S'), 7, undefined]
  expect(given.map((one) => millisecondsOf('delayMs', one))).toEqual([
    30 * DAY_MS,
    7 * DAY_MS + 1.5 * HOUR_MS,
    DAY_MS + 2,
    7,
    undefined,
  ])
})

test('months are refused by name, but zero months are no fault', () => {
  expect(() => millisecondsOf('delayMs', { months: 1, days: 1 })).toThrow('but no months, whose length varies')
  expect(millisecondsOf('delayMs', { years: 0, months: 0, days: 1 })).toBe(DAY_MS)
})

test.for<object>([
  {},
  { day: 1 },
  { days: 1, hour: 2 },
  { months: 1 },
  Temporal.Duration.from('P1Y2D'),
  { days: '1' },
  new Date(0),
  [1],
])('an object that is no duration of a fixed length is refused (%#)', (given) => {
  expect(() => millisecondsOf('delayMs', given)).toThrow('delayMs: a duration has numbers of weeks, days')
})

test('an instant is a Date or has epochMilliseconds, and a day without a zone is not an instant', () => {
  const instant = Temporal.Instant.fromEpochMilliseconds(5)
  const given = [
    new Date(5),
    instant,
    instant.toZonedDateTimeISO('Asia/Tokyo'),
    Temporal.PlainDate.from('2027-01-01'),
    5,
  ]
  expect(given.map(epochMsOf)).toEqual([5, 5, 5, Number.NaN, Number.NaN])
})

test.for<[string, (op: LiveOp<unknown>, inTwoDays: Temporal.Instant) => Promise<unknown>]>([
  ['sleep', (op) => op.sleep('rest', { days: 2 })],
  ['sleepUntil', (op, inTwoDays) => op.sleepUntil('rest', inTwoDays)],
  ['waitFor', (op) => op.waitFor('paid', { timeoutMs: { hours: 48 } })],
  ['waitFor until', (op, until) => op.waitFor('paid', { until })],
  ['waitUntil', (op) => op.waitUntil('paid', () => false, { timeoutMs: { days: 2 }, everyMs: { days: 1 } })],
])('a job with a delay of one day and a %s of two ends after three', async ([, wait]) => {
  const store = memory()
  await using once = createOnce({ store, quiet: true })
  const end = Temporal.Instant.fromEpochMilliseconds(store.database.now() + 3 * DAY_MS)
  const kind = once.define('trial', { handler: (op, _payload: null) => wait(op, end).then(() => 'ended') })
  await kind.start(JOB, { delayMs: { days: 1 } })
  const worker = await once.work()
  const states: unknown[] = []
  for (const hours of [24, 47, 2]) {
    store.database.advance(hours * HOUR_MS)
    await worker.drain()
    states.push((await once.admin.show(JOB))?.state)
  }
  expect(states).toEqual(['processing', 'processing', 'succeeded'])
})

test('a key is free again after a retention that is given as a duration', async () => {
  const store = memory()
  const once = createOnce({ store, quiet: true })
  const retention = { retentionMs: { days: 2 } }
  const options = {
    scope: () => 'acme',
    operation: 'order',
    writes: 'none',
    responseRetentionMs: { hours: 36 },
  } as const
  const route = idempotency(once, { ...options, ...retention }, () => new Response('made'))
  const request = { method: 'POST', headers: { 'idempotency-key': 'order-7f3a' } }
  const replays = async () => [
    (await once.transaction(JOB, () => 1, retention)).replayed,
    (await once.run({ ...JOB, key: 'run-81c3' }, () => 1, retention)).replayed,
    (await route(new Request('http://127.0.0.1/', request))).headers.has('idempotent-replayed'),
  ]
  await replays()
  store.database.advance(35 * HOUR_MS)
  expect(await replays()).toEqual([true, true, true])
  store.database.advance(14 * HOUR_MS)
  expect(await replays()).toEqual([false, false, false])
})

test('each horizon and each retention of a broker takes a duration', async () => {
  const horizon = { clientOfflineMs: { days: 40 }, resubmitMs: { days: 41 } }
  await using once = createOnce({ store: memory(), quiet: true, horizon })
  const handler = (_op: unknown, _payload: null) => null
  const broker = memoryBroker()
  broker.queue('orders', { topics: ['#'] })
  once.define('shared', { handler })
  once.define('own', { handler, horizonMs: { days: 50 } })
  once.consumer({ name: 'billing', source: broker.source('orders'), handle() {}, horizonMs: { days: 60 } })
  idempotency(once, { scope: () => 'acme', operation: 'order', horizonMs: { days: 70 } }, () => new Response())
  const days = (await once.admin.horizons()).map(({ retentionMs, horizonMs }) =>
    [retentionMs, horizonMs].map((ms) => Math.floor(ms / DAY_MS)),
  )
  expect(days).toEqual([41, 50, 60, 70].map((each) => [each, each]))
  expect([
    KAFKA_TOPIC_OPTIONS.read('kafkaTopic', { group: 'billing', topicRetentionMs: { days: 3 } }).topicRetentionMs,
    SQS_QUEUE_OPTIONS.read('sqsQueue', { queueRetentionMs: { days: 3 } }).queueRetentionMs,
    QUEUE_OPTIONS.read('rabbitmqQueue', { consumerTimeoutMs: { days: 3 } }).consumerTimeoutMs,
    stripe({ secrets: 'whsec_test', repeatsForMs: { days: 3 } }).repeatsForMs,
  ]).toEqual(Array(4).fill(3 * DAY_MS))
})

test('a webhook is signed at an instant as at its Date', () => {
  const sign = (at: DateLike) => stripe({ secrets: 'whsec_test' }).sign({ id: 'evt_1' }, { at })
  expect(sign(Temporal.Instant.fromEpochMilliseconds(DAY_MS))).toEqual(sign(new Date(DAY_MS)))
})

test('a backoff and a pause take durations', async () => {
  const store = memory()
  await using once = createOnce({ store, quiet: true })
  const backoff = { minMs: { days: 1 }, maxMs: { hours: 24 } }
  const kind = once.define('trial', { backoff, handler: (_op, _payload: null) => Promise.reject(new Error('no')) })
  await kind.start(JOB)
  await once.work({ forMs: 1_000 })
  expect((await once.admin.show(JOB))?.unfinished?.dueInMs).toBeGreaterThan(23 * HOUR_MS)
  await once.admin.pause({ kind: 'trial' }, { actor: 'ann', reason: 'a test', forMs: { days: 2 } })
  store.database.advance(47 * HOUR_MS)
  expect((await once.admin.overview()).pauses).toHaveLength(1)
  store.database.advance(2 * HOUR_MS)
  expect((await once.admin.overview()).pauses).toBeUndefined()
})
