/**
 * Relay, worker and schedule obey the last call of start or stop, even if the previous call is still running. A start
 * waits for an unavailable store.
 */
import { describe, expect, test, vi } from 'vitest'
import { createOnce, OnceError } from '../../src/index.ts'
import { memoryBroker } from '../../tools/memory/broker/index.ts'
import { memory } from '../../tools/memory/store/index.ts'
import { eventually } from '../support/eventually.ts'

function open() {
  const store = memory()
  const once = createOnce({ store })
  const kind = once.define('start-stop', { handler: (_op, payload: number) => payload })
  return {
    store,
    relay: () => once.relay({ broker: memoryBroker() }),
    worker: () => once.worker({ kinds: [kind] }),
    schedule: () => once.schedule('often', { everyMs: 1_000, kind, payload: 1 }),
    /** The requests of running workers and schedules. */
    asked: [vi.spyOn(store.jobs, 'claimDue'), vi.spyOn(store.progress, 'read')],
  }
}

test.each(['worker', 'schedule'] as const)('a %s that is stopped while it starts does nothing', async (name) => {
  const { asked, ...make } = open()
  const part = make[name]()
  await Promise.all([part.start(), part.stop()])
  for (const call of asked) expect(call).not.toHaveBeenCalled()
  await expect(part.start()).rejects.toThrow('stopped; create a new one')
})

test.each(['worker', 'schedule'] as const)('a %s that is started twice at once runs once', async (name) => {
  const part = open()[name]()
  const [first, second] = await Promise.allSettled([part.start(), part.start()])
  expect([first.status, second.status]).toEqual(['fulfilled', 'rejected'])
  await part.stop()
})

test.each(['worker', 'schedule'] as const)('a %s whose store was refused can be started again', async (name) => {
  const { store, asked, ...make } = open()
  const part = make[name]()
  vi.spyOn(store, 'check').mockRejectedValueOnce(new Error('no tables'))
  await expect(part.start()).rejects.toThrow('no tables')
  await part.start()
  await eventually('it asks the store', () => asked.some((call) => call.mock.calls.length > 0))
  await part.stop()
})

test.each(['worker', 'schedule'] as const)(
  'a %s that starts while the store is away goes on when it is back',
  async (name) => {
    const { store, asked, ...make } = open()
    const part = make[name]()
    vi.spyOn(store, 'check').mockRejectedValueOnce(new OnceError('STORE_UNAVAILABLE', 'away'))
    await part.start()
    await eventually('it asks the store', () => asked.some((call) => call.mock.calls.length > 0))
    await part.stop()
  },
)

describe('a consumer that starts while the store is away', () => {
  const away = new OnceError('STORE_UNAVAILABLE', 'away')
  const make = () => {
    const store = memory()
    const broker = memoryBroker()
    broker.queue('shop', { topics: ['order'] })
    const states: (string | undefined)[] = []
    const consumer = createOnce({ store }).consumer({
      name: 'shop',
      source: broker.source('shop'),
      handle: () => {},
      onEvent: (event) => {
        if (event.event === 'state') states.push(event.state)
      },
    })
    return { lookup: vi.spyOn(store.inbox, 'lookup'), consumer, states }
  }

  test('reports that it waits, and runs when the store is back', async () => {
    const { lookup, consumer, states } = make()
    lookup.mockRejectedValueOnce(away)
    await consumer.start()
    expect(states).toEqual(['starting', 'paused', 'running'])
    await consumer.stop()
  })

  test('can be stopped', async () => {
    const { lookup, consumer, states } = make()
    lookup.mockRejectedValue(away)
    const started = consumer.start()
    await eventually('it pauses', () => states.includes('paused'))
    await Promise.all([consumer.stop(), expect(started).resolves.toBeUndefined()])
    expect(states.at(-1)).toBe('stopped')
  })

  test('fails at once on a permanent error, and can be started again', async () => {
    const { lookup, consumer } = make()
    lookup.mockRejectedValueOnce(new OnceError('SCHEMA_MISSING', 'no tables'))
    await expect(consumer.start()).rejects.toMatchObject({ code: 'SCHEMA_MISSING' })
    await consumer.start()
    await consumer.stop()
  })
})

test('a relay runs after start, stop, start, and does not after one more stop, even if the calls overlap', async () => {
  const relay = open().relay()
  const state = async () => (await relay.health()).state
  await Promise.all([relay.start(), relay.stop(), relay.start()])
  expect(await state()).not.toBe('stopped')
  await Promise.all([relay.stop(), relay.start(), relay.stop()])
  expect(await state()).toBe('stopped')
  await relay.start()
  expect(await state()).not.toBe('stopped')
  await relay.stop()
  await Promise.all([relay.start(), relay.stop(), relay.start(), relay.stop()])
  expect(await state()).toBe('stopped')
})
