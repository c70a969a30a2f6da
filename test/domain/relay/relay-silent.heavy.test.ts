/** A queue that does not confirm, whose messages are first in the outbox. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Broker, PublishResult } from '../../../src/contracts/broker/contract.ts'
import { type Bench, openBench, sink, until } from '../../support/scenes/relay.ts'

let bench: Bench
beforeAll(async () => {
  bench = await openBench()
})
afterAll(() => bench.close())

test('B45: a queue that does not confirm does not hold up other queues, however many wait for it', async () => {
  const { broker, ids } = await sink()
  const waiting = new Set<(result: PublishResult) => void>()
  let sent = 0
  let isSilent = true
  // A time-out ends the connection for all that is on it, as on a broker whose channel is blocked.
  const silent: Broker = {
    name: 'silent',
    openPublisher(options) {
      const publisher = broker.openPublisher(options)
      return {
        get state() {
          return publisher.state
        },
        ready: (signal) => publisher.ready(signal),
        close: () => publisher.close(),
        publish(message, settled) {
          if (!isSilent || message.topic !== 'silent') return publisher.publish(message, settled)
          sent += 1
          waiting.add(settled)
          setTimeout(() => {
            for (const one of waiting) one({ kind: 'disconnected', reason: 'no confirm in time' })
            waiting.clear()
          }, options.publishTimeoutMs)
        },
      }
    },
  }
  const stuck = await bench.commit(Array.from({ length: 2_000 }, (_, n) => ({ topic: 'silent', payload: n })))
  const others = await bench.commit(Array.from({ length: 50 }, (_, n) => ({ topic: 'order.placed', payload: n })))
  await bench.relay({
    broker: silent,
    batchMax: 100,
    windowMax: 100,
    publishTimeoutMs: 100,
    backoff: { minMs: 200, maxMs: 1_000 },
  })
  await until('the others leave', () => new Set(ids()).size === others.length)
  // A window of them for each of two connections, and then one at a time.
  expect(sent).toBeLessThan(400)
  isSilent = false
  await until('all leave when it answers again', () => new Set(ids()).size === others.length + stuck.length)
})
