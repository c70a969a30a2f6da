/**
 * Order of one key through the moments where a relay could get it wrong: each is met on purpose, with the reference
 * store and a broker that answers when the test says so.
 */
import { setTimeout } from 'node:timers/promises'
import { afterEach, expect, test } from 'vitest'
import type { Broker, OutgoingMessage, PublishResult } from '../../../src/contracts/broker/contract.ts'
import type { OutboxStore, ReadResult } from '../../../src/contracts/store/outbox/outbox-store.ts'
import { toRow } from '../../../src/domain/outbox/message.ts'
import { outboxLimits } from '../../../src/domain/outbox/options.ts'
import { createRelay } from '../../../src/domain/relay/create-relay.ts'
import type { RelayOptions } from '../../../src/domain/relay/options.ts'
import type { Relay } from '../../../src/domain/relay/relay.ts'
import { type MemoryStore, memory } from '../../../tools/memory/store/index.ts'
import { meeting, QUICK, until } from '../../support/scenes/relay.ts'

/** A broker whose answers the test controls. */
function scripted() {
  const arrived: string[] = []
  const waiting: { readonly body: string; readonly answer: (result: PublishResult) => void }[] = []
  let mode: 'confirm' | 'hold' | 'lose' = 'confirm'
  const publish = (message: OutgoingMessage, settled: (result: PublishResult) => void) => {
    const body = String(message.payload)
    if (mode !== 'lose') arrived.push(body)
    if (mode === 'confirm') setImmediate(() => settled({ kind: 'confirmed' }))
    else waiting.push({ body, answer: settled })
  }
  const broker: Broker = {
    name: 'scripted',
    openPublisher: () => ({ state: { kind: 'open' }, publish, ready: async () => {}, close: async () => {} }),
  }
  return {
    broker,
    arrived,
    waiting,
    /** `hold`: messages arrive, answers wait. `lose`: they do not arrive either. */
    set(next: typeof mode) {
      mode = next
    },
    answerAll(result: PublishResult) {
      for (const { answer } of waiting.splice(0)) answer(result)
    },
  }
}

const commit = (store: MemoryStore, ...numbers: number[]) => {
  store.outbox.insert(numbers.map((n) => toRow({ topic: 'a.v1', orderingKey: 'a', payload: n }, outboxLimits())))
  store.outbox.notifier.notify()
}

let relay: Relay | undefined
afterEach(() => relay?.stop())

async function start(
  store: OutboxStore,
  options: Partial<RelayOptions> & Pick<RelayOptions, 'broker'>,
): Promise<Relay> {
  relay = createRelay({ ...QUICK, ...options, store })
  await relay.start()
  return relay
}

test('I8: messages lost with a connection are sent again before any that were read ahead', async () => {
  const store = memory()
  const broker = scripted()
  broker.set('lose')
  // The connection is replaced while the relay asks the store, so it is open again before the relay looks.
  const outbox = meeting(store.outbox, 'stoppedKeys', async (call) => {
    if (broker.waiting.length === 2) {
      broker.set('confirm')
      broker.answerAll({ kind: 'disconnected', reason: 'connection reset' })
    }
    return call()
  })
  commit(store, 0, 1, 2, 3, 4, 5)
  await start(outbox, { broker: broker.broker, windowMax: 2, strictOrder: false })
  await until('all arrive', () => broker.arrived.length >= 6)
  expect(broker.arrived).toEqual(['0', '1', '2', '3', '4', '5'])
})

test('I8, SC28: a refusal that comes while the relay asks which keys are stopped still holds the key back', async () => {
  const store = memory()
  const broker = scripted()
  broker.set('hold')
  let met = false
  const outbox = meeting(store.outbox, 'stoppedKeys', async (call) => {
    const answer = await call()
    if (!met && broker.waiting.length === 1) {
      met = true
      broker.set('confirm')
      broker.answerAll({ kind: 'refused', reason: 'queue is full' })
      broker.arrived.length = 0
      commit(store, 1, 2)
    }
    return answer
  })
  commit(store, 0)
  await start(outbox, { broker: broker.broker, pollMs: 400, backoff: { minMs: 300, maxMs: 300 } })
  await until('it is in flight', () => broker.waiting.length === 1)
  await until('all arrive', () => broker.arrived.length >= 3)
  expect(broker.arrived).toEqual(['0', '1', '2'])
})

test('I8, SC28: a message that stops its key holds back even those that were read together with it', async () => {
  const store = memory()
  const broker = scripted()
  const good = toRow({ topic: 'a.v1', orderingKey: 'a', payload: 0 }, outboxLimits())
  store.outbox.insert([good, { ...good, id: crypto.randomUUID(), headers: 'broken' }])
  commit(store, 2, 3)
  const running = await start(store.outbox, { broker: broker.broker, stopKeyOnQuarantine: true })
  await until('it is quarantined', async () => (await store.outbox.quarantined(1)).length === 1)
  await running.drain(AbortSignal.timeout(60_000))
  expect(broker.arrived).toEqual(['0'])
})

test('B66, R23: when removing a confirmed message fails, it is sent again with the same bytes only by a later owner', async () => {
  const store = memory()
  const broker = scripted()
  let failures = 3
  const fail = async <T>(call: () => Promise<T>): Promise<T> => {
    if (failures > 0) {
      failures -= 1
      throw new Error('the database is away')
    }
    return call()
  }
  const outbox = meeting(meeting(store.outbox, 'settle', fail), 'settleAndRead', fail)
  commit(store, 0, 1)
  const running = await start(outbox, { broker: broker.broker })
  await running.drain(AbortSignal.timeout(60_000))
  expect(broker.arrived).toEqual(['0', '1'])
  expect(failures).toBe(0)
})

const REFUSED: PublishResult = { kind: 'refused', reason: 'queue is full' }

test.each(['arrives', 'is lost'])(
  'I8: a row that is read while the parked head of its key is confirmed waits for the followers, if the answer of their move %s',
  async (answer) => {
    const store = memory()
    const broker = scripted()
    broker.set('hold')
    let isLost = answer === 'is lost'
    const moving = meeting(store.outbox, 'settleParked', async (call) => {
      const result = await call()
      if (!isLost) return result
      isLost = false
      throw new Error('the connection ended')
    })
    const outbox = meeting(moving, 'read', async (call) => {
      const result = (await call()) as ReadResult
      if (result.rows.some(({ payload }) => payload === '3')) {
        broker.set('confirm')
        broker.answerAll({ kind: 'confirmed' })
      }
      return result
    })
    commit(store, 1, 2)
    await start(outbox, { broker: broker.broker, strictOrder: true })
    await until('it is in flight', () => broker.waiting.length === 1)
    broker.answerAll(REFUSED)
    await until('it is tried again', () => broker.waiting.length === 1)
    commit(store, 3)
    await until('all arrive', () => broker.arrived.length >= 4)
    expect(broker.arrived).toEqual(['1', '1', '2', '3'])
  },
)

test.each([true, false])(
  'I8: followers that return in portions keep their order (strictOrder %s)',
  async (strictOrder) => {
    const store = memory()
    const broker = scripted()
    broker.set('hold')
    const settleParked = store.outbox.settleParked.bind(store.outbox)
    store.outbox.settleParked = (lease, leaseMs, seqs, options) =>
      settleParked(lease, leaseMs, seqs, { ...options, limit: 3 })
    commit(store, 0)
    await start(store.outbox, { broker: broker.broker, strictOrder, batchMax: 2 })
    await until('it is in flight', () => broker.waiting.length === 1)
    broker.answerAll(REFUSED)
    commit(store, 1, 2, 3, 4, 5, 6, 7, 8, 9)
    const areParked = async () => (await store.outbox.pending()).oldestMs === null
    await until('the followers are parked', async () => broker.waiting.length === 1 && (await areParked()))
    broker.set('confirm')
    broker.answerAll({ kind: 'confirmed' })
    await until('all arrive', () => broker.arrived.length >= 11)
    expect(broker.arrived.join('')).toBe('00123456789')
  },
)

test('I8: a new owner sends the followers that have returned before the next parked row of their key', async () => {
  const store = memory()
  const { outbox } = store
  commit(store, 0, 1, 2, 3)
  const acquired = await outbox.acquire(0, crypto.randomUUID(), 30_000)
  if (acquired.kind !== 'acquired') throw new Error(acquired.kind)
  const seqs = (await outbox.read(0, [], 10, 1_000)).rows.map(({ seq }) => seq)
  await outbox.parkBehind(acquired.lease, 30_000, seqs)
  await outbox.settleParked(acquired.lease, 30_000, seqs.slice(0, 1), { history: false, progress: true, limit: 2 })
  await outbox.release(acquired.lease)
  const broker = scripted()
  await start(outbox, { broker: broker.broker })
  await until('all arrive', () => broker.arrived.length >= 3)
  expect(broker.arrived).toEqual(['1', '2', '3'])
})

test('I8: a quarantined message still stops its key after an earlier, parked one is confirmed', async () => {
  const store = memory()
  const broker = scripted()
  broker.set('hold')
  commit(store, 1, 2)
  const running = await start(store.outbox, {
    broker: broker.broker,
    stopKeyOnQuarantine: true,
    pollMs: 60_000,
    strictOrder: false,
  })
  await until('both are in flight', () => broker.waiting.length === 2)
  broker.waiting.pop()?.answer({ kind: 'invalid', reason: 'too large' })
  broker.answerAll(REFUSED)
  await until('the first is tried again', () => broker.waiting.length === 1)
  commit(store, 3)
  await until('the third is parked', () => store.outbox.unsettled().parked.length === 2)
  broker.set('confirm')
  broker.answerAll({ kind: 'confirmed' })
  await running.drain()
  expect(broker.arrived).toEqual(['1', '2', '1'])
})

test('a relay publishes although the store needs many polls to name the stopped keys', async () => {
  const store = memory()
  const broker = scripted()
  const outbox = meeting(store.outbox, 'stoppedKeys', async (call) => await setTimeout(100, await call()))
  commit(store, 0, 1)
  await start(outbox, { broker: broker.broker, pollMs: 10 })
  await until('both have arrived', () => broker.arrived.length === 2)
  expect(broker.arrived).toEqual(['0', '1'])
})
