/**
 * A loop whose look at the store fails repeats the look soon, not at its next poll. Where a test says `NEVER_MS`, a poll
 * would come too late; where it says `OFTEN_MS`, a pause that grows beyond the poll would.
 */

import { afterEach, expect, test, vi } from 'vitest'
import { type ClaimHolder, Poller } from '../../src/domain/inbox/dispatch/poller.ts'
import { createOnce, type RelayEvent, type SchedulerEvent, type WorkerEvent } from '../../src/index.ts'
import { OnceError } from '../../src/shared/errors.ts'
import { Loop } from '../../src/shared/loop-lifecycle.ts'
import { lookAgainMs } from '../../src/shared/waiting.ts'
import { deliveryOf, markOf, waitingOf } from '../../tools/conformance/store/inbox-setup.ts'
import { memoryBroker } from '../../tools/memory/broker/index.ts'
import { memory } from '../../tools/memory/store/index.ts'
import { eventually } from '../support/eventually.ts'
import { withoutRealTimers } from '../support/without-real-timers.ts'

const NEVER_MS = 60_000
const OFTEN_MS = 10
/** With pauses that grow up to ten seconds, so many failures in a row take longer than `eventually` waits. */
const MANY = 12
const WAITING = { delivery: deliveryOf({}) }

const ending: (() => Promise<unknown>)[] = []
afterEach(async () => {
  for (const end of ending.splice(0).reverse()) await end()
  vi.useRealTimers()
})

/** Lets the next `times` calls of a method fail. */
function failing<T extends object, K extends keyof T & string>(part: T, method: K, times: number): { left: number } {
  const failures = { left: times }
  const done = (part[method] as (...given: unknown[]) => unknown).bind(part)
  Object.assign(part, {
    [method]: async (...given: unknown[]) => {
      if (failures.left === 0) return await done(...given)
      failures.left -= 1
      throw new OnceError('STORE_UNAVAILABLE', 'the store is away')
    },
  })
  return failures
}

test('a failed look is repeated soon, then less and less often, and never later than the next poll', () => {
  for (const everyMs of [10, 1_000, 60_000]) {
    const longest = Array.from({ length: 20 }, (_, n) => lookAgainMs(n + 1, everyMs, () => 1))
    expect(longest[0]).toBeLessThanOrEqual(200)
    expect(longest).toEqual(longest.toSorted((a, b) => a - b))
    expect(Math.max(...longest)).toBeLessThanOrEqual(everyMs)
    expect(lookAgainMs(1, everyMs, () => 0)).toBeGreaterThan(0)
  }
})

test('a relay that could not ask for its lanes takes them when the store answers again', async () => {
  const store = memory()
  const once = createOnce({ store })
  const broker = memoryBroker()
  const queue = broker.queue('all', { topics: ['#'] })
  // The first call is that of start(), which waits for nothing.
  const failures = failing(store.outbox, 'lanes', 3)
  const relay = once.relay({ broker, pollMs: NEVER_MS })
  ending.push(() => relay.stop())
  await relay.start()
  await once.transaction({ scope: 'looks', key: 'a', payload: 1 }, ({ outbox }) =>
    outbox.add({ topic: 't', payload: 1 }),
  )
  await eventually('it is published', () => queue.length === 1)
  expect(failures.left).toBe(0)
})

test('parked messages that were found and not sent, because the connection had ended, are looked for again', async () => {
  const store = memory()
  const once = createOnce({ store })
  const broker = memoryBroker()
  broker.queue('some', { topics: ['other'] })
  const events: RelayEvent[] = []
  const relay = once.relay({
    broker,
    pollMs: NEVER_MS,
    backoff: { minMs: 10, maxMs: 20 },
    onEvent: (event) => events.push(event),
  })
  ending.push(() => relay.stop())
  const due = store.outbox.due.bind(store.outbox)
  let cut = false
  store.outbox.due = async (...given) => {
    const found = await due(...given)
    if (found.rows.length > 0 && !cut) {
      cut = true
      broker.queue('late', { topics: ['t'] })
      broker.disconnect()
    }
    return found
  }
  await relay.start()
  await once.transaction({ scope: 'looks', key: 'a', payload: 1 }, ({ outbox }) =>
    outbox.add({ topic: 't', payload: 1 }),
  )
  await eventually('it is published', () => events.some(({ event }) => event === 'published'))
  expect(cut).toBe(true)
})

test('a worker asks a store that was away for long as often as it polls', async () => {
  const store = memory()
  const once = createOnce({ store })
  const events: WorkerEvent[] = []
  const kind = once.define('looks', { handler: () => 1 })
  const worker = once.worker({ kinds: [kind], pollMs: OFTEN_MS, onEvent: (event) => events.push(event) })
  ending.push(() => worker.stop())
  const failures = failing(store.jobs, 'claimDue', MANY)
  await worker.start()
  await eventually('it has met the outage to its end', () => failures.left === 0)
  const pauses = events.flatMap((event) => (event.event === 'storeUnavailable' ? [event.retryInMs] : []))
  expect(pauses).toHaveLength(MANY)
  expect(Math.max(...pauses)).toBeLessThanOrEqual(OFTEN_MS)
})

test('a scheduler asks a store that was away for long as often as it polls', async () => {
  const store = memory()
  const once = createOnce({ store })
  const events: SchedulerEvent[] = []
  const kind = once.define('looks', { handler: () => 1 })
  const schedule = once.schedule('looks', {
    everyMs: 3_600_000,
    kind,
    payload: null,
    pollMs: OFTEN_MS,
    onEvent: (event) => events.push(event),
  })
  ending.push(() => schedule.stop())
  const failures = failing(store.progress, 'read', MANY)
  await schedule.start()
  await eventually('it has met the outage to its end', () => failures.left === 0)
  const pauses = events.flatMap((event) => (event.event === 'storeUnavailable' ? [event.retryInMs] : []))
  expect(pauses).toHaveLength(MANY)
  expect(Math.max(...pauses)).toBeLessThanOrEqual(OFTEN_MS)
})

test('a consumer asks a store that was away for long as often as it polls, and then applies the waiting message', async () => {
  const { once, store, applied } = await waiting()
  const consumer = once.consumer(applied.options({ pollMs: OFTEN_MS }))
  ending.push(() => consumer.stop())
  await consumer.start()
  const failures = failing(store.inbox, 'lookup', MANY)
  failing(store.inbox, 'claimDue', 1)
  await eventually('it is applied', () => applied.ids.length === 1)
  expect(failures.left).toBe(0)
})

test('a drain does not take a look that failed for one that found nothing', async () => {
  const { once, store, applied } = await waiting()
  const consumer = once.consumer(applied.options({ pollMs: NEVER_MS }))
  ending.push(() => consumer.stop())
  failing(store.inbox, 'claimDue', 3)
  await consumer.start()
  await consumer.drain({ quietMs: 0, signal: AbortSignal.timeout(20_000) })
  expect(applied.ids).toEqual(['a'])
})

/** A store in which one message waits for its next attempt, and a consumer's options. */
async function waiting() {
  const store = memory()
  const once = createOnce({ store })
  const broker = memoryBroker()
  broker.queue('orders', { topics: ['#'] })
  await store.inbox.wait([waitingOf(markOf('x', { consumer: 'billing', messageId: 'a' }), WAITING)])
  const ids: string[] = []
  const options = ({ pollMs }: { readonly pollMs: number }) => ({
    name: 'billing',
    source: broker.source('orders'),
    pollMs,
    handle: ({ message }: { readonly message: { readonly id: string } }) => void ids.push(message.id),
  })
  return { store, once, applied: { ids, options } }
}

test('claims whose renewal failed are renewed before the lease ends, and a failed purge does not wait for its next turn', async () => {
  vi.useFakeTimers()
  withoutRealTimers()
  const leaseMs = 30_000
  const purgeEveryMs = 600_000
  const renewals: number[] = []
  const purges: number[] = []
  const refused = new Error('the store is away')
  const settings = {
    consumer: 'billing',
    leaseMs,
    pollMs: 1_000,
    types: undefined,
    headsOnly: false,
    graceMs: 0,
    purgeEveryMs,
    purgeMax: 10,
  }
  const holder: ClaimHolder = {
    nextClaim: () => undefined,
    addClaimed: () => {},
    claims: () => [{ id: 'a', owner: 'me', attempts: 1 }],
    loseClaims: () => {},
  }
  const store = {
    claimDue: () => Promise.reject(refused),
    renew: () => {
      renewals.push(performance.now())
      return Promise.reject(refused)
    },
    purgeMarks: () => {
      purges.push(performance.now())
      return Promise.reject(refused)
    },
  }
  const loop = new Loop('consumer')
  const poller = new Poller(settings, { store, loop, holder, purged: () => {}, storeFailed: () => {} })
  await loop.start(
    async () => {},
    () => poller.run(),
  )
  await vi.advanceTimersByTimeAsync(leaseMs / 2)
  expect(renewals.length).toBeGreaterThanOrEqual(3)
  await vi.advanceTimersByTimeAsync(purgeEveryMs * 1.25)
  expect(purges.length).toBeGreaterThanOrEqual(3)
  const stopped = loop.stop()
  await vi.advanceTimersByTimeAsync(leaseMs)
  await stopped
})
