/** The order of a key with default options: types without a handler, waiting rows, and the calls of an inbox. */
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import type { HandlerOf } from '../../../src/domain/inbox/options.ts'
import { createOnce, type LiveMessageContext } from '../../../src/index.ts'
import { eventually } from '../../support/eventually.ts'
import { openScene, type Scene, STORES, wrapped } from '../../support/scenes/inbox.ts'
import { withWatches } from '../../support/watches.ts'

withWatches()

describe.each(Object.entries(STORES))('on %s', (_name, harness) => {
  let scene: Scene
  let ran: string[]
  beforeEach(async () => {
    scene = await openScene(harness)
    ran = []
  })
  afterEach(() => scene.close())

  const note: HandlerOf<LiveMessageContext<unknown>> = ({ message }) => void ran.push(message.id)
  /** The type of `paid-1` is `paid`. */
  const of = (id: string, orderingKey = 'order-7') => ({ id, topic: id.replace(/-\d+$/, ''), orderingKey })
  const incoming = (id: string, key?: string) => ({ ...of(id, key), body: {} })
  const hasRun = (count: number) => eventually(`${count} have run`, () => ran.length >= count)
  const once = () => createOnce({ store: scene.opened.store, quiet: true })
  /** Stores its rows as release 0.6.0 did. */
  const former = () => wrapped(scene.inbox, { setAside: async () => {} })
  const failsFirst: HandlerOf<LiveMessageContext<unknown>> = (context) => {
    if (context.message.attempt === 1) throw new Error('not yet')
    return note(context)
  }

  test('I8: a type that was set aside lets its key go on, and gets its place back only with its handler', async () => {
    const before = await scene.consume({ handlers: { paid: note }, stopKeyOnQuarantine: false })
    await scene.publish(of('packed-1'), of('paid-2'), of('labelled-3'), of('shipped-4'), of('packed-5'))
    await scene.settled()
    await before.stop()
    expect(ran).toEqual(['paid-2'])
    await scene.publish(of('paid-6'))
    const after = await scene.consume({ handlers: { paid: note, packed: failsFirst, shipped: note } })
    await hasRun(5)
    await after.stop()
    expect(ran).toEqual(['paid-2', 'packed-1', 'shipped-4', 'packed-5', 'paid-6'])
    expect(await scene.inbox.listWaiting({ limit: 10 })).toMatchObject([{ messageId: 'labelled-3' }])
  })

  test.each(['the defaults', 'orderBy', 'a FIFO queue'])(
    'I8: with %s, a type without a handler holds back its key',
    async (how) => {
      const source = Object.assign(scene.broker.source('orders'), { ordered: true })
      const consumer = await scene.consume({
        handlers: { paid: note },
        ...(how !== 'the defaults' && {
          stopKeyOnQuarantine: false,
          ...(how === 'orderBy' ? { orderBy: true } : { source }),
        }),
      })
      await scene.publish(of('packed-1'), of('paid-2'), of('paid-3', 'order-8'))
      await scene.settled()
      await consumer.drain({ quietMs: 0 })
      expect(ran).toEqual(['paid-3'])
    },
  )

  test.each(['before', 'beside'])(
    'rows that an earlier release stores %s a consumer with stopKeyOnQuarantine: false do not strand their key',
    async (when) => {
      const idle = {
        handlers: { paid: note },
        stopKeyOnQuarantine: false,
        source: scene.broker.source(scene.broker.queue('idle', { topics: [] }).name),
      }
      if (when === 'beside') await scene.consume(idle)
      const old = await scene.consume({ handlers: { paid: note }, orderBy: true }, former())
      await scene.publish(of('packed-1'), of('paid-2'), of('packed-3'), of('paid-4'))
      await scene.settled()
      await old.drain({ quietMs: 0 })
      await old.stop()
      if (when === 'before') await scene.consume(idle)
      await hasRun(2)
      expect(ran).toEqual(['paid-2', 'paid-4'])
    },
  )

  test('erase finds a message without a handler by its ordering key', async () => {
    await scene.consume({ handlers: { paid: note }, stopKeyOnQuarantine: false })
    await scene.publish(of('packed-1'), of('packed-2', 'order-8'))
    await scene.settled()
    const { left } = await once().admin.erase(
      { messages: { orderingKey: 'order-7' } },
      { actor: 'ann', reason: 'asked' },
    )
    expect(left).toMatchObject([{ reason: 'waiting' }])
  })

  test('orderBy: false lets a later message of a key pass one that runs', async () => {
    await scene.consume({ orderBy: false, handlers: { paid: () => hasRun(1), refunded: note } })
    await scene.publish(of('paid-1'), of('refunded-2'))
    await scene.settled()
    expect(ran).toEqual(['refunded-2'])
  })

  const HOUR = { backoff: { minMs: 3_600_000, maxMs: 3_600_000 }, concurrency: 1, prefetch: 20, eager: false }
  const others = ['paid-11', 'paid-12'].map((id) => of(id, id))

  test.each([0, 200])(
    'I8: no handler starts behind a row that an earlier process has stored after %i others',
    async (count) => {
      const before = await scene.consume({ ...HOUR, handle: failsFirst })
      await scene.publish(...Array.from({ length: count }, (_, n) => of(`packed-${n}`, `other-${n}`)), of('paid-1'))
      await scene.settled()
      await before.stop()
      await scene.publish(...others, of('paid-2'))
      await scene.consume({ ...HOUR, handle: note })
      await scene.settled()
      expect(ran).toEqual(['paid-11', 'paid-12'])
    },
  )

  test('I8: no handler starts behind a message that has just failed in a busy consumer', async () => {
    await scene.publish(...others, of('packed-1'), of('paid-2'))
    await scene.consume({ ...HOUR, handlers: { paid: note, packed: failsFirst } })
    await scene.settled()
    expect(ran).toEqual(['paid-11', 'paid-12'])
  })

  test('I8: the second half of a batch waits for a message that has failed in the first', async () => {
    await scene.publish(of('packed-1'), ...others, of('paid-2'))
    await scene.consume({
      ...HOUR,
      handleBatch({ messages }) {
        if (messages.some(({ type }) => type === 'packed')) throw new Error('not yet')
        ran.push(...messages.map(({ id }) => id))
      },
    })
    await scene.settled()
    expect(ran).toEqual(['paid-11', 'paid-12'])
  })

  test('I8: concurrent calls of an inbox take turns for each key, and a signal ends the wait', async () => {
    const slow: HandlerOf<LiveMessageContext<unknown>> = (context) => hasRun(1).then(() => note(context))
    const inbox = once().inbox({ name: 'billing', handlers: { paid: slow, refunded: note } })
    const late = new AbortController()
    const first = inbox.receive(incoming('paid-1'))
    const aborted = inbox.receive(incoming('refunded-2'), { signal: late.signal })
    const last = inbox.receive(incoming('refunded-3'))
    await inbox.drain()
    late.abort(new Error('late'))
    await expect(aborted).rejects.toThrow('late')
    await Promise.all([first, last, inbox.receive(incoming('refunded-4', 'order-8'))])
    expect(ran).toEqual(['refunded-4', 'paid-1', 'refunded-3'])
  })

  test('I8: a message that an inbox has stored holds back its key in later calls', async () => {
    const inbox = once().inbox({ name: 'billing', whenFailed: 'store', handlers: { paid: failsFirst, refunded: note } })
    await inbox.receive(incoming('paid-1'))
    expect(await inbox.receiveAll([incoming('refunded-2')])).toEqual([{ outcome: 'waiting' }])
    await scene.inbox.hasten('billing')
    await inbox.drain()
    expect(ran).toEqual(['paid-1', 'refunded-2'])
  })

  test.each([
    ['throw', undefined, ['waiting', 'waiting']],
    ['throw', false, ['waiting', 'applied']],
    ['store', undefined, ['waiting', 'waiting']],
    ['store', false, ['waiting', 'applied']],
  ] as const)(
    'an inbox with %s and stopKeyOnQuarantine %s answers an unknown type and its successor with %j',
    async (whenFailed, stopKeyOnQuarantine, all) => {
      const inbox = once().inbox({ name: 'billing', whenFailed, stopKeyOnQuarantine, handlers: { paid: note } })
      const receipts = await inbox.receiveAll([incoming('packed-1'), incoming('paid-2')])
      expect(receipts.map(({ outcome }) => outcome)).toEqual(all)
    },
  )
})
