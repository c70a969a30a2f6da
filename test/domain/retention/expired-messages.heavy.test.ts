/** Messages that are older than the retention of their consumer or listener. */
import { randomUUID } from 'node:crypto'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { decode } from '../../../src/adapters/brokers/rabbitmq/message.ts'
import type { Delivery, OutgoingMessage } from '../../../src/contracts/broker/contract.ts'
import { examine } from '../../../src/domain/inbox/message/envelope.ts'
import { checkedSettings } from '../../../src/domain/inbox/settings.ts'
import { NO_SOURCE } from '../../../src/domain/listener/null-broker.ts'
import {
  type ConsumerEvent,
  createOnce,
  type JobMessage,
  type LiveConsumerOptions,
  type Warning,
} from '../../../src/index.ts'
import type { OpenStore } from '../../../tools/conformance/store/harness.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { eventually } from '../../support/eventually.ts'
import { delivered } from '../../support/scenes/delivered.ts'
import { QUICK } from '../../support/scenes/inbox.ts'
import { EVERY_STORE } from './every-store.ts'
import { DAY_MS, keyOfAge } from './old-keys.ts'

const ACT = { actor: 'ann', reason: 'not in the books' }
const daysAgo = (days: number) => Date.now() - days * DAY_MS

describe.each(Object.entries(EVERY_STORE))('%s', (_, harness) => {
  let opened: OpenStore<unknown>
  const running: { stop(): Promise<void> }[] = []
  beforeAll(async () => {
    opened = await harness.open()
  })
  afterEach(() => Promise.all(running.splice(0).map((one) => one.stop())))
  afterAll(() => opened.close())

  async function scene(options: Partial<LiveConsumerOptions<unknown>> = {}) {
    const warnings: Warning[] = []
    const events: ConsumerEvent[] = []
    const once = createOnce({ store: opened.store, onEvent: (warning) => warnings.push(warning) })
    const broker = memoryBroker()
    const queue = broker.queue('orders', { topics: ['#'] })
    const publisher = broker.openPublisher({ publishTimeoutMs: 5_000 })
    const name = randomUUID()
    const consumer = once.consumer({
      name,
      source: broker.source('orders'),
      ...QUICK,
      ...(options.handleBatch === undefined && { handle: ({ tx, message }) => opened.write(tx, message.id) }),
      onEvent: (event) => events.push(event),
      ...options,
    })
    running.push(consumer)
    await consumer.start()
    const send = async (...messages: readonly (readonly [id: string, days: number])[]) => {
      const parts = {
        topic: 'order.paid',
        orderingKey: 'o-7',
        payload: '{}',
        contentType: 'application/json',
        headers: {},
      }
      const all = messages.map(
        ([id, days]): OutgoingMessage => ({
          ...parts,
          id,
          createdAtMs: opened.store.nowMs === undefined ? daysAgo(days) : opened.store.nowMs() - days * DAY_MS,
        }),
      )
      await Promise.all(all.map((message) => new Promise((resolve) => publisher.publish(message, resolve))))
      await eventually('everything is acknowledged', () => queue.length === 0)
    }
    const kept = async () => (await once.admin.quarantined()).inbox.filter((entry) => entry.consumer === name)
    const redrive = async () => await once.admin.redriveMessages({ inbox: (await kept()).map(({ id }) => id) }, ACT)
    const isApplied = (id: string) => eventually('it is applied', async () => (await opened.count(id)) > 0)
    return { once, send, kept, redrive, isApplied, events, warnings, codes: () => warnings.map(({ code }) => code) }
  }

  test('R39: with report, a consumer that reads old history applies all of it, and warns once', async () => {
    const { send, events, warnings, codes } = await scene({ whenExpired: 'report' })
    await send([randomUUID(), 13])
    expect(codes()).toEqual([])
    const ids = Array.from({ length: 20 }, () => randomUUID())
    await send(...ids.map((id) => [id, 15] as const))
    expect(events.filter((event) => event.event === 'applied' && event.expired)).toHaveLength(20)
    expect(codes()).toEqual(['expired-applied'])
    expect(warnings[0]?.message).toMatch(/"order.paid".*\(15 days\) old, while retentionMs is 1209600000 ms/)
  })

  test('R39: with report, an old message that fails first is reported when it is applied', async () => {
    const id = randomUUID()
    const { send, isApplied, codes } = await scene({
      whenExpired: 'report',
      async handle({ tx, message }) {
        if (message.attempt === 1) throw new Error('not yet')
        await opened.write(tx, message.id)
      },
    })
    await send([id, 15])
    await isApplied(id)
    await eventually('it is reported', () => codes().includes('expired-applied'))
  })

  const batches: Partial<LiveConsumerOptions<unknown>> = {
    async handleBatch({ tx, messages }) {
      for (const { id } of messages) await opened.write(tx, id)
    },
  }
  test.each([
    ['one by one', {}],
    ['in order', { orderBy: true } as const],
    ['in batches', batches],
  ])(
    'R39: %s, an old message is kept as expired, stops no other, and one redrive applies it',
    async (_how, options) => {
      const { send, kept, redrive, isApplied, warnings, codes } = await scene({ whenExpired: 'keep', ...options })
      const [old, young] = [randomUUID(), randomUUID()]
      await send([old, 15], [young, 1], [old, 15])
      expect([await opened.count(old), await opened.count(young)]).toEqual([0, 1])
      const [entry] = await kept()
      expect(entry).toMatchObject({ messageId: old, reason: 'expired', lastError: expect.stringContaining('15 days') })
      expect(warnings[0]?.message).toContain('If it is not, redrive it')
      expect((await redrive())[0]).toMatchObject({ answer: 'redriven' })
      await isApplied(old)
      await send([old, 15])
      await eventually('no copy is left', async () => (await redrive()).length === 0)
      expect([await opened.count(old), codes()]).toEqual([1, ['consumer-quarantined']])
    },
  )

  test('R39: a kept message that fails after its redrive is tried again, not kept again', async () => {
    const id = randomUUID()
    const { send, redrive, isApplied } = await scene({
      whenExpired: 'keep',
      async handle({ tx, message }) {
        if (message.attempt === 1) throw new Error('not yet')
        await opened.write(tx, message.id)
      },
    })
    await send([id, 15])
    await redrive()
    await isApplied(id)
  })

  test.each([
    ['one by one', {}],
    ['in batches', batches],
  ])(
    'R39: %s, only a message from before a purged mark is kept by default, and one redrive applies it',
    async (_how, options) => {
      const { once, send, kept, redrive, isApplied, codes } = await scene(options)
      const [repeated, late, backlog, history] = [randomUUID(), randomUUID(), randomUUID(), randomUUID()]
      await send([repeated, 0])
      await opened.advance(30 * DAY_MS)
      expect((await once.admin.purge()).marks).toBeGreaterThan(0)
      await send([repeated, 30], [backlog, 29], [late, 31])
      expect(await Promise.all([repeated, backlog, late].map((id) => opened.count(id)))).toEqual([1, 1, 0])
      const entries = await kept()
      expect(entries.map(({ messageId, reason }) => `${messageId} ${reason}`).sort()).toEqual(
        [`${repeated} expired`, `${late} expired`].sort(),
      )
      expect(new Set(codes())).toEqual(new Set(['consumer-quarantined']))
      await redrive()
      await isApplied(late)

      const newer = await scene(options)
      await newer.send([history, 31])
      expect([await opened.count(history), newer.codes()]).toEqual([1, []])
    },
  )
})

test('R39: a listener does not apply a message again that the outbox sends after the purge of its mark', async () => {
  const store = memory()
  const once = createOnce({ store, quiet: true })
  const message = { id: keyOfAge(0), topic: 'order.paid', payload: {} }
  let runs = 0
  const listeners = await once.listen({ sales: { topics: ['order.paid'], pollMs: 20, handle: () => ++runs } })
  for (const key of ['first', 'again']) {
    await once.transaction({ scope: 'shop', key, payload: null }, ({ outbox }) => outbox.add(message))
    await listeners.drain()
    store.database.advance(20 * DAY_MS)
    await once.admin.purge()
  }
  await listeners.stop()
  expect([runs, (await once.admin.quarantined()).inbox]).toMatchObject([1, [{ reason: 'expired' }]])
})

test('R39: a listener keeps a message that the outbox hands over too late, and one redrive applies it', async () => {
  const store = memory()
  const once = createOnce({ store, quiet: true })
  const operation = { scope: 'shop', key: 'tap-1', payload: null }
  await once.transaction(operation, ({ outbox }) => outbox.add({ topic: 'order.paid', payload: {} }))
  store.database.advance(15 * DAY_MS)
  const applied: string[] = []
  const listener = (name: string) => ({ topics: ['order.paid'], pollMs: 20, handle: () => applied.push(name) })
  const listeners = await once.listen({
    keeps: { ...listener('keeps'), whenExpired: 'keep' },
    remembers: { ...listener('remembers'), whenExpired: 'keep', retentionMs: 20 * DAY_MS },
  })
  await listeners.drain()
  const { inbox } = await once.admin.quarantined()
  expect([applied, inbox]).toMatchObject([['remembers'], [{ consumer: 'listener:keeps', reason: 'expired' }]])
  await once.admin.redriveMessages({ inbox: inbox.map(({ id }) => id) }, ACT)
  await listeners.drain()
  await listeners.stop()
  expect(applied).toEqual(['remembers', 'keeps'])
})

test('R39: one redrive of a kept message also runs the job of its listener, whose key is the old id', async () => {
  const store = memory()
  const once = createOnce({ store, quiet: true })
  await once.transaction({ scope: 'shop', key: 'tap-1', payload: null }, ({ outbox }) =>
    outbox.add({ id: keyOfAge(40), topic: 'order.paid', payload: {} }),
  )
  let runs = 0
  const job = once.define<JobMessage, number>('bill', { whenExpired: 'keep', handler: () => ++runs })
  const listeners = await once.listen({ bills: { topics: ['order.paid'], pollMs: 20, whenExpired: 'keep', job } })
  await listeners.drain()
  const { inbox } = await once.admin.quarantined()
  expect([runs, inbox]).toMatchObject([0, [{ reason: 'expired' }]])
  await once.admin.redriveMessages({ inbox: inbox.map(({ id }) => id) }, ACT)
  await listeners.drain()
  await listeners.stop()
  expect([runs, await once.admin.unfinished()]).toEqual([1, []])
})

describe('the time of a message', () => {
  const old = new Date(daysAgo(20))
  const iso = old.toISOString()
  const event = { id: 'e-1', source: '/shop', type: 'paid', specversion: '1.0', time: iso }
  const examined = (parts: Partial<Delivery>, options: Partial<LiveConsumerOptions<unknown>> = {}) => {
    const source = NO_SOURCE
    return examine(delivered(parts), checkedSettings({ name: 'billing', source, handle() {}, ...options }))
  }
  const amqp = (properties: object) => {
    const message = { fields: { exchange: '', routingKey: 'orders' }, content: Buffer.from('{}') }
    return decode({ ...message, properties: { messageId: 'm-0', ...properties } }, 'orders')
  }
  const seconds = Math.floor(old.getTime() / 1_000)

  test.each<[string, Partial<Delivery>]>([
    ["AMQP's timestamp", amqp({ timestamp: seconds })],
    [
      'the time of dead-lettering, although the resubmit has stamped it again',
      amqp({ timestamp: Date.now(), headers: { 'x-death': [null, { time: { '!': 'timestamp', value: seconds } }] } }),
    ],
    ['a UUIDv7', { messageId: keyOfAge(20), sentAtMs: Date.now() }],
    ['a binary CloudEvent', { headers: { 'ce-id': 'e-1', 'ce-source': '/shop', 'ce-time': iso } }],
    [
      'a structured CloudEvent',
      { contentType: 'application/cloudevents+json', body: Buffer.from(JSON.stringify(event)) },
    ],
    ['Rebus', { headers: { 'rbs2-msg-id': 'r-1', 'rbs2-senttime': Buffer.from(iso.replace('Z', '0000+00:00')) } }],
    [
      'NServiceBus',
      {
        headers: {
          'NServiceBus.MessageId': 'n-1',
          'NServiceBus.TimeSent': `${iso.slice(0, 19).replace('T', ' ')}:493470 Z`,
        },
      },
    ],
  ])('R39: is read from %s', (_, parts) => {
    expect(examined(parts)).toMatchObject({ expired: { cause: expect.stringContaining('(20 days)') } })
    expect(examined(parts, { whenExpired: 'ignore' })).toMatchObject({ expired: undefined })
  })

  test('R39: a missing, empty, future or unreadable time makes no message old', () => {
    const times = [undefined, 0, Number.NaN, daysAgo(-400)].map((sentAtMs) => ({ sentAtMs }))
    for (const parts of [...times, { headers: { 'ce-time': 'May 2015' } }, { headers: { 'ce-time': '2015-13-45T' } }]) {
      expect(examined(parts)).toMatchObject({ expired: undefined })
    }
  })

  test('R39: timeOf takes the place of the default, and an invalid result sends the message to quarantine', () => {
    expect(examined({}, { timeOf: () => old })).toMatchObject({ expired: { isHeld: true } })
    expect(examined({ sentAtMs: daysAgo(20) }, { timeOf: () => new Date() })).toMatchObject({ expired: undefined })
    expect(examined({}, { timeOf: () => new Date('never') })).toMatchObject({ reason: 'undecodable' })
  })
})
