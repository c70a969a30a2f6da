/**
 * The relay on a real database, towards an in-process broker: committed messages are published.
 */
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { allOf, type Bench, openBench, series, sink, until } from '../../support/scenes/relay.ts'

let bench: Bench

beforeAll(async () => {
  bench = await openBench()
})
afterEach(() => bench.reset())
afterAll(() => bench.close())

describe('committed messages are published', () => {
  test('R22, R23, B55: with the broker down work commits; afterwards its messages leave with their ids, nothing counted', async () => {
    const { broker, ids } = await sink()
    broker.outage()
    const relay = await bench.relay({ broker })
    const committed = await bench.commit(
      Array.from({ length: 500 }, (_, n) => ({ topic: 'order.created.v1', payload: { n } })),
    )
    await until('the relay says so', async () => (await relay.health()).state === 'disconnected')
    expect((await relay.health()).reason).toContain('outage')
    expect(ids()).toEqual([])
    broker.recover()
    await relay.drain(AbortSignal.timeout(60_000))
    expect(ids()).toEqual(committed)
    expect(await bench.pending()).toBe(0)
    expect(bench.events.filter((event) => event.event === 'waiting' || event.event === 'quarantined')).toEqual([])
  })

  test('B41, SC25, I6: messages of a work that fails are never published', async () => {
    const { broker, bodies } = await sink()
    const relay = await bench.relay({ broker })
    const boom = new Error('the work fails')
    const failing = bench.once.transaction({ scope: 'relay', key: 'b41', payload: null }, async ({ tx, outbox }) => {
      await outbox.add({ topic: 'order.created.v1', payload: 'lost' })
      await tx.query('select 1')
      throw boom
    })
    await expect(failing).rejects.toBe(boom)
    await bench.commit({ topic: 'order.created.v1', payload: 'kept' })
    await relay.drain(AbortSignal.timeout(60_000))
    expect(bodies()).toEqual(['"kept"'])
  })

  test.each([1, 3, 7])(
    'B39, R27: 20 messages of one transaction arrive in insertion order with pages of %i',
    async (batchMax) => {
      const { broker, bodies } = await sink()
      await bench.commit(series('a', 20))
      const relay = await bench.relay({ broker, batchMax })
      await relay.drain(AbortSignal.timeout(60_000))
      expect(bodies()).toEqual(allOf('a', 20))
    },
  )

  test('B46: payloads of 70 KB and 8 MiB arrive whole, text and bytes', async () => {
    const { broker, arrived } = await sink()
    const relay = await bench.relay({ broker })
    const text = 'ü'.repeat(35_000)
    const bytes = Buffer.alloc(8 * 1_048_576, 7)
    await bench.commit([
      { topic: 'big.v1', payload: text },
      { topic: 'big.v1', payload: bytes, contentType: 'application/octet-stream' },
      { topic: 'big.v1', payload: 'small' },
    ])
    await relay.drain(AbortSignal.timeout(60_000))
    expect(arrived.map(({ body }) => body.byteLength)).toEqual([70_002, bytes.byteLength, 7])
    expect(Buffer.from(arrived[0]?.body ?? []).toString()).toBe(JSON.stringify(text))
    expect(bytes.equals(arrived[1]?.body ?? Buffer.alloc(0))).toBe(true)
  })

  test('B37, SC26, I7: a message whose transaction commits late is published although later ones are gone', async () => {
    const { broker, bodies } = await sink()
    const relay = await bench.relay({ broker })
    const client = await bench.pool.connect()
    await client.query('begin')
    await bench.once.in(client).outbox.add({ topic: 'order.created.v1', payload: 'early' })
    await bench.commit({ topic: 'order.created.v1', payload: 'later' })
    await until(
      'the later one is published and settled',
      async () => bodies().length === 1 && (await bench.pending()) === 0,
    )
    await client.query('commit')
    client.release()
    await until('the early one follows', () => bodies().length === 2)
    await relay.drain(AbortSignal.timeout(60_000))
    expect(bodies()).toEqual(['"later"', '"early"'])
  })

  test('B65, I7: under concurrent commits and rollbacks exactly the committed messages are published', async () => {
    const { broker, ids } = await sink()
    const relay = await bench.relay({ broker, batchMax: 50 })
    const committed: string[] = []
    await Promise.all(
      Array.from({ length: 8 }, async (_, writer) => {
        for (let n = 0; n < 40; n += 1) {
          const client = await bench.pool.connect()
          try {
            await client.query('begin')
            const id = await bench.once.in(client).outbox.add({ topic: 'load.v1', payload: { writer, n } })
            await client.query(n % 5 === 0 ? 'rollback' : 'commit')
            if (n % 5 !== 0) committed.push(id)
          } finally {
            client.release()
          }
        }
      }),
    )
    await relay.drain(AbortSignal.timeout(60_000))
    expect([...ids()].sort()).toEqual(committed.sort())
  })
})
