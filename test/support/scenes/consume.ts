/** A consumer of the public API on a queue of its own, for one test. */
import { randomUUID } from 'node:crypto'
import { onTestFinished } from 'vitest'
import type { Consumer, ConsumerEvent, LiveConsumerOptions, LiveOnce, OutgoingMessage } from '../../../src/index.ts'
import { type MemoryBroker, memoryBroker } from '../../../tools/memory/broker/index.ts'
import { eventually } from '../eventually.ts'

export interface Consuming {
  readonly consumer: Consumer
  /** Events about messages. */
  readonly events: ConsumerEvent[]
  names(): string[]
  /** Publishes the messages together, and waits until all are acknowledged. */
  deliver(...messages: Partial<OutgoingMessage>[]): Promise<void>
  until(name: ConsumerEvent['event']): Promise<void>
}

export async function consume<Tx>(
  once: LiveOnce<Tx>,
  options: Partial<LiveConsumerOptions<Tx>>,
  broker: MemoryBroker = memoryBroker(),
): Promise<Consuming> {
  const queue = broker.queue('work', { topics: ['work'] })
  const publisher = broker.openPublisher({ publishTimeoutMs: 60_000 })
  const events: ConsumerEvent[] = []
  const consumer = once.consumer({
    name: 'billing',
    source: broker.source('work'),
    pollMs: 20,
    backoff: { minMs: 5, maxMs: 20 },
    onEvent: (event) => void ('id' in event && events.push(event)),
    ...options,
  })
  onTestFinished(() => consumer.stop())
  await consumer.start()
  const names = () => events.map(({ event }) => event)
  return {
    consumer,
    events,
    names,
    async deliver(...messages) {
      const usual = { topic: 'work', orderingKey: null, payload: '{}', contentType: 'application/json', headers: {} }
      for (const parts of messages) {
        publisher.publish({ ...usual, id: randomUUID(), createdAtMs: Date.now(), ...parts }, () => {})
      }
      await eventually('all are acknowledged', () => queue.length === 0)
    },
    until: (name) => eventually(name, () => names().includes(name)),
  }
}
