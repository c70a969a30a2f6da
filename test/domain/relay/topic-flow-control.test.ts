/** A queue that does not answer. The time-out is so long that a test meets it only on purpose. */
import { expect, onTestFinished, test } from 'vitest'
import type { Broker, PublishResult } from '../../../src/contracts/broker/contract.ts'
import { type Message, toRow } from '../../../src/domain/outbox/message.ts'
import { outboxLimits } from '../../../src/domain/outbox/options.ts'
import { createRelay } from '../../../src/domain/relay/create-relay.ts'
import { FlowControl } from '../../../src/domain/relay/flow-control.ts'
import type { RelayOptions } from '../../../src/domain/relay/options.ts'
import { type MemoryStore, memory } from '../../../tools/memory/store/index.ts'
import { until } from '../../support/scenes/relay.ts'

const CONFIRMED: PublishResult = { kind: 'confirmed' }
const SLOW = { leaseMs: 600_000, publishTimeoutMs: 200_000, stopTimeoutMs: 0, batchMax: 50 }

const silent = (count: number, orderingKey?: string): Message[] =>
  Array.from({ length: count }, (_, payload) => ({ topic: 'silent', orderingKey, payload }))

function storeWith(messages: readonly Message[]): MemoryStore {
  const store = memory()
  store.outbox.insert(messages.map((message) => toRow(message, outboxLimits())))
  return store
}

async function relayOn(
  store: MemoryStore,
  { burstMax, ...options }: Partial<RelayOptions> & Pick<Broker, 'burstMax'> = { burstMax: 8 },
) {
  const sent: string[] = []
  let unanswered: ((result: PublishResult) => void)[] | undefined = []
  const broker: Broker = {
    name: 'one silent queue',
    burstMax,
    openPublisher: () => ({
      state: { kind: 'open' },
      publish({ topic, payload }, settled) {
        sent.push(`${topic} ${String(payload)}`)
        if (topic === 'silent' && unanswered !== undefined) unanswered.push(settled)
        else setImmediate(settled, CONFIRMED)
      },
      ready: async () => {},
      close: async () => {},
    }),
  }
  const relay = createRelay({ ...SLOW, ...options, broker, store: store.outbox })
  onTestFinished(() => relay.stop())
  await relay.start()
  return {
    sent,
    refuse: () => {
      for (const settled of unanswered?.splice(0) ?? []) settled({ kind: 'refused', reason: 'not confirmed in time' })
    },
    resume: async () => {
      for (const settled of unanswered ?? []) settled(CONFIRMED)
      unanswered = undefined
      await relay.drain(AbortSignal.timeout(60_000))
    },
  }
}

test.each([
  { count: 20, burstMax: 8, strictOrder: false, unconfirmed: 8 },
  { count: 500, burstMax: 8, strictOrder: false, unconfirmed: 8 },
  { count: 500, burstMax: undefined, strictOrder: false, unconfirmed: SLOW.batchMax },
  { count: 500, burstMax: 8, strictOrder: true, unconfirmed: 1 },
])(
  'B45: a message passes $count for a silent queue after $unconfirmed of them are sent, and none is parked or lost',
  async ({ count, burstMax, strictOrder, unconfirmed }) => {
    const store = storeWith([...silent(count, 'k'), { topic: 'healthy', payload: 0 }])
    const { sent, resume } = await relayOn(store, { burstMax, strictOrder })
    await until('it passes', () => sent.includes('healthy 0'))
    expect(sent).toHaveLength(unconfirmed + 1)
    expect((await store.outbox.pending()).oldestParkedMs).toBeNull()
    await resume()
    expect(sent.filter((one) => one !== 'healthy 0')).toEqual(
      silent(count).map(({ payload }) => `silent ${String(payload)}`),
    )
  },
)

/** Commits a message of another topic after the first read for which `isDue` holds. @returns the reads until one returns it. */
function readsUntilLate({ outbox }: MemoryStore, isDue: (reads: number) => boolean): Promise<number> {
  const read = outbox.read.bind(outbox)
  let reads = 0
  let committedAfter: number | undefined
  return new Promise((resolve) => {
    outbox.read = async (...given) => {
      const result = await read(...given)
      reads += 1
      if (committedAfter === undefined && isDue(reads)) {
        committedAfter = reads
        outbox.insert([toRow({ topic: 'late', payload: 0 }, outboxLimits())])
        outbox.notifier.notify()
      }
      if (result.rows.some(({ topic }) => topic === 'late')) resolve(reads - (committedAfter ?? 0))
      return result
    }
  })
}

test.each([
  { count: 20, after: 1 },
  { count: 3_000, after: 1 },
  { count: 3_000, after: 6 },
])(
  'B45: two reads find a message behind $count that are being skipped, from read $after on',
  async ({ count, after }) => {
    const store = storeWith(silent(count))
    const reads = readsUntilLate(store, (done) => done === after)
    await relayOn(store)
    expect(await reads).toBeLessThanOrEqual(2)
  },
)

test('B45: two reads find a message behind thousands that are being parked', async () => {
  const store = storeWith([...silent(8), { topic: 'healthy', payload: 0 }, ...silent(3_000)])
  let hasTimedOut = false
  const reads = readsUntilLate(store, () => hasTimedOut)
  const { sent, refuse } = await relayOn(store, { burstMax: 8, publishTimeoutMs: 50 })
  await until('a later message is sent', () => sent.includes('healthy 0'))
  const timeoutAt = performance.now() + 50
  await until('the time is over', () => performance.now() > timeoutAt)
  refuse()
  hasTimedOut = true
  expect(await reads).toBeLessThanOrEqual(2)
})

test.for([true, false])(
  'I8: a row waits for a skipped one of its key, also if its own topic answers (strictOrder: %s)',
  async (strictOrder) => {
    const later = [
      { topic: 'healthy', orderingKey: 'k', payload: 1 },
      { topic: 'healthy', payload: 2 },
    ]
    const { sent, resume } = await relayOn(storeWith([...silent(200, 'k'), ...later]), { burstMax: 8, strictOrder })
    await until('the other one passes', () => sent.includes('healthy 2'))
    await resume()
    expect(sent.slice(-2)).toEqual(['silent 199', 'healthy 1'])
  },
)

test('B45: a new owner sends only a few of the parked rows of a silent queue', async () => {
  const store = storeWith([...silent(100), { topic: 'healthy', payload: 0 }])
  const acquired = await store.outbox.acquire(0, crypto.randomUUID(), 30_000)
  if (acquired.kind !== 'acquired') throw new Error(acquired.kind)
  const { rows } = await store.outbox.read(0, [], 100, 1_000_000)
  const parking = { reason: 'unconfirmed', error: 'silent', delayMs: 0, counts: false } as const
  await store.outbox.park(
    acquired.lease,
    30_000,
    rows.map(({ seq }) => ({ seq, ...parking })),
  )
  await store.outbox.release(acquired.lease)
  const { sent, resume } = await relayOn(store)
  await until('it passes', () => sent.includes('healthy 0'))
  expect(sent).toHaveLength(9)
  await resume()
  await until('all are sent', () => new Set(sent).size === 101)
  expect(sent).toHaveLength(101)
})

test('each answer gives a topic more room, which it loses after a pause', () => {
  const flowControl = new FlowControl(8, 10_000)
  const flight = { topic: 't', orderingKey: null, bytes: 100, placeInKey: 0, placeInTopic: 8, sentAt: 1_000 }
  for (let count = 0; count < 8; count += 1) flowControl.sentOfTopic('t', 1_000)
  expect(flowControl.roomOfTopic('t', 1_000)).toBe(0)
  for (let count = 0; count < 8; count += 1) flowControl.landed(flight, 1_005, true)
  expect([flowControl.roomOfTopic('t', 1_010), flowControl.roomOfTopic('t', 2_000)]).toEqual([64, 8])
})
