/** The events of jobs and messages agree with a store after a run with known numbers. */
import { randomUUID } from 'node:crypto'
import { expect, onTestFinished, test } from 'vitest'
import { identify } from '../../src/domain/operation/identity.ts'
import { createOnce, type LiveOnce, type OnceEvent, type OnceOptions, rejected } from '../../src/index.ts'
import type { OpenStore, StoreHarness } from '../../tools/conformance/store/harness.ts'
import { memoryBroker } from '../../tools/memory/broker/index.ts'
import { eventually } from '../support/eventually.ts'
import { consume } from '../support/scenes/consume.ts'

const MARKER = 'marker-of-a-secret'
const LEASE_MS = 600_000

export interface Subscribed<Tx> {
  readonly opened: OpenStore<Tx>
  readonly store: OpenStore<Tx>['store']
  readonly once: LiveOnce<Tx>
  readonly events: readonly OnceEvent[]
  /** By result and name, such as `parked charge`. */
  readonly counts: (part: string) => Record<string, number>
  readonly named: (name: OnceEvent['event']) => OnceEvent[]
}

export async function subscribed<Tx>(
  harness: StoreHarness<Tx>,
  options: Partial<OnceOptions<Tx>> = {},
): Promise<Subscribed<Tx>> {
  const opened = await harness.open()
  onTestFinished(() => opened.close())
  const once = createOnce({ store: opened.store, quiet: true, ...options })
  const events: OnceEvent[] = []
  once.subscribe((event) => events.push(event))
  const counts = (part: string) => {
    const sums: Record<string, number> = {}
    for (const { event, name, count = 1 } of events.filter((one) => one.event.startsWith(`${part}.`))) {
      const subject = `${event.slice(part.length + 1)} ${name}`
      sums[subject] = (sums[subject] ?? 0) + count
    }
    return sums
  }
  const named = (name: OnceEvent['event']) => events.filter(({ event }) => event === name)
  return { opened, store: opened.store, once, events, counts, named }
}

export function countsAgree<Tx>(harness: StoreHarness<Tx>): void {
  test('the events of jobs agree with the store, and only an ended lease is a takeover', async () => {
    const { opened, store, once, events, counts, named } = await subscribed(harness)
    const failed = new Set<string>()
    const kind = once.define('charge', {
      failuresMax: 2,
      backoff: { minMs: 1, maxMs: 1 },
      async handler(op) {
        if (op.key === 'poison' || (op.key.endsWith('fails') && !failed.has(op.key))) {
          failed.add(op.key)
          throw new Error(MARKER)
        }
        if (op.key === 'declined') return rejected(MARKER)
        return await op.transaction('book', ({ tx }) => opened.write(tx, 'booked'))
      },
    })
    const idOf = (key: string) => identify(MARKER, key).id
    const start = (key: string) => kind.start({ scope: MARKER, key, payload: MARKER })
    for (const key of ['crashes', 'crashes, then fails', 'is given back']) await start(key)
    await opened.advance(1_000)
    const { claimed } = await store.jobs.claimDue([{ kind: 'charge', version: 1, leaseMs: LEASE_MS, claimsMax: 10 }], 3)
    for (const { lease } of claimed.filter(({ id }) => id === idOf('is given back'))) {
      await store.jobs.release(lease, { state: 'processing', dueInMs: 0, failed: false, reason: 'stopping' })
    }
    await opened.advance(LEASE_MS + 1_000)
    for (const key of ['fails', 'poison', 'declined']) await start(key)
    const worker = once.worker({ kinds: [kind], concurrency: 1, pollMs: 20 })
    onTestFinished(() => worker.stop())
    await worker.start()
    await eventually(
      'all have ended',
      async () => (await store.jobs.list({ states: ['processing'], limit: 1 })).length === 0,
    )
    await worker.stop()

    expect(counts('job')).toEqual({
      'takenOver charge': 2,
      'succeeded charge': 4,
      'rejected charge': 1,
      'failed charge': 3,
      'parked charge': 1,
    })
    expect(await opened.count('booked')).toBe(4)
    expect(new Set(named('job.takenOver').map(({ id }) => id))).toEqual(
      new Set(['crashes', 'crashes, then fails'].map(idOf)),
    )
    const parked = await store.jobs.list({ states: ['parked'], limit: 10 })
    expect(named('job.parked')).toMatchObject(parked.map(({ id }) => ({ id, attempt: 2, reason: 'Error' })))
    expect(JSON.stringify(events)).not.toContain(MARKER)
  })

  test.for(['one by one', 'in batches'])('the events of a consumer agree with the store: %s', async (how) => {
    const { opened, store, once, events, counts, named } = await subscribed(harness)
    const billing = await consume(once, {
      concurrency: 1,
      ...(how === 'one by one'
        ? { handle: ({ tx }) => opened.write(tx, 'billed') }
        : {
            async handleBatch({ tx, messages }) {
              for (const _ of messages) await opened.write(tx, 'billed')
            },
          }),
    })
    const sent = Array.from({ length: 6 }, () => ({ id: randomUUID(), orderingKey: MARKER, payload: `"${MARKER}"` }))
    await billing.deliver(...sent.slice(0, 5))
    await billing.deliver(...sent.slice(0, 2).map((one) => ({ ...one, payload: '2' })), ...sent.slice(2))
    await billing.consumer.stop()

    expect(counts('consumer')).toMatchObject({
      'applied billing': 6,
      'duplicate billing': 3,
      'mismatch billing': 2,
      'quarantined billing': 2,
    })
    expect(await opened.count('billed')).toBe(6)
    expect(await store.inbox.listQuarantine({ limit: 10 })).toHaveLength(2)
    expect(named('consumer.duplicate')).toMatchObject(
      sent.slice(2, 5).map(({ id }) => ({ id, type: 'work', redelivered: false })),
    )
    expect(JSON.stringify(events)).not.toContain(MARKER)
  })

  test('an event is counted by its topic, by its listener and by its job', async () => {
    const { opened, once, events, counts, named } = await subscribed(harness)
    const broker = memoryBroker()
    const queue = broker.queue('all', { topics: ['#'] })
    const listeners = await once.listen(
      {
        audit: { topics: ['order', 'mail'], handle: ({ tx }) => opened.write(tx, 'audited') },
        mail: { topics: ['mail'], job: once.define('send', { handler() {} }) },
      },
      { broker, brokerTopics: [] },
    )
    onTestFinished(() => listeners.stop())
    await once.transaction({ scope: 'shop', key: MARKER, payload: null }, async ({ outbox }) => {
      for (const topic of ['order', 'mail', 'order']) await outbox.add({ topic, orderingKey: MARKER, payload: MARKER })
    })
    await listeners.drain()
    await listeners.stop()

    expect(counts('relay')).toEqual({ 'published order': 2, 'published mail': 1 })
    expect(counts('consumer')).toMatchObject({ 'applied listener:audit': 3, 'applied listener:mail': 1 })
    expect(counts('job')).toEqual({ 'succeeded send': 1 })
    expect([queue.length, await opened.count('audited')]).toEqual([3, 3])
    expect(named('consumer.applied').filter(({ redelivered }) => redelivered !== false)).toEqual([])
    expect(named('relay.published')[0]?.durationMs).toBeTypeOf('number')
    expect(JSON.stringify(events)).not.toContain(MARKER)
  })
}
