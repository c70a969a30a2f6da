/** The order of a lane's steps is its protocol. */
import { randomUUID } from 'node:crypto'
import { afterEach, expect, test, vi } from 'vitest'
import { Lane } from '../../../src/domain/relay/lane.ts'
import { relaySettings } from '../../../src/domain/relay/options.ts'
import { createOnce } from '../../../src/index.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'

const RENEWALS_MAX = 20

afterEach(() => vi.restoreAllMocks())

/** The steps that a new owner takes to publish two rows. */
async function stepsTaken({ deaths = 0, leaseUsed = 0, renewalUses = 0 }): Promise<string[]> {
  const store = memory()
  const broker = memoryBroker()
  broker.queue('shop', { topics: ['order'] })
  await createOnce({ store }).transaction({ scope: 'lane', key: 'a', payload: null }, ({ outbox }) =>
    outbox.add([1, 2].map((payload) => ({ topic: 'order', payload }))),
  )
  let published = 0
  const settings = relaySettings({
    store: store.outbox,
    broker,
    pollMs: 60_000,
    onEvent(event) {
      if (event.event === 'published') published += event.count
      if (published === 2) lane.stop()
    },
  })
  const acquired = await store.outbox.acquire(0, randomUUID(), settings.leaseMs)
  if (acquired.kind !== 'acquired') throw new Error(acquired.kind)
  const publisher = broker.openPublisher({ publishTimeoutMs: settings.publishTimeoutMs })
  await publisher.ready(AbortSignal.timeout(60_000))
  const [now, renew] = [performance.now.bind(performance), store.outbox.renew.bind(store.outbox)]
  let renewals = 0
  vi.spyOn(performance, 'now').mockImplementation(() => now() + renewals * renewalUses * settings.leaseMs)
  vi.spyOn(store.outbox, 'renew').mockImplementation((...given) => {
    renewals += 1
    if (renewals === RENEWALS_MAX) lane.stop()
    return renew(...given)
  })
  const spies = Lane.TURN.map((step) => ({ name: step.name, act: vi.spyOn(step, 'act') }))
  const lane = new Lane(settings, publisher, acquired.lease, deaths, performance.now() - leaseUsed * settings.leaseMs)
  await lane.run()
  await publisher.close()
  const calls = spies.flatMap(({ name, act }) => act.mock.invocationCallOrder.map((order) => ({ name, order })))
  return calls.sort((one, other) => one.order - other.order).map(({ name }) => name)
}

test('a turn tries the steps that keep a promise before those that send or read', () => {
  expect(Lane.TURN.map(({ name }) => name)).toEqual([
    'park or quarantine',
    'renew',
    'settle before the next claim',
    'pause',
    'refresh stopped keys',
    'make durable',
    'retry parked',
    'send',
    'send at most once',
    'look for writers',
    'settle and read',
    'read',
    'settle',
  ])
})

test('I8: a new owner learns of stopped keys and parked rows before it reads, sends and settles', async () => {
  expect(await stepsTaken({})).toEqual(['refresh stopped keys', 'retry parked', 'read', 'send', 'settle'])
})

test('I5: a lease that is half over is renewed first', async () => {
  expect((await stepsTaken({ leaseUsed: 0.5 }))[0]).toBe('renew')
})

test('I12: a lane publishes although each renewal takes more than a third of its lease', async () => {
  expect(await stepsTaken({ leaseUsed: 0.5, renewalUses: 0.35 })).toContain('settle')
})

test('I15: after crashes, each row is settled before the next one is sent', async () => {
  const one = ['send', 'settle before the next claim']
  expect((await stepsTaken({ deaths: 2 })).slice(-4)).toEqual([...one, ...one])
})
