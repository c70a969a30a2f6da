/** The kit's subscription, with a scripted client. */
import { expect, test, vi } from 'vitest'
import {
  deliveryOf,
  Held,
  pullSubscription,
  type Received,
  type Receiver,
} from '../../../../src/adapters/brokers/index.ts'
import type { Delivery } from '../../../../src/contracts/broker/contract.ts'
import { pause } from '../../../../src/shared/waiting.ts'
import { SEED, seededRandom } from '../../../support/seeded-random.ts'
import { type Call, called, connector, pass, useSimulatedClock } from './scripted.ts'

useSimulatedClock()

const LOCK_MS = 1_200

function received(handle: string, lockMs?: number): Received<string> {
  const native = { body: new Uint8Array(), headers: {}, source: 'q', topic: 't', redelivered: false }
  return { delivery: deliveryOf({ ...native, messageId: handle }), handle, lockMs }
}

async function subscribed(members: Partial<Receiver<number, string>> = {}, prefetch = 3) {
  const client = connector()
  const receives: Call<{ count: number; signal: AbortSignal }, readonly Received<string>[]>[] = []
  const acts: Call<string, readonly string[]>[] = []
  const act = (name: string) => (_: number, handles: readonly string[]) => called(acts, `${name} ${handles.join('')}`)
  const receiver: Receiver<number, string> = {
    ...client,
    receive: (_, count, signal) => called(receives, { count, signal }),
    ack: act('ack'),
    release: act('release'),
    renew: act('renew'),
    ...members,
  }
  const deliveries: Delivery[] = []
  const lost: unknown[] = []
  const subscription = await pullSubscription(
    receiver,
    {
      prefetch,
      onDelivery: (delivery) => void deliveries.push(delivery),
      onLost: (gone) => void lost.push(...gone.map(({ messageId }) => messageId)),
    },
    new AbortController().signal,
  )
  return {
    ...client,
    subscription,
    receives,
    acts,
    deliveries,
    lost,
    asked: () => acts.map(({ given }) => given),
    /** Answers the last receive with one message for each letter. */
    deliver: (handles: string, lockMs?: number) => {
      receives.at(-1)?.answer(Array.from(handles, (handle) => received(handle, lockMs)))
      return pass()
    },
  }
}

test('the acknowledgements of one turn travel together, make room after their answer, and a refused one is lost', async () => {
  const { subscription, deliver, deliveries, asked, acts, receives, lost } = await subscribed()
  await deliver('abc')
  expect(deliveries.slice(0, 2).map((one) => subscription.ack([one, one]))).toEqual([1, 1])
  await pass()
  expect([asked(), receives.length]).toEqual([['ack ab'], 1])
  acts[0]?.answer(['b'])
  await pass()
  expect([lost, receives[1]?.given.count]).toEqual([['b'], 2])
})

test('a throttled settlement loses only its delivery, and the other locks are still renewed', async () => {
  const { subscription, deliver, deliveries, asked, acts, lost, closed } = await subscribed()
  await deliver('abc', LOCK_MS)
  subscription.ack(deliveries.slice(0, 1))
  await pass()
  acts[0]?.answer(['a'])
  await pass(LOCK_MS / 3)
  expect([lost, asked(), closed]).toEqual([['a'], ['ack a', 'renew bc'], []])
})

test('SC43: a settlement without an answer ends the connection, and each of its deliveries is lost once', async () => {
  const { subscription, deliver, deliveries, lost, closed } = await subscribed()
  await deliver('abc')
  subscription.ack(deliveries.slice(0, 1))
  await pass(10_100)
  expect([lost.map(String).toSorted(), closed, subscription.ack(deliveries)]).toEqual([['a', 'b', 'c'], [1], 0])
  expect(subscription.state.kind).toBe('open')
})

test('a client that may receive and may not settle is not connected again without a pause', async () => {
  const { subscription, deliveries, sessions } = await subscribed({
    receive: async () => [received('a')],
    ack: () => Promise.reject(new Error('access denied')),
  })
  for (let step = 0; step < 100; step += 1) {
    subscription.ack(deliveries)
    await pass(10)
  }
  expect(sessions.length).toBeLessThan(12)
})

test('a renewal that fails or hangs is repeated before the lock ends, and a refused one loses its delivery', async () => {
  const { deliver, acts, asked, lost } = await subscribed()
  await deliver('ab', LOCK_MS)
  await pass(LOCK_MS / 3)
  acts[0]?.fail(new Error('throttled'))
  await pass(LOCK_MS / 3)
  expect(asked()).toEqual(['renew ab', 'renew ab', 'renew ab'])
  acts[2]?.answer(['b'])
  await pass(LOCK_MS / 2)
  expect([lost, asked().at(-1)]).toEqual([['b'], 'renew a'])
  await pass(LOCK_MS / 2)
  expect(lost).toEqual(['b', 'a'])
})

test('with renewMax, a renewal that always fails loses no delivery of another call', async () => {
  const renew = async (_: number, [handle]: readonly string[]) =>
    handle === 'b' ? Promise.reject(new Error('busy')) : []
  const { deliver, lost } = await subscribed({ renew, renewMax: 1 })
  await deliver('abc', LOCK_MS)
  await pass(3 * LOCK_MS)
  expect(lost).toEqual(['b'])
})

test('without renew a delivery is held for its whole lock', async () => {
  const { deliver, lost } = await subscribed({ renew: undefined })
  await deliver('a', LOCK_MS)
  await pass(LOCK_MS - 10)
  expect(lost).toEqual([])
  await pass(LOCK_MS / 6)
  expect(lost).toEqual(['a'])
})

test('a client that answers at once with no message is not asked in a busy loop', async () => {
  const receive = vi.fn(async () => (receive.mock.calls.length < 100 ? [] : new Promise<never>(() => {})))
  await subscribed({ receive })
  await pass(1_000)
  expect(receive.mock.calls.length).toBeLessThan(25)
})

test('a receive that hangs is aborted and repeated; if it ignores the abort, the connection ends', async () => {
  const { receives, closed, lost, deliver } = await subscribed()
  await deliver('a')
  await pass(90_001)
  expect(receives[1]?.given.signal.aborted).toBe(true)
  receives[1]?.fail(new Error('aborted'))
  await pass()
  expect([receives.length, closed, lost]).toEqual([3, [], []])
  await pass(100_001)
  expect([closed, lost]).toEqual([[1], ['a']])
})

test('a message that arrives after the stop is released at once', async () => {
  const { subscription, deliver, deliveries, asked } = await subscribed()
  await subscription.stop()
  await deliver('a')
  expect([asked(), deliveries]).toEqual([['release a'], []])
})

test('close sends the last acknowledgements, releases the rest, also late arrivals, and leaves no timer', async () => {
  const { subscription, deliver, deliveries, asked, closed } = await subscribed({}, 5)
  await deliver('abc', 60_000)
  subscription.ack(deliveries.slice(0, 1))
  const closing = subscription.close()
  await pass()
  subscription.ack(deliveries.slice(1, 2))
  await deliver('d')
  expect([asked(), deliveries.length, closed]).toEqual([['ack a', 'release d', 'ack b', 'release c'], 3, []])
  await pass(5_001)
  await closing
  expect([closed, vi.getTimerCount()]).toEqual([[1], 0])
})

test('I8: a delivery that arrives while resume hands on earlier ones comes after them', () => {
  const order: unknown[] = []
  const add = (handle: string) => held.add(received(handle).delivery, handle)
  const held: Held<string> = new Held({
    prefetch: 3,
    onDelivery: ({ messageId }) => void (order.push(messageId) === 1 && add('c')),
  })
  held.pause()
  for (const handle of 'ab') add(handle)
  held.resume()
  expect(order).toEqual(['a', 'b', 'c'])
})

test.for([0, 1, 2, 3, 4, 5])(
  'R31 SC43: under random faults each delivery is settled or lost once, within the prefetch and its lock (%i)',
  async (round) => {
    const random = seededRandom(SEED * 100 + round)
    const below = (count: number) => Math.floor(random() * count)
    const prefetch = 2 + 3 * round
    const lockedUntil = new Map<string, number>()
    const sent = new Map<string, string>()
    const done = new Set<string>()
    const taken = new Set<string>()
    const broken: string[] = []
    const act = (name: string) => async (_: number, handles: readonly string[]) => {
      const signal = scene.sessions.at(-1)?.signal
      for (const handle of name === 'renew' ? [] : handles) {
        if (sent.has(handle)) broken.push(`${handle} is settled twice`)
        sent.set(handle, name)
      }
      const fate = below(60)
      await (fate === 0 ? new Promise(() => {}) : pause(below(80), signal))
      if (fate === 1) throw new Error('reset')
      const refused = handles.filter((handle) => taken.has(handle) || below(25) === 0)
      for (const handle of refused) taken.add(handle)
      for (const handle of handles.filter((one) => !refused.includes(one))) {
        if (name === 'renew') lockedUntil.set(handle, performance.now() + LOCK_MS)
        else done.add(handle)
      }
      return refused
    }
    const receive = async (_: number, count: number, signal: AbortSignal) => {
      await pause(below(100), signal)
      if (below(60) === 0) throw new Error('reset')
      return Array.from({ length: Math.min(count, below(6)) }, () => {
        const handle = String(lockedUntil.size)
        lockedUntil.set(handle, performance.now() + LOCK_MS)
        return received(handle, LOCK_MS)
      })
    }
    const reconnect = { minMs: 5, maxMs: 50 }
    const acts = { ack: act('ack'), release: act('release'), renew: act('renew') }
    const scene = await subscribed({ receive, ...acts, receiveMax: 3, receivesMax: 3, reconnect }, prefetch)
    const { subscription, deliveries, lost } = scene
    const settled = new Map<unknown, string>()
    const inHand = () => deliveries.filter(({ messageId }) => !settled.has(messageId) && !lost.includes(messageId))
    let pausedAt: number | undefined
    for (let step = 0; step < 150; step += 1) {
      await pass(below(120))
      if (inHand().length > prefetch) broken.push('more than the prefetch')
      if (pausedAt !== undefined && deliveries.length > pausedAt) broken.push('a delivery during a pause')
      for (const one of inHand()) {
        const id = one.messageId ?? ''
        if (performance.now() > (lockedUntil.get(id) ?? 0) + LOCK_MS / 12) broken.push(`${id} is held without its lock`)
        // Every fifth handler takes several locks' time.
        if (below(Number(id) % 5 === 0 ? 60 : 3) > 0) continue
        const how = below(5) === 0 ? 'release' : 'ack'
        if (subscription[how]([one, one]) !== 1) broken.push(`${id} cannot be settled`)
        settled.set(id, how)
      }
      if (subscription.ack(deliveries.filter(({ messageId }) => lost.includes(messageId))) > 0)
        broken.push('lost and settled')
      if (below(pausedAt === undefined ? 25 : 5) > 0) continue
      pausedAt = pausedAt === undefined ? deliveries.length : undefined
      await (pausedAt === undefined ? subscription.resume() : subscription.pause())
    }
    const closing = subscription.close()
    await pass(7_100)
    await closing
    for (const { messageId: id = '' } of deliveries) {
      if (!done.has(id) && !lost.includes(id)) broken.push(`${id} is neither settled nor lost`)
      if (sent.get(id) === 'ack' && settled.get(id) !== 'ack') broken.push(`${id} is acknowledged without its consumer`)
    }
    expect(broken).toEqual([])
    expect(new Set(lost).size).toBe(lost.length)
    expect(done.size).toBeGreaterThan(0)
    expect([scene.closed.length, vi.getTimerCount()]).toEqual([scene.sessions.length, 0])
  },
)
