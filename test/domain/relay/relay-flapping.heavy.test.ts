/** A broker that drops the connection because of one message, without naming it. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Broker } from '../../../src/contracts/broker/contract.ts'
import { type Bench, openBench, sink, until } from '../../support/scenes/relay.ts'

let bench: Bench
beforeAll(async () => {
  bench = await openBench()
})
afterAll(() => bench.close())

test('B45, I12: a message that ends every connection is quarantined, and later ones are published', async () => {
  const { broker, ids } = await sink()
  let ends = true
  const ending: Broker = {
    name: 'ending',
    openPublisher(options) {
      const publisher = broker.openPublisher(options)
      return {
        get state() {
          return publisher.state
        },
        ready: (signal) => publisher.ready(signal),
        close: () => publisher.close(),
        publish(message, settled) {
          if (!ends || message.topic !== 'bad') return publisher.publish(message, settled)
          broker.disconnect('INTERNAL_ERROR')
          queueMicrotask(() => settled({ kind: 'disconnected', reason: 'INTERNAL_ERROR' }))
        },
      }
    },
  }
  const [bad, ...others] = await bench.commit([
    { topic: 'bad', orderingKey: 'a', payload: 0 },
    { topic: 'good', orderingKey: 'a', payload: 1 },
    ...Array.from({ length: 20 }, (_, n) => ({ topic: 'good', payload: n })),
  ])
  const [behind, ...free] = others
  await bench.relay({ broker: ending, backoff: { minMs: 20, maxMs: 1_000 } })
  await until('the others leave', () => new Set(ids()).size === free.length, 30_000)
  expect(new Set(ids())).toEqual(new Set(free))
  expect(bench.events).toContainEqual(
    expect.objectContaining({ event: 'waiting', messageId: bad, reason: 'unconfirmed' }),
  )
  ends = false
  await until('it leaves when nothing is wrong with it any more', () => new Set(ids()).size === free.length + 2, 60_000)
  expect(ids().filter((id) => id === bad || id === behind)).toEqual([bad, behind])
}, 150_000)
