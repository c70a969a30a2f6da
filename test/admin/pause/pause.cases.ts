/** Pauses of listeners and consumers, and how every pause is listed. The operator has a `once` of its own. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { createOnce } from '../../../src/index.ts'
import type { StoreHarness } from '../../../tools/conformance/store/harness.ts'
import { MemoryBroker } from '../../../tools/memory/broker/index.ts'
import { eventually } from '../../support/eventually.ts'

export const ANN = { actor: 'ann', reason: 'outage' }
const HOUR_MS = 3_600_000

async function shopOn(harness: StoreHarness) {
  const opened = await harness.open()
  const { store } = opened
  const once = createOnce({ store, quiet: true })
  const { admin } = createOnce({ store, quiet: true })
  onTestFinished(() => once.close().then(() => opened.close()))
  const broker = new MemoryBroker()
  broker.queue('billing', { topics: ['order'] })
  const add = (...payloads: number[]) =>
    once.transaction({ scope: 'shop', key: crypto.randomUUID(), payload: null }, async ({ outbox }) => {
      for (const payload of payloads) await outbox.add({ topic: 'order', orderingKey: 'one', payload })
    })
  const publish = async (...payloads: number[]) => {
    await add(...payloads)
    const relay = once.relay({ broker })
    await relay.start()
    await relay.drain()
    await relay.stop()
  }
  const got: unknown[] = []
  const handle = ({ message }: { message: { body: unknown; attempt: number; redelivered: boolean } }) => {
    got.push(message.attempt > 1 || message.redelivered ? 'repeated' : message.body)
  }
  const billing = { name: 'billing', source: broker.source('billing'), orderBy: true, pollMs: 20, handle } as const
  return { opened, store, once, admin, broker, add, publish, got, handle, billing }
}

export function pauseTests(harness: StoreHarness): void {
  test('a paused listener gets its events after the resume, in order and as first attempts', async () => {
    const { once, admin, add, got, handle } = await shopOn(harness)
    const other = vi.fn()
    const listeners = await once.listen({
      mail: { topics: ['order'], handle },
      stock: { topics: ['order'], handle: other },
    })
    await listeners.drain()
    expect(await admin.pause({ listener: 'mail' }, ANN)).toBe('paused')
    await add(1, 2, 3)
    await listeners.drain()
    expect([got, other.mock.calls.length]).toEqual([[], 3])
    expect(await admin.standstills({ of: 'inbox', stillMs: 0 })).toMatchObject({
      standstills: [],
      findings: [{ state: 'paused', pause: { part: 'listener', name: 'mail', ...ANN, endsInMs: null } }],
    })
    expect((await admin.overview()).backlogs?.['inbox.waiting']?.oldestMs).toBe(0)
    expect(await admin.resume({ listener: 'mail' }, ANN)).toBe('resumed')
    await listeners.drain()
    expect(got).toEqual([1, 2, 3])
  })

  test('a paused consumer keeps the deliveries that it has, and starts none of them', async () => {
    const { once, admin, store, publish, got, handle, billing } = await shopOn(harness)
    await publish(1, 2, 3)
    // The source delivers only after the consumer has seen the pause, as one does whose messages are on their way.
    const late: (() => void)[] = []
    const subscribe: typeof billing.source.subscribe = (options, signal) =>
      billing.source.subscribe({ ...options, onDelivery: (one) => late.push(() => options.onDelivery(one)) }, signal)
    const consumer = once.consumer({ ...billing, source: { name: 'billing', subscribe } })
    // Two idle consumers share their polls.
    const shared = store.inbox.dueConsumers && vi.spyOn(store.inbox as Required<typeof store.inbox>, 'dueConsumers')
    await consumer.start()
    const broker = new MemoryBroker()
    broker.queue('idle', { topics: [] })
    await once.consumer({ name: 'idle', source: broker.source('idle'), pollMs: 20, handle }).start()
    await eventually('it is idle', () => late.length === 3 && shared?.mock.calls.length !== 0)
    expect(await once.admin.pause({ consumer: 'billing' }, ANN)).toBe('paused')
    await eventually('it has paused', () => consumer.health().reason === 'paused by an operator')
    for (const deliver of late) deliver()
    await publish(4)
    await consumer.drain({ quietMs: 0 })
    expect([got, late.length, consumer.health().state]).toEqual([[], 3, 'running'])
    await admin.resume({ consumer: 'billing' }, ANN)
    await eventually('it has resumed', () => got.length === 3 && late.length === 4)
    expect([got, consumer.health().reason]).toEqual([[1, 2, 3], undefined])
  })

  test('restarts during a pause take no delivery, and the pause ends by itself', async () => {
    const { opened, once, admin, publish, got, billing } = await shopOn(harness)
    await publish(1, 2)
    await admin.pause({ consumer: 'billing' }, { ...ANN, forMs: HOUR_MS })
    const [first, second] = [once.consumer(billing), once.consumer(billing)]
    await first.start()
    await first.stop()
    await second.start()
    await second.drain({ quietMs: 0 })
    expect(await second.depth()).toMatchObject({ ready: 2 })
    await opened.advance(HOUR_MS)
    await eventually('both have run', () => got.length === 2)
    expect(got).toEqual([1, 2])
    expect(await admin.resume({ consumer: 'billing' }, ANN)).toBe('notPaused')
  })

  test('jobs of a paused kind lack no worker, and hide none that do', async () => {
    const { opened, once, admin } = await shopOn(harness)
    const start = (kind: string) =>
      once.define(kind, { handler() {} }).start({ scope: 'shop', key: kind, payload: null })
    await start('pay')
    expect(await admin.pause({ kind: 'pay' }, ANN)).toBe('paused')
    await opened.advance(HOUR_MS)
    expect((await admin.overview()).backlogs?.['operations.due']?.oldestMs).toBe(0)
    await start('mail')
    await opened.advance(1_000)
    expect(await admin.standstills({ of: 'operations', stillMs: 0, limit: 1 })).toMatchObject({
      standstills: [{ state: 'no-worker', name: 'mail', groups: 1 }],
      findings: [{ name: 'kind pay', pause: { endsInMs: null } }],
    })
  })

  test('a second pause replaces the actor and the end, and keeps the age', async () => {
    const { opened, admin } = await shopOn(harness)
    await admin.pause({ kind: 'pay' }, ANN)
    await opened.advance(HOUR_MS)
    await admin.pause({ kind: 'pay' }, { actor: '$bob', reason: '$fixed', forMs: HOUR_MS })
    const { pauses } = await admin.overview()
    expect(pauses).toMatchObject([{ actor: '$bob', reason: '$fixed', endsInMs: expect.any(Number) }])
    expect(pauses?.[0]?.ageMs).toBeGreaterThanOrEqual(HOUR_MS)
    expect(await admin.resume({ consumer: 'pay' }, ANN)).toBe('notPaused')
  })
}
