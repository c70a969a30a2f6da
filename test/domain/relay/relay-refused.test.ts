/**
 * Messages that the broker refuses, and the later messages of their keys.
 */
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { ACT, allOf, type Bench, bodyOf, openBench, SCHEMA, series, sink, until } from '../../support/scenes/relay.ts'
import { seededRandom } from '../../support/seeded-random.ts'

let bench: Bench

beforeAll(async () => {
  bench = await openBench()
})
afterEach(() => bench.reset())
afterAll(() => bench.close())

describe('a message that fails', () => {
  test('R52: an at-most-once message that the broker would refuse is quarantined, and can be redriven to another broker', async () => {
    const { broker, ids } = await sink()
    const reading = (topic: string) => ({ topic, payload: 1, delivery: 'at-most-once' as const })
    const [refused = '', ...others] = await bench.commit([reading('a'), reading('b'), { topic: 'a', payload: 1 }])
    const relay = await bench.relay({
      broker: {
        name: 'repeats for one topic',
        openPublisher: (options) => broker.openPublisher(options),
        refusesAtMostOnce: ({ topic, atMostOnce }) => atMostOnce === true && topic === 'a',
      },
    })
    await relay.drain()
    await relay.stop()
    expect([await bench.pending(), await bench.quarantined()]).toEqual([0, 1])
    expect(bench.events.filter(({ event }) => event === 'quarantined' || event === 'dropped')).toMatchObject([
      { event: 'quarantined', messageId: refused, reason: 'invalid', cause: expect.stringContaining('at-most-once') },
    ])
    await bench.store.outbox.redrive([refused], ACT)
    await bench.relay({ broker })
    await until('it has arrived', () => ids().includes(refused))
    expect(ids().toSorted()).toEqual([refused, ...others].toSorted())
  })

  test('R24, B51, SC32: an unroutable message stays pending, the others leave, and it arrives once a queue takes it', async () => {
    const { broker, bodies, ids } = await sink(['order.changed.v1'])
    const relay = await bench.relay({ broker })
    const good = (from: number) =>
      Array.from({ length: 25 }, (_, n) => ({ topic: 'order.changed.v1', payload: from + n }))
    const committed = await bench.commit([...good(0), { topic: 'nobody.listens.v1', payload: 'odd' }, ...good(25)])
    await relay.drain(AbortSignal.timeout(60_000))
    expect(await bench.pending()).toBe(1)
    await until('it was tried again', () => bench.parked('attempts >= 2'))
    expect(bodies()).toHaveLength(50)
    expect(await bench.parked(`reason = 'returned' and last_error is not null and topic = 'nobody.listens.v1'`)).toBe(1)
    expect((await relay.health()).pending?.oldestParkedMs).toBeGreaterThanOrEqual(0)
    broker.queue('sink', { topics: ['nobody.listens.v1'] })
    await until('it arrives', async () => (await bench.pending()) === 0)
    expect([...ids()].sort()).toEqual([...committed].sort())
    expect(await bench.quarantined()).toBe(0)
  })

  test('SC28, I8: while message 1 of a key is refused, 2 and 3 wait and other keys go on', async () => {
    const { broker, bodies } = await sink(['other.v1'])
    const relay = await bench.relay({ broker })
    await bench.commit([...series('a', 3, 'late.v1'), ...series('b', 3, 'other.v1')])
    await until('the first is tried again', () => bench.parked('attempts >= 2'))
    await bench.commit([...series('b', 3, 'other.v1'), { topic: 'other.v1', orderingKey: 'a', payload: 'behind' }])
    await until('later messages of the key wait too', async () => bodies().length > 6 || (await bench.parked()) === 4)
    await until('the other key goes on', () => bodies().length >= 6)
    expect(bodies()).toEqual([...allOf('b', 3), ...allOf('b', 3)])
    broker.queue('sink', { topics: ['late.v1'] })
    await until('the key flows again', async () => (await bench.pending()) === 0)
    expect(bodies().slice(6)).toEqual([...allOf('a', 3), '"behind"'])
    await relay.drain(AbortSignal.timeout(60_000))
  })

  test('SC36, I8: 100 messages of one key arrive in order although many of them are refused at first', async () => {
    const { broker, bodies } = await sink()
    // After each settling, by chance, the next one or two publishes are refused.
    const random = seededRandom(36)
    broker.nackNext(1)
    const relay = await bench.relay({
      broker,
      backoff: { minMs: 1, maxMs: 3 },
      pollMs: 10,
      onEvent: (event) => {
        if (event.event === 'published' && random() < 0.4) broker.nackNext(random() < 0.5 ? 1 : 2)
      },
    })
    await bench.commit(series('a', 100))
    await until('all arrive', () => bodies().length === 100, 25_000)
    await until('all are settled', async () => (await bench.pending()) === 0)
    expect(bodies()).toEqual(allOf('a', 100))
    expect(bench.events.some((event) => event.event === 'waiting')).toBe(true)
    await relay.drain(AbortSignal.timeout(60_000))
  })

  test('B54: messages refused by a full queue wait with backoff and leave when there is room, none quarantined', async () => {
    const broker = memoryBroker()
    broker.queue('full', { topics: ['#'], lengthMax: 5 })
    const relay = await bench.relay({ broker })
    await bench.commit(Array.from({ length: 20 }, (_, n) => ({ topic: 'order.created.v1', payload: n })))
    await until('the rest is parked', async () => (await bench.parked(`reason = 'refused'`)) === 15)
    const got: string[] = []
    const subscription = await broker.source('full').subscribe(
      {
        prefetch: 1,
        onDelivery: (delivery) => {
          got.push(delivery.messageId ?? '')
          setImmediate(() => subscription.ack([delivery]))
        },
      },
      AbortSignal.timeout(5_000),
    )
    await until('all arrive', async () => got.length === 20 && (await bench.pending()) === 0)
    expect(new Set(got).size).toBe(20)
    expect(await bench.quarantined()).toBe(0)
    await relay.drain(AbortSignal.timeout(60_000))
    await subscription.close()
  })

  test('B45, SC33: rows that this release cannot decode are quarantined with the reason, and the 100 others leave', async () => {
    const { broker, bodies } = await sink()
    const ids = await bench.commit(Array.from({ length: 102 }, (_, n) => ({ topic: 'order.created.v1', payload: n })))
    await bench.pool.query(`update ${SCHEMA}.outbox set encoding = 'brotli' where id = $1`, [ids[50]])
    await bench.pool.query(`update ${SCHEMA}.outbox set headers = '[1' where id = $1`, [ids[70]])
    const relay = await bench.relay({ broker })
    await relay.drain(AbortSignal.timeout(60_000))
    expect(bodies()).toHaveLength(100)
    const views = await bench.store.outbox.quarantined(10)
    expect(new Map(views.map(({ id, reason }) => [id, reason]))).toEqual(
      new Map([
        [ids[50], 'undecodable'],
        [ids[70], 'undecodable'],
      ]),
    )
    expect(views.map(({ lastError }) => lastError).join()).toContain('brotli')
    // The release that knows it is there; the operator redrives.
    await bench.pool.query(`update ${SCHEMA}.outbox_quarantine set encoding = 'text' where id = $1`, [ids[50]])
    expect(await bench.store.outbox.redrive([String(ids[50])], ACT)).toEqual([ids[50]])
    await relay.drain(AbortSignal.timeout(60_000))
    expect(bodies().at(-1)).toBe('50')
  })

  test.each([
    [undefined, 0],
    [false, 2],
  ])(
    'a message over the limit of the broker is quarantined at once, and with stopKeyOnQuarantine: %s, %i of its key follow',
    async (stopKeyOnQuarantine, following) => {
      const broker = memoryBroker({ messageBytesMax: 1_000 })
      broker.queue('sink', { topics: ['#'] })
      const relay = await bench.relay({ broker, stopKeyOnQuarantine })
      const [large] = await bench.commit([
        { topic: 'order.created.v1', orderingKey: 'a', payload: 'x'.repeat(2_000) },
        ...series('a', 2),
      ])
      await relay.drain(AbortSignal.timeout(60_000))
      const [view] = await bench.store.outbox.quarantined(10)
      expect(view).toMatchObject({ id: large, reason: 'invalid', waitingBehind: following === 0 ? 2 : undefined })
      expect(view?.lastError).toMatch(/2002 bytes.*1000/)
      expect(broker.queue('sink', { topics: [] }).length).toBe(following)
    },
  )

  test('SC28, SC29, R45, I8: where quarantine stops the key, later ones wait until the message is redriven, then follow it', async () => {
    const redriven = () => bench.number(`select count(*) from ${SCHEMA}.audit where act = 'outbox.redrive'`)
    const redrivenBefore = await redriven()
    const { broker, bodies, ids } = await sink()
    const committed = await bench.commit(series('a', 4))
    await bench.pool.query(`update ${SCHEMA}.outbox set headers = '?' where id = $1`, [committed[1]])
    const relay = await bench.relay({ broker, stopKeyOnQuarantine: ['order.changed.v1'] })
    await until(
      'the rest of the key waits',
      async () => (await bench.parked()) === 2 && (await bench.quarantined()) === 1,
    )
    await relay.drain(AbortSignal.timeout(60_000))
    expect(bodies()).toEqual([bodyOf('a', 0)])
    await bench.pool.query(`update ${SCHEMA}.outbox_quarantine set headers = '{}'`)
    await bench.store.outbox.redrive([String(committed[1])], ACT)
    await until('the key flows again', async () => (await bench.pending()) === 0)
    expect(bodies()).toEqual(allOf('a', 4))
    expect(ids()).toEqual(committed)
    expect(await redriven()).toBe(redrivenBefore + 1)
  })

  test('B62, I8: with event 1 of a key failing twice, two relays and one of them stopping, nothing overtakes it', async () => {
    const { broker, bodies } = await sink()
    broker.unroutable('order.changed.v1')
    const first = await bench.relay({ broker })
    const second = await bench.relay({ broker })
    await bench.commit([...series('a', 5), ...series('b', 5, 'other.v1')])
    await until('event 1 failed twice', () => bench.parked('attempts >= 2'))
    await first.stop()
    broker.unroutable('order.changed.v1', false)
    await until('everything is published', async () => (await bench.pending()) === 0)
    expect(bodies().filter((body) => body.includes('"a"'))).toEqual(allOf('a', 5))
    expect(bodies().filter((body) => body.includes('"b"'))).toEqual(allOf('b', 5))
    await second.drain(AbortSignal.timeout(60_000))
  })
})
