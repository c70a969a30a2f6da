/** The consumer's side of the optional members of the broker contract: `onPart`, `onSkipped`, `positions`, `reject`, `depth`, and `onLost` after `ack`. */
import { randomBytes } from 'node:crypto'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import type { Delivery } from '../../../src/contracts/broker/contract.ts'
import {
  type Consumer,
  type ConsumerEvent,
  createOnce,
  type LiveConsumerOptions,
  type OnceOptions,
  type Source,
  type SubscriptionOptions,
} from '../../../src/index.ts'
import { withOverrides } from '../../../src/shared/with-overrides.ts'
import type { OpenStore } from '../../../tools/conformance/store/harness.ts'
import { eventually } from '../../support/eventually.ts'
import { QUICK, STORES } from '../../support/scenes/inbox.ts'

function delivery(messageId: string, text: string): Delivery {
  const unset = { contentType: undefined, type: undefined, deliveryCount: undefined, sentAtMs: undefined }
  const known = { topic: 'paid', source: 'orders', redelivered: false, orderingKey: undefined }
  return { ...unset, ...known, messageId, headers: {}, body: Buffer.from(text) }
}

/** A user's own source, whose test plays the broker. It delivers `first` before `subscribe` resolves. */
function ownSource({ hasDeadLetters = true, first = [] as Delivery[] } = {}) {
  const seen = { acked: [] as Delivery[], rejected: [] as Delivery[], isClosed: false }
  let given: SubscriptionOptions | undefined
  const source: Source = {
    name: 'orders',
    async subscribe(options) {
      given = options
      for (const one of first) options.onDelivery(one)
      await new Promise(setImmediate)
      const into = (list: Delivery[]) => (deliveries: readonly Delivery[]) => (
        list.push(...deliveries), deliveries.length
      )
      const nothing = async () => {}
      return {
        state: { kind: 'open' },
        ack: into(seen.acked),
        release: () => 0,
        ...(hasDeadLetters && { reject: into(seen.rejected) }),
        pause: nothing,
        resume: nothing,
        stop: nothing,
        close: async () => void (seen.isClosed = true),
      }
    },
  }
  return { source, seen, options: () => given as SubscriptionOptions }
}

describe.each(Object.entries(STORES))('on %s', (_name, harness) => {
  let opened: OpenStore<unknown>
  let events: ConsumerEvent[]
  let warnings: string[]
  let consumers: Consumer[]
  beforeEach(async () => {
    opened = await harness.open()
    ;[events, warnings, consumers] = [[], [], []]
  })
  afterEach(async () => {
    await Promise.all(consumers.map((consumer) => consumer.stop()))
    await opened.close()
  })

  function make(
    source: Source,
    options: Partial<LiveConsumerOptions<unknown>> = {},
    more: Partial<OnceOptions<unknown>> = {},
  ) {
    const once = createOnce({ store: opened.store, onEvent: ({ code }) => warnings.push(code), ...more })
    const consumer = once.consumer({
      name: 'billing',
      source,
      ...QUICK,
      handle: ({ tx, message }) => opened.write(tx, message.id),
      onEvent: (event) => void events.push(event),
      ...options,
    })
    consumers.push(consumer)
    return consumer
  }

  /** A new process. Unless a test stops it, the store cannot tell it from one that crashed. */
  async function owner(options: Partial<LiveConsumerOptions<unknown>> = {}, more: Partial<OnceOptions<unknown>> = {}) {
    const own = ownSource()
    const consumer = make(own.source, options, more)
    await consumer.start()
    const { onPart, positions } = own.options()
    return { consumer, positions, takes: (position: number, part = 'orders/0') => onPart?.(part, String(position)) }
  }

  test('I15: the second takeover at one position is suspected, until the position has moved by the prefetch', async () => {
    const answers = []
    for (const position of [0, 50, 50, 50, 60, 69, 70, 71]) answers.push(await (await owner()).takes(position))
    expect(answers).toEqual([false, false, true, true, true, true, false, false])
    expect(await (await owner()).takes(71, 'orders/1')).toBe(false)
    expect(await (await owner({ name: 'shipping' })).takes(71)).toBe(false)
  })

  test('each loss of a source is logged at once, and only a repeat of one is summed up', async () => {
    const own = ownSource()
    await make(own.source).start()
    for (const part of ['orders/0', 'orders/1', 'orders/0']) await own.options().onSkipped?.(1, `Lost in ${part}.`)
    expect(warnings.filter((code) => code === 'records-skipped')).toHaveLength(2)
  })

  test('an idle part is not suspected after a clean stop, or when it returns to its owner', async () => {
    const first = await owner()
    expect([await first.takes(7), await first.takes(7)]).toEqual([false, false])
    await first.consumer.stop()
    const second = await owner()
    expect(await second.takes(7)).toBe(false)
    expect(await (await owner()).takes(8)).toBe(false)
    // The part has another owner now, whose crash this stop must not hide.
    await second.consumer.stop()
    expect(await (await owner()).takes(8)).toBe(true)
  })

  test('takeovers need no key, and an erasure does not list them', async () => {
    const encryption = { current: 'a', keys: { a: randomBytes(32) } }
    expect(await (await owner({}, { encryption })).takes(7)).toBe(false)
    warnings.length = 0
    expect(await (await owner()).takes(7)).toBe(true)
    expect(warnings).toEqual([])
    const { admin } = createOnce({ store: opened.store })
    const report = await admin.erase({ scope: 'effectively-once' }, { actor: 'ann', reason: 'test' })
    expect(JSON.stringify(report)).not.toContain('"stream"')
  })

  test('a source learns the time of the call of start, not the time after the code has loaded', async () => {
    const own = ownSource()
    const consumer = make(own.source)
    const calledAtMs = Date.now() - 5_000
    const clock = vi.spyOn(Date, 'now').mockReturnValue(calledAtMs)
    const starting = consumer.start()
    clock.mockRestore()
    await starting
    expect(own.options().startedAtMs).toBe(calledAtMs)
  })

  test('processes share the positions of a log, with or without keys, and an erasure leaves them', async () => {
    const encryption = { current: 'a', keys: { a: randomBytes(32) } }
    const [first, second] = [await owner({}, { encryption }), await owner({ name: 'renamed' })]
    expect(await first.positions?.start('orders', async () => 5)).toBe(5)
    expect(await second.positions?.reached('orders')).toBeUndefined()
    await Promise.all([first.positions?.reach('orders', { 0: 7, 1: 3 }), second.positions?.reach('orders', { 2: 9 })])
    await first.positions?.reach('orders', { 1: 4 })
    const { admin } = createOnce({ store: opened.store })
    await admin.erase({ scope: 'effectively-once' }, { actor: 'ann', reason: 'test' })
    expect(await second.positions?.start('orders', async () => 6)).toBe(5)
    expect(await second.positions?.reached('orders')).toEqual({ 0: 7, 1: 4, 2: 9 })
  })

  test('a process without keys stores its positions after one with keys has overtaken it', async () => {
    const first = await owner({}, { encryption: { current: 'a', keys: { a: randomBytes(32) } } })
    let overtake: (() => unknown) | undefined
    const read = async (id: string) => {
      const [record, now] = [await opened.store.progress.read(id), overtake]
      overtake = undefined
      await now?.()
      return record
    }
    const store = Object.create(opened.store, { progress: { value: withOverrides(opened.store.progress, { read }) } })
    const second = await owner({ name: 'renamed' }, { store })
    overtake = () => first.positions?.reach('invoices', { 0: 7 })
    await second.positions?.reach('invoices', { 2: 9 })
    expect(await first.positions?.reached('invoices')).toEqual({ 0: 7, 2: 9 })
  })

  test('a takeover that cannot be recorded is suspected, with a warning', async () => {
    const progress = withOverrides(opened.store.progress, {
      read: () => Promise.reject(new Error('permission denied')),
    })
    const store = Object.create(opened.store, { progress: { value: progress } })
    expect(await (await owner({}, { store })).takes(7)).toBe(true)
    expect(warnings).toEqual(['takeover-unrecorded'])
  })

  test("whenMismatch: 'dead-letter' rejects other content under a used id, and acknowledges the rest", async () => {
    const all = [delivery('a', '1'), delivery('a', '2'), delivery('a', '1'), delivery('b', '1')]
    const { source, seen } = ownSource({ first: all })
    await make(source, { whenMismatch: 'dead-letter' }).start()
    await eventually('all are settled', () => seen.acked.length + seen.rejected.length === 4)
    expect(seen.rejected).toEqual([all[1]])
    expect(await opened.store.inbox.listQuarantine({ limit: 10 })).toEqual([])
    expect(events.filter(({ event }) => event === 'mismatch')).toMatchObject([{ id: 'a', deadLetter: true }])
    expect(warnings).toEqual(['consumer-dead-letter'])
  })

  test("whenMismatch: 'dead-letter' is refused for a source without dead letters, before any message runs", async () => {
    const { source, seen } = ownSource({ hasDeadLetters: false, first: [delivery('a', '1')] })
    const consumer = make(source, { whenMismatch: 'dead-letter' })
    await expect(consumer.start()).rejects.toThrow(/^whenMismatch: 'dead-letter' needs .*orders/)
    expect(consumer.health()).toMatchObject({ state: 'idle', queued: 0, running: 0 })
    expect([seen.isClosed, seen.acked, await opened.count('a')]).toEqual([true, [], 0])
  })

  test('an acknowledgement that the broker refuses later is a lateAck, not a lost message', async () => {
    const { source, seen, options } = ownSource({ first: [delivery('a', '1')] })
    await make(source).start()
    await eventually('it is acknowledged', () => seen.acked.length === 1)
    options().onLost?.(seen.acked)
    expect(events.filter(({ event }) => event === 'lost' || event === 'lateAck')).toMatchObject([
      { event: 'lateAck', count: 1 },
    ])
  })

  test('depth asks the source without a start, and has no counts for a source that knows none', async () => {
    const { source } = ownSource()
    expect(await make({ ...source, depth: async () => ({ lag: 3 }) }).depth()).toEqual({ lag: 3 })
    expect(await make(source).depth()).toEqual({})
  })
})
