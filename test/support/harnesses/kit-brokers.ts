/** Two brokers in this process whose adapters are built from the kit: a queue with locks, and a log with one part. */
import {
  batchPublisher,
  deliveryOf,
  Held,
  headersOf,
  pullSubscription,
  type Receiver,
} from '../../../src/adapters/brokers/index.ts'
import { ConditionWaiters } from '../../../src/contracts/broker/condition-waiters.ts'
import type { Depth, OutgoingMessage, PublishResult, Source } from '../../../src/contracts/broker/contract.ts'
import type { BrokerHarness } from '../../../tools/conformance/broker/index.ts'

/** The broker ends locks only in `loseLocks`. */
const LOCK_MS = 3_000

interface Queue extends Source {
  push(message: OutgoingMessage): void
  loseLocks?(): void
}

interface Stored {
  readonly message: OutgoingMessage
  deliveries: number
  lock: Lock | undefined
}

interface Lock {
  readonly stored: Stored
}

const delivered = (message: OutgoingMessage, source: string, redelivered: boolean, deliveryCount?: number) =>
  deliveryOf({
    body: Buffer.from(message.payload),
    headers: headersOf(message),
    topic: '',
    source,
    redelivered,
    deliveryCount,
  })

function lockingQueue(name: string): Queue {
  const messages = new Set<Stored>()
  const gate = new ConditionWaiters()
  const free = () => [...messages].filter(({ lock }) => lock === undefined)
  const act = (change: (stored: Stored) => unknown) => async (_: unknown, locks: readonly Lock[]) => {
    const refused = locks.filter((lock) => lock.stored.lock !== lock)
    for (const lock of locks) if (lock.stored.lock === lock) change(lock.stored)
    gate.wake()
    return refused
  }
  const unlock = (stored: Stored) => Object.assign(stored, { lock: undefined })
  const receiver: Receiver<null, Lock> = {
    connect: async () => null,
    close: async () => {},
    async receive(_, count, signal) {
      await gate.until(() => free().length > 0, signal)
      return free()
        .slice(0, count)
        .map((stored) => {
          stored.lock = { stored }
          const delivery = delivered(stored.message, name, stored.deliveries > 0, stored.deliveries)
          stored.deliveries += 1
          return { delivery, handle: stored.lock, lockMs: LOCK_MS }
        })
    },
    ack: act((stored) => messages.delete(stored)),
    release: act(unlock),
    renew: act(() => {}),
    receiveMax: 10,
    receivesMax: 3,
  }
  return {
    name,
    subscribe: (options, signal) => pullSubscription(receiver, options, signal),
    push(message) {
      messages.add({ message, deliveries: 0, lock: undefined })
      gate.wake()
    },
    loseLocks() {
      for (const stored of messages) unlock(stored)
      gate.wake()
    },
  }
}

function log(name: string): Queue {
  const records: OutgoingMessage[] = []
  let committed = 0
  let read = () => {}
  return {
    name,
    push(message) {
      records.push(message)
      read()
    },
    async depth(signal): Promise<Depth> {
      signal.throwIfAborted()
      return { lag: records.length - committed }
    },
    async subscribe(options, signal) {
      signal.throwIfAborted()
      const held = new Held<number>(options)
      const done = new Set<number>()
      const markedBelow = (await options.onPart?.('0', String(committed))) ? committed + options.prefetch : 0
      let next = committed
      read = () => {
        for (const message of records.slice(next, committed + options.prefetch)) {
          held.add(delivered(message, name, next < markedBelow), next++)
        }
      }
      read()
      return {
        state: { kind: 'open' },
        ack(deliveries) {
          const offsets = held.take(deliveries)
          for (const offset of offsets) done.add(offset)
          while (done.delete(committed)) committed += 1
          read()
          return offsets.length
        },
        release: (deliveries) => held.take(deliveries).length,
        pause: async () => held.pause(),
        resume: async () => held.resume(),
        stop: async () => held.stop(),
        close: async () => held.stop(),
      }
    },
  }
}

function harnessOf(queueOf: (name: string) => Queue): BrokerHarness {
  return {
    lacks: (need) => `this broker cannot show ${need}`,
    async open() {
      const queues = new Map<Queue, readonly string[]>()
      const stored = new Set<string>()
      let refusals = 0
      const store = (message: OutgoingMessage): PublishResult => {
        if (refusals-- > 0) return { kind: 'refused', reason: 'throttled' }
        if (stored.has(message.id)) return { kind: 'confirmed' }
        stored.add(message.id)
        for (const [queue, topics] of queues) if (topics.includes(message.topic)) queue.push(message)
        return { kind: 'confirmed' }
      }
      const sender = {
        connect: async () => null,
        close: async () => {},
        encode: (wire: OutgoingMessage) => ({ wire, destination: wire.topic, bytes: wire.payload.length }),
        send: async (_: null, batch: readonly OutgoingMessage[]) => batch.map(store),
        sendsOnce: false,
        batchMax: 10,
        batchBytesMax: 1_000,
      }
      return {
        broker: {
          name: 'kit',
          openPublisher: (options) => batchPublisher(sender, options),
          refusesAtMostOnce: () => true,
        },
        async queue(topics) {
          const queue = queueOf(`queue-${queues.size}`)
          queues.set(queue, topics)
          return queue
        },
        async loseLocks() {
          for (const queue of queues.keys()) queue.loseLocks?.()
        },
        async refuseNext(count) {
          refusals = count
        },
        payloadBytesMax: 0,
        disconnect: async () => {},
        block: async () => {},
        close: async () => {},
      }
    },
  }
}

export const lockingHarness: BrokerHarness = harnessOf(lockingQueue)
export const logHarness: BrokerHarness = harnessOf(log)
