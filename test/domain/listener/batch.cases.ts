/** Listeners with `handleBatch`, and the claims of all listeners, on any store. */
import { randomUUID } from 'node:crypto'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { ListenOptions, LiveListener } from '../../../src/domain/listener/options.ts'
import { waitingRows } from '../../../src/domain/listener/outbox-to-inbox-rows.ts'
import { createOnce, type Message, unprocessable } from '../../../src/index.ts'
import type { StoreHarness } from '../../../tools/conformance/store/harness.ts'
import { OPTIONS, single } from '../../../tools/conformance/store/inbox-setup.ts'
import { eventually } from '../../support/eventually.ts'

const KEYS = { current: 'k', keys: { k: new Uint8Array(32).fill(7) } }
const FAST = { pollMs: 10, backoff: { minMs: 1, maxMs: 1 } }
/** The first letter of a name is its ordering key. */
const placed = (name: string): Message => ({ topic: 'placed', payload: name, orderingKey: name.slice(0, 1) })

async function shopOn(harness: StoreHarness, messages: readonly Message[]) {
  const opened = await harness.open()
  onTestFinished(() => opened.close())
  const { inbox } = opened.store
  const once = createOnce({ store: opened.store, quiet: true, encryption: KEYS, secrets: KEYS })
  // A process without the listener stores its rows, so that the first claim finds all of them.
  await (await once.listen({ stock: { topics: ['placed', 'paid'], handle() {} } })).stop()
  await once.transaction({ scope: 'shop', key: randomUUID(), payload: null }, ({ outbox }) => outbox.add(messages))
  const other = await once.listen({ other: { topics: ['other'], handle() {} } })
  await other.drain()
  await other.stop()
  return {
    opened,
    once,
    waiting: () => inbox.listWaiting({ limit: 100 }),
    counts: (names: readonly string[]) => Promise.all(names.map((name) => opened.count(name))),
    async listen(stock: LiveListener<unknown>, options?: ListenOptions) {
      const listeners = await once.listen({ stock: { topics: ['placed'], ...FAST, ...stock } }, options)
      onTestFinished(() => listeners.stop())
      return listeners
    },
    /** Writes the mark of the only waiting row, as an earlier delivery has. */
    async markOf() {
      const { id, consumer, source, messageId } = single(await inbox.listWaiting({ limit: 2 }))
      const first = await inbox.firstContent(id)
      return { id, consumer, source, messageId, fingerprint: first?.fingerprint ?? new Uint8Array() }
    },
  }
}

export function batchTests(harness: StoreHarness): void {
  test('a batch has several events of a key in their order, up to batchMax', async () => {
    const names = ['a1', 'a2', 'a3', 'a4', 'a5']
    const shop = await shopOn(harness, names.map(placed))
    const batches: unknown[][] = []
    const listeners = await shop.listen({
      batchMax: 3,
      async handleBatch({ tx, messages }) {
        batches.push(messages.map(({ body, redelivered }) => (redelivered ? 'again' : body)))
        for (const { body } of messages) await shop.opened.write(tx, String(body))
      },
    })
    await listeners.drain()
    expect(batches).toEqual([names.slice(0, 3), names.slice(3)])
    expect([await shop.counts(names), await shop.waiting()]).toEqual([[1, 1, 1, 1, 1], []])
  })

  test('I8: only the bad events of a batch are quarantined, and later ones of a key wait for a failing one', async () => {
    const names = ['a1', 'b1', 'a2', 'b2', 'a3', 'b3', 'a4', 'c1']
    const shop = await shopOn(
      harness,
      names.map((name) => ({ ...placed(name), id: randomUUID().slice(0, -2) + name })),
    )
    const ended: string[] = []
    const errors = new Set<string>()
    await shop.listen(
      {
        attemptsMax: 2,
        async handleBatch({ tx, messages }) {
          for (const { body } of messages) {
            await shop.opened.write(tx, String(body))
            if (body === 'a2') throw new Error('broken')
            if (body === 'b2') throw unprocessable('refused')
          }
        },
        onEvent(event) {
          if (event.event === 'applied' || event.event === 'quarantined') ended.push(String(event.id).slice(-2))
        },
      },
      { onError: (error, { listener }) => errors.add(`${listener} ${(error as Error).message}`) },
    )
    await eventually('all but the rest of one key have ended', () => ended.length === names.length - 2)
    const { inbox } = await shop.once.admin.quarantined()
    await shop.once.admin.discardMessages({ inbox: inbox.map(({ id }) => id) }, { actor: 'ann', reason: 'broken' })
    await eventually('all have ended', () => ended.length === names.length)
    expect(ended.toSorted((a, b) => a.charCodeAt(0) - b.charCodeAt(0))).toEqual(names.toSorted())
    expect(await shop.counts(names)).toEqual([1, 1, 0, 0, 1, 1, 1, 1])
    const entries = inbox.map(({ messageId, reason, attempts }) => `${messageId?.slice(-2)} ${reason} ${attempts}`)
    expect(entries.sort()).toEqual(['a2 exhausted 2', 'b2 refused 1'])
    expect(errors).toContain('stock broken')
  })

  test.each([
    ['is skipped if it is retired', ['paid'], ['a1', 'a3', 'b1']],
    ['waits with its key if only a newer process has it', [], ['a1', 'b1']],
  ])('in a batch, an event of another topic %s', async (_, retired, expected) => {
    const shop = await shopOn(harness, [placed('a1'), { ...placed('a2'), topic: 'paid' }, placed('a3'), placed('b1')])
    const got = new Set<string>()
    const listeners = await shop.listen({
      retired,
      handleBatch({ messages }) {
        for (const { body } of messages) got.add(String(body))
      },
    })
    await listeners.drain()
    expect([...got].sort()).toEqual(expected)
    expect(await shop.waiting()).toHaveLength(retired.length === 0 ? 2 : 0)
  })

  test.each(['go back without an attempt', 'go back at a stop, before the running one has ended'])(
    'events that were prefetched and do not start %s',
    async (how) => {
      const shop = await shopOn(harness, [])
      const message = { topic: 'placed', payload: Buffer.from('1'), headers: {}, contentType: 'application/json' }
      const rows = ['a', 'b', 'c'].flatMap((id) =>
        waitingRows({ ...message, id, orderingKey: null, createdAtMs: Date.now() }, [{ name: 'stock', topics: [] }]),
      )
      // Events that have failed before run alone, so two of them wait for the only slot.
      await shop.opened.store.inbox.wait(rows.map((row) => ({ ...row, attempts: 1 })))
      let finish: (() => void) | undefined
      const handleBatch = () =>
        new Promise<void>((resolve) => {
          finish = resolve
        })
      const isStop = how.includes('stop')
      const listeners = await shop.listen({ concurrency: 1, handleBatch }, { stopTimeoutMs: isStop ? 600_000 : 0 })
      onTestFinished(() => finish?.())
      await eventually('one runs', () => finish !== undefined)
      if (isStop) void listeners.stop()
      await eventually(
        'two have gone back',
        async () => (await shop.waiting()).filter((row) => row.claimed).length === 1,
      )
      if (isStop) finish?.()
      await listeners.stop()
      expect(await shop.waiting()).toMatchObject(
        (isStop ? [1, 2] : [1, 2, 3]).map(() => ({ claimed: false, attempts: 1 })),
      )
    },
  )

  test.each(['before its claim', 'long after its claim'])(
    'I9: no handler starts for an event that was applied %s',
    async (when) => {
      const shop = await shopOn(harness, [placed('a1')])
      const mark = await shop.markOf()
      const apply = async () => (await shop.opened.store.inbox.openGuarded([{ mark }], OPTIONS)).commit(undefined, [])
      if (when === 'before its claim') await apply()
      const applyLate = async () => {
        await apply()
        const now = performance.now.bind(performance)
        const clock = vi.spyOn(performance, 'now').mockImplementation(() => now() + 15_000)
        onTestFinished(() => clock.mockRestore())
      }
      let runs = 0
      const decode = when === 'before its claim' ? 'json' : applyLate
      await (await shop.listen({ decode, handle: () => (runs += 1) })).drain()
      expect([runs, await shop.waiting()]).toEqual([0, []])
    },
  )

  test('the handler of a new event starts before the gate, if the store allows that', async () => {
    const shop = await shopOn(harness, [placed('a1')])
    const mark = await shop.markOf()
    const verdicts: unknown[] = []
    const handle = async () => {
      const other = await shop.opened.store.inbox.openGuarded([{ mark }], OPTIONS)
      verdicts.push(...(await other.ask()))
      await other.rollback()
    }
    await (await shop.listen({ handle, leaseMs: 600_000 })).drain()
    expect(verdicts).toEqual([shop.opened.store.traits?.asksFirst === true ? 'busy' : 'new'])
  })
}
