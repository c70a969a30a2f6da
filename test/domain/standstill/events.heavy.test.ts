/** Relay, consumers and listeners report their failures. The tests wait for real limits, so they run at the same time. */
import { once as event } from 'node:events'
import pg from 'pg'
import { describe, type TestContext, test } from 'vitest'
import { rabbitmq, rabbitmqQueue } from '../../../src/adapters/brokers/rabbitmq/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { LiveConsumerOptions } from '../../../src/index.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { createDatabase } from '../../support/database.ts'
import { eventually } from '../../support/eventually.ts'
import { application } from '../../support/scenes/warnings.ts'
import { withWatches } from '../../support/watches.ts'

const handlers = { 'order.paid': () => {} }

function shop(context: TestContext, options: Partial<LiveConsumerOptions<unknown>> = {}, store?: unknown) {
  const app = application(context, store)
  const broker = memoryBroker()
  broker.queue('orders', { topics: ['order.placed', 'order.packed', 'order.paid'] })
  const settings = { name: 'billing', source: broker.source('orders'), orderBy: true, handlers, ...options } as const
  const relay = app.run(app.once.relay({ broker }))
  const consumer = app.run(app.once.consumer({ ...settings, stopTimeoutMs: 0 }))
  return { ...app, broker, settings, relay, consumer }
}

describe.concurrent('warnings about messages', () => {
  withWatches()

  test('a refusal has the words of the broker', async (context) => {
    const { add, warned, broker } = shop(context)
    broker.nackNext(1, 'the queue is full')
    await add('order.paid')
    await warned('publish-refused', /"order.paid": the queue is full/)
  })

  test('a type without a handler is reported, and again by the next process', async (context) => {
    const store = memory()
    const { add, warned, consumer, settings } = shop(context, {}, store)
    await add('order.packed')
    await warned('no-handler', /"billing".*"order.packed".*otherTypes/)
    await consumer.stop()
    const next = application(context, store)
    next.run(next.once.consumer(settings))
    await next.warned('no-handler', /"order.packed"/)
  })

  test("otherTypes: 'quarantine' is reported", async (context) => {
    const { add, warned } = shop(context, { otherTypes: 'quarantine' })
    await add('order.packed')
    await warned('consumer-quarantined', /no handler.*redrive/)
  })

  test('a failing handler is reported with its place, and so is the key that it stops', async (context) => {
    const fails = () => Promise.reject(new Error('secret'))
    const { add, warned } = shop(context, { handlers: { ...handlers, 'order.placed': fails } })
    await add('order.placed', 'order.paid')
    await warned('consumer-failed', /"order.placed" \(attempt 1 of 10\).*events.heavy.test.ts:\d+/)
    await warned('key-stopped', /"order.placed", failed/)
  })

  test('a handler that hangs is reported long before its time limit', async (context) => {
    const { add, warned } = shop(context, { handlers: { 'order.paid': ({ signal }) => event(signal, 'abort') } })
    await add('order.paid')
    await warned('consumer-slow', /"order.paid".*handlerTimeoutMs/)
  })

  test('an onEvent that throws is reported', async (context) => {
    const { warned } = shop(context, { onEvent: () => JSON.parse('secret') })
    await warned('callback-failed', /onEvent of Consumer "billing" threw SyntaxError/)
  })

  test('the parked job of a listener is reported with its command', async (context) => {
    const { once, add, warned } = application(context)
    const job = once.define('mail', { failuresMax: 1, handler: () => Promise.reject(new Error('secret')) })
    const listeners = await once.listen({ mail: { topics: ['order.paid'], job } })
    context.onTestFinished(() => listeners.stop())
    await add('order.paid')
    await warned('listener-job-stopped', /Listener "mail".*parked.*redrive/)
    context.expect(JSON.stringify(await listeners.health())).toContain('running')
  })

  test('a connection that comes back at once is not reported', async (context) => {
    const { once, run, warned, warnings } = application(context)
    const broker = memoryBroker()
    broker.queue('orders', { topics: [] })
    const source = broker.source('orders')
    const consumer = run(once.consumer({ name: 'brief', source, handlers }))
    await eventually('it runs', () => consumer.health().state === 'running')
    broker.outage()
    broker.recover()
    // This later failure is reported after the same delay.
    run(once.relay({ broker: rabbitmq(() => Promise.reject(new Error('down')), { exchange: '' }) }))
    await warned('relay-broker', /down/)
    context.expect(warnings.filter(({ message }) => /"brief".*(queue|broker)/.test(message))).toEqual([])
  })

  test('a missing database is named in warnings, and in events and health as JSON', async (context) => {
    const database = await createDatabase()
    const url = Object.assign(new URL(database.url), { pathname: '/mistyped' })
    const pool = new pg.Pool({ connectionString: url.href })
    context.onTestFinished(() => pool.end().then(() => database.drop()))
    const events: unknown[] = []
    const { warned, relay, consumer } = shop(context, { onEvent: (one) => events.push(one) }, postgres(pool))
    await warned('relay-database', /"mistyped" does not exist/)
    await warned('consumer-database', /"mistyped" does not exist/)
    await eventually('health names it', async () => JSON.stringify(await relay.health()).includes('mistyped'))
    for (const value of [events, consumer.health()]) context.expect(JSON.stringify(value)).toContain('mistyped')
  })

  test.for([
    ['never answers', () => new Promise<never>(() => {}), /has not answered.*host and port/],
    ['quotes its URL', () => Promise.reject(new Error('no amqp://ann:secret@127.0.0.1:1')), /amqp:\/\/127.0.0.1:1/],
  ] as const)('a connect that %s is reported while start waits', async ([, connect, words], context) => {
    const { once, run, warned } = application(context)
    const patient = { openTimeoutMs: 600_000 }
    run(once.relay({ broker: rabbitmq(connect, { exchange: 'shop', ...patient }) }))
    run(once.consumer({ name: 'billing', source: rabbitmqQueue(connect, 'orders', patient), handlers }))
    await Promise.all([warned('relay-broker', words), warned('consumer-broker', words)])
  })
})

test('a topic without a queue is reported once for many messages, and a clean stop is not', async (context) => {
  const { add, warned, warnings, relay, consumer } = shop(context)
  await add('order.paid', 'invoice', 'invoice', 'invoice')
  await warned('no-queue', /"invoice".*bind a queue/)
  await Promise.all([relay.stop(), consumer.stop()])
  context.expect(warnings).toHaveLength(1)
})
