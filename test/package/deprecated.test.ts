/** Each name in docs/operate/upgrading.md still works. The type check of this file proves the same for the types. */
import { expect, expectTypeOf, test } from 'vitest'
import { consumerEvent } from '../../src/domain/inbox/events.ts'
import { STOP_OPTIONS } from '../../src/domain/job/options.ts'
import { workerEvent } from '../../src/domain/job/worker/events.ts'
import { WORKER_OPTIONS } from '../../src/domain/job/worker/options.ts'
import { schedulerEvent } from '../../src/domain/schedule/events.ts'
import {
  type ConsumerEvent,
  createOnce,
  type RelayEvent,
  type SchedulerEvent,
  type Warning,
  type WorkerEvent,
} from '../../src/index.ts'
import { memory } from '../../tools/memory/store/index.ts'
import { eventually } from '../support/eventually.ts'

const OPERATION = { scope: 'shop', key: 'k', payload: 1 }

// once.resolve has another default for `final`; see test/admin/acts.test.ts.
test.each([
  'unfinished',
  'history',
  'redrive',
  'unaccounted',
  'accountFor',
  'quarantined',
  'redriveMessages',
  'discardMessages',
  'purge',
] as const)('once.%s is the function of once.admin, also in a copy of once', (name) => {
  const copy = { ...createOnce({ store: memory() }) }
  expect(copy[name]).toBeTypeOf('function')
  expect(copy[name]).toBe(copy.admin[name])
})

test('newer functions of once.admin are not members of once', () => {
  const once = createOnce({ store: memory() })
  expect(Object.keys(once.admin).filter((name) => name in once)).toHaveLength(10)
})

test('graceMs sets stopTimeoutMs unless that is given, and errors do not offer it', async () => {
  expect(WORKER_OPTIONS.read('', { kinds: [], graceMs: 7 }).stopTimeoutMs).toBe(7)
  expect(STOP_OPTIONS.read('', { graceMs: 0 }).stopTimeoutMs).toBe(0)
  expect(STOP_OPTIONS.read('', { graceMs: 7, stopTimeoutMs: 0 }).stopTimeoutMs).toBe(0)
  const once = createOnce({ store: memory() })
  await expect(once.stop({ graceMs: -1 })).rejects.toThrow('graceMs must be a whole number from 0 to 600000')
  await expect(once.stop({ grace: 1 } as never)).rejects.toThrow(/the options are stopTimeoutMs$/)
  await once.stop({ graceMs: 0 })
})

test('onEvent of a relay, a listener and createOnce gets kind, and the listener gets error', async () => {
  const events: (RelayEvent | ConsumerEvent | Warning)[] = []
  const onEvent = (event: (typeof events)[number]) => events.push(event)
  const once = createOnce({ store: memory(), onEvent })
  const handle = () => Promise.reject(new RangeError('no'))
  const listeners = await once.listen({ mail: { topics: ['placed'], handle, onEvent } }, { relay: { onEvent } })
  try {
    await once.transaction(OPERATION, async ({ outbox }) => {
      for (const topic of ['placed', 'unheard']) await outbox.add({ topic, payload: 1 })
    })
    await eventually('both messages wait', () => events.filter(({ event }) => event === 'waiting').length >= 2)
    await listeners.drain()
  } finally {
    await listeners.stop()
  }
  for (const expected of [
    { event: 'laneAcquired', kind: 'laneAcquired' },
    { event: 'waiting', kind: 'parked', topic: 'unheard' },
    { event: 'waiting', kind: 'waiting', type: 'placed', errorName: 'RangeError', error: 'RangeError' },
    { event: 'warning', kind: 'warning' },
  ]) {
    expect(events).toContainEqual(expect.objectContaining(expected))
  }
})

test('onEvent of a worker and a schedule gets type', async () => {
  const events: (WorkerEvent | SchedulerEvent)[] = []
  const onEvent = (event: (typeof events)[number]) => events.push(event)
  const once = createOnce({ store: memory() })
  const kind = once.define('report', { handler: () => 1 })
  const parts = [
    once.worker({ kinds: [kind], graceMs: 0, onEvent }),
    once.schedule('often', { everyMs: 1_000, kind, payload: 1, onEvent }),
  ]
  try {
    for (const part of parts) await part.start()
    await eventually('a job is completed', () => events.some(({ event }) => event === 'completed'))
  } finally {
    for (const part of parts) await part.stop()
  }
  expect(events).toContainEqual(expect.objectContaining({ event: 'ticked', type: 'ticked' }))
  expect(events).toContainEqual(expect.objectContaining({ event: 'completed', type: 'completed', kind: 'report' }))
})

test('a renamed event keeps its earlier name in the deprecated member', () => {
  const outage = { event: 'storeUnavailable', error: null, retryInMs: 1 } as const
  expect(workerEvent(outage).type).toBe('unavailable')
  expect(schedulerEvent({ ...outage, name: 'often' }).type).toBe('unavailable')
  expect(consumerEvent({ event: 'lateAck', consumer: 'c', count: 1 }).kind).toBe('late-ack')
  expect(consumerEvent({ event: 'leaseLost', consumer: 'c', id: '1', source: '', type: 't' }).kind).toBe('fenced')
})

test('the deprecated members have exactly their earlier values, so a switch over them stays exhaustive', () => {
  expectTypeOf<RelayEvent['kind']>().toEqualTypeOf<
    | `lane${'Acquired' | 'Lost' | 'Released' | 'Foreign'}`
    | 'published'
    | 'parked'
    | 'quarantined'
    | 'disconnected'
    | 'connected'
    | 'slowRead'
    | 'storeUnavailable'
    | 'storeAvailable'
    | 'bell'
  >()
  expectTypeOf<ConsumerEvent['kind']>().toEqualTypeOf<
    | 'applied'
    | 'duplicate'
    | 'mismatch'
    | 'waiting'
    | 'quarantined'
    | 'unresolved'
    | 'fenced'
    | 'error'
    | 'split'
    | 'lost'
    | 'late-ack'
    | 'purged'
    | 'state'
  >()
  expectTypeOf<WorkerEvent['type']>().toEqualTypeOf<
    'completed' | 'leaseLost' | 'released' | 'parked' | 'unclaimed' | 'unavailable'
  >()
  expectTypeOf<SchedulerEvent['type']>().toEqualTypeOf<
    'ticked' | 'skipped' | 'replaced' | 'clockSetBack' | 'mismatch' | 'unavailable'
  >()
})

test('the deprecated members narrow an event', () => {
  expectTypeOf((event: RelayEvent) => (event.kind === 'parked' ? event.delayMs : 0)).returns.toBeNumber()
  expectTypeOf((event: ConsumerEvent) => (event.kind === 'late-ack' ? event.count : 0)).returns.toBeNumber()
  expectTypeOf((event: ConsumerEvent) => (event.kind === 'split' ? event.error : '')).returns.toBeString()
  expectTypeOf((event: WorkerEvent | SchedulerEvent) =>
    event.type === 'unavailable' ? event.retryInMs : 0,
  ).returns.toBeNumber()
  expectTypeOf<Extract<ConsumerEvent, { kind: 'waiting' }>['error']>().toEqualTypeOf<string | undefined>()
})
