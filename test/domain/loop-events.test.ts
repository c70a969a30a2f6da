/** The events of jobs, schedules, relays and consumers in the stream. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { describe, expect, onTestFinished, test } from 'vitest'
import { engineOf } from '../../src/domain/operation/engine.ts'
import { type LiveOnce, OnceError, unprocessable } from '../../src/index.ts'
import { memoryBroker } from '../../tools/memory/broker/index.ts'
import type { MemoryTx } from '../../tools/memory/store/index.ts'
import { eventually } from '../support/eventually.ts'
import { memoryHarness } from '../support/harnesses/memory.ts'
import { stores } from '../support/harnesses/stores.ts'
import { consume } from '../support/scenes/consume.ts'
import { countsAgree, subscribed } from './loop-events.cases.ts'

const JOB = { scope: ['acme', 'orders'], key: 'order-seven', payload: null }
const HOUR_MS = 3_600_000
const OPERATION = { scope: 'shop', key: 'order-seven', payload: null }

describe.for(Object.entries(stores()))('%s', ([, harness]) => countsAgree(harness))

/** Spans of one part, with the `traceparent` of each message that they come from. */
function traced(once: LiveOnce<MemoryTx>, only: string) {
  const active = new AsyncLocalStorage<object>()
  const spans: { from: unknown[] | undefined; ends: string[] }[] = []
  engineOf('test', once).reporter.events.tracer = {
    carrier: () => undefined,
    start(part, _name, _facts, from) {
      if (part !== only) return undefined
      const span = { from: from?.map(({ traceparent }) => traceparent), ends: [] as string[] }
      spans.push(span)
      return { run: (work) => active.run(span, work), end: ({ event }) => void span.ends.push(event) }
    },
  }
  return { spans, active: () => active.getStore() }
}

describe('jobs', () => {
  async function crashed(claimsMax: number) {
    const scene = await subscribed(memoryHarness, { identify: true })
    const kind = scene.once.define('charge', { claimsMax, handler() {} })
    await kind.start(JOB)
    await scene.store.jobs.claimDue([{ kind: 'charge', version: 1, leaseMs: HOUR_MS, claimsMax }], 1)
    await scene.opened.advance(HOUR_MS + 1)
    return { ...scene, kind }
  }

  test('kind.run reports its takeover and its attempt with key and scope, and a replay is no attempt', async () => {
    const { kind, counts, named } = await crashed(10)
    await kind.run(JOB)
    await kind.run(JOB)
    expect(counts('job')).toEqual({ 'takenOver charge': 1, 'succeeded charge': 1 })
    expect(named('job.succeeded')).toMatchObject([{ attempt: 2, identity: { key: JOB.key, scope: JOB.scope } }])
  })

  test('a history that cannot be read does not fail the attempt', async () => {
    const { once, store, counts } = await subscribed(memoryHarness)
    const kind = once.define('charge', { handler() {} })
    await kind.start(JOB)
    const { claimed } = await store.jobs.claimDue([{ kind: 'charge', version: 1, leaseMs: HOUR_MS, claimsMax: 10 }], 1)
    for (const { lease } of claimed) {
      await store.jobs.release(lease, { state: 'processing', dueInMs: 0, failed: false, reason: 'stopping' })
    }
    store.jobs.history = () => Promise.reject(new OnceError('STORE_UNAVAILABLE', 'away'))
    await kind.run(JOB)
    expect(counts('job')).toEqual({ 'succeeded charge': 1 })
  })

  test.for(['a worker', 'kind.run'])('%s reports a job that its crashes have parked', async (who) => {
    const { once, kind, counts, named } = await crashed(1)
    const worker = once.worker({ kinds: [kind] })
    onTestFinished(() => worker.stop())
    await (who === 'a worker' ? worker.start().then(() => worker.drain()) : kind.run(JOB).catch(() => {}))
    expect(counts('job')).toEqual({ 'parked charge': 1 })
    expect(named('job.parked')).toMatchObject([{ reason: 'claims' }])
  })

  test('a handler runs in the span of its attempt, and a stop is no failure', async () => {
    const { once, named } = await subscribed(memoryHarness)
    const { spans, active } = traced(once, 'job')
    const seen: unknown[] = []
    const kind = once.define('charge', { handler: () => new Promise(() => seen.push(active())) })
    const worker = once.worker({ kinds: [kind], stopTimeoutMs: 0 })
    await kind.start(JOB)
    await worker.start()
    await eventually('the handler runs', () => seen.length > 0)
    await worker.stop()
    await eventually('the attempt has ended', () => named('job.released').length > 0)
    expect(seen).toEqual(spans)
    expect(spans).toMatchObject([{ ends: ['job.released'] }])
    expect(named('job.released')).toMatchObject([{ reason: 'stopping' }])
  })

  test('once.run is no job', async () => {
    const { once, counts } = await subscribed(memoryHarness)
    await once.run(JOB, () => {})
    expect(counts('job')).toEqual({})
  })
})

test('a schedule counts the ticks that it starts and those that it leaves out, like its onEvent', async () => {
  const { once, store, opened, counts } = await subscribed(memoryHarness)
  const kind = once.define('report', { handler() {} })
  let skipped = 0
  for (const _ of ['first start', 'after five hours']) {
    const schedule = once.schedule('hourly', {
      kind,
      everyMs: HOUR_MS,
      payload: null,
      onEvent(event) {
        if (event.event === 'skipped') skipped += event.count
      },
    })
    await schedule.start()
    await schedule.stop()
    await opened.advance(5 * HOUR_MS)
  }
  const jobs = await store.jobs.list({ states: ['processing'], limit: 10 })
  expect(counts('schedule')).toEqual({ 'ticked hourly': jobs.length, 'skipped hourly': skipped })
})

describe('relay', () => {
  test('each send has a span, and a message that is not published has an event with its key', async () => {
    const { once, named, counts } = await subscribed(memoryHarness, { identify: true })
    const { spans } = traced(once, 'relay')
    const broker = memoryBroker()
    broker.queue('orders', { topics: ['order'] })
    const relay = once.relay({ broker, backoff: { minMs: HOUR_MS, maxMs: HOUR_MS } })
    onTestFinished(() => relay.stop())
    await once.transaction(OPERATION, async ({ outbox }) => {
      await outbox.add({ topic: 'order', payload: 1, headers: { traceparent: 'a' } })
      await outbox.add({ topic: 'unbound', payload: 2, headers: { traceparent: 'b' }, orderingKey: 'seven' })
      await outbox.add({ topic: 'unbound', payload: 3, headers: { traceparent: 'c' }, delivery: 'at-most-once' })
    })
    await relay.start()
    await eventually('all have an event', () => Object.keys(counts('relay')).length === 3)
    expect(counts('relay')).toEqual({ 'published order': 1, 'waiting unbound': 1, 'dropped unbound': 1 })
    expect(named('relay.waiting')).toMatchObject([{ reason: 'returned', attempt: 1, identity: { key: 'seven' } }])
    const ends = spans.map(({ from, ends }) => [from, ends].join())
    expect(ends.sort()).toEqual(['a,relay.published', 'b,relay.waiting', 'c,relay.dropped'])
  })

  test('the takeover of a lane and a lost connection are events, and a stop is neither', async () => {
    const { once, store, opened, counts } = await subscribed(memoryHarness)
    await store.outbox.acquire(0, 'a relay that crashes', HOUR_MS)
    await opened.advance(HOUR_MS + 1)
    const broker = memoryBroker()
    const relay = once.relay({ broker })
    onTestFinished(() => relay.stop())
    await relay.start()
    await eventually('it has the lane', async () => (await relay.health()).lanes.length > 0)
    broker.disconnect()
    await eventually('it has noticed that', () => 'lost relay' in counts('connection'))
    await relay.stop()
    expect([counts('lane'), counts('connection')]).toEqual([{ 'takenOver 0': 1 }, { 'lost relay': 1 }])
  })
})

describe('consumers', () => {
  test('a duplicate after a lost connection is redelivered', async () => {
    const { once, counts, named } = await subscribed(memoryHarness)
    const broker = memoryBroker()
    const billing = await consume(once, { handle: () => broker.disconnect() }, broker)
    await billing.deliver({})
    await billing.until('duplicate')
    expect(named('consumer.applied')).toMatchObject([{ redelivered: false }])
    expect(named('consumer.duplicate')).toMatchObject([{ redelivered: true }])
    expect(counts('connection')).toEqual({ 'lost billing': 1 })
  })

  test('an inbox reports a failure that goes back to its host, with key and correlation id', async () => {
    const { once, named } = await subscribed(memoryHarness, { identify: true })
    const inbox = once.inbox({ name: 'billing', orderBy: false, handle: () => Promise.reject(new RangeError()) })
    const receiving = inbox.receive({ id: 'm1', type: 'paid', body: '{}', orderingKey: 'seven', correlationId: 'c1' })
    await expect(receiving).rejects.toThrow(RangeError)
    expect(named('consumer.failed')).toMatchObject([
      { id: 'm1', type: 'paid', reason: 'RangeError', identity: { key: 'seven', correlationId: 'c1' } },
    ])
  })

  test('each attempt on a batch is one span from its messages, and each message has one event', async () => {
    const { once, counts, events } = await subscribed(memoryHarness)
    const { spans, active } = traced(once, 'consumer')
    const seen: unknown[] = []
    const inbox = once.inbox({
      name: 'billing',
      whenFailed: 'store',
      handleBatch({ messages }) {
        seen.push(active())
        if (messages.some(({ id }) => id === 'c')) throw unprocessable('poison')
      },
    })
    await inbox.receiveAll(['a', 'b', 'c'].map((id) => ({ id, body: '{}', headers: { traceparent: id } })))
    expect(spans).toEqual([
      { from: ['a', 'b', 'c'], ends: ['consumer.split'] },
      { from: ['a', 'b'], ends: ['consumer.applied'] },
      { from: ['c'], ends: ['consumer.quarantined'] },
    ])
    expect(seen).toEqual(spans)
    expect(counts('consumer')).toEqual({ 'split billing': 3, 'applied billing': 2, 'quarantined billing': 1 })
    expect(events.filter(({ durationMs }) => durationMs !== undefined)).toHaveLength(spans.length)
  })
})
