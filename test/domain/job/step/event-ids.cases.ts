/** The ids of a step's events. A try that fails after `add` stands for one whose commit was lost. */
import { expect, onTestFinished, test } from 'vitest'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { progressOf } from '../../../../src/domain/progress/stream-identity.ts'
import { createOnce, type LiveOp, type Message } from '../../../../src/index.ts'
import { eventually } from '../../../support/eventually.ts'

type Op = LiveOp<unknown>

const DAY = 86_400_000
const paid = (payload: unknown, more?: Partial<Message>): Message => ({ topic: 'paid', payload, ...more })
const keys = (current: 'k1' | 'k2', byte = 1) => ({
  current,
  keys: { k1: Buffer.alloc(32, byte), k2: Buffer.alloc(32, 9) },
})

export function eventIdTests(open: () => Promise<unknown>): void {
  const onceOn = (store: unknown, options: object = {}) => {
    const once = createOnce({ store: store as Store<unknown>, quiet: true, ...options })
    onTestFinished(() => once.close())
    return once
  }

  /** Each call is one attempt of the same run, by another process. */
  const tryOn = async (store: unknown, messages: readonly Message[], options?: object) => {
    const once = onceOn(store, options)
    const ids: string[] = []
    const attempt = once.run({ scope: 's', key: 'order-7', payload: null }, (op: Op) =>
      op.transaction('book', async ({ tx, outbox }) => {
        ids.push(...(await outbox.add(messages)), await once.in(tx).outbox.add(paid('last')))
        throw new Error('lost')
      }),
    )
    await expect(attempt).rejects.toThrow('lost')
    return ids
  }

  test('an id follows its content through a shifted list, and equal events differ', async () => {
    const store = await open()
    const [ann, bob, bobAgain, last, lastAgain] = await tryOn(store, [
      paid({ to: 'ann', cents: 5 }),
      paid('bob'),
      paid('bob'),
      paid('last'),
    ])
    const others = [paid({ to: 'ann', cents: 6 }), paid('bob', { topic: 'sent' }), paid('bob', { orderingKey: 'b' })]
    const again = await tryOn(store, [...others, paid('bob'), paid({ cents: 5, to: 'ann' }), paid('bob')])
    expect(again.slice(3)).toEqual([bob, ann, bobAgain, last])
    expect(new Set([...again, lastAgain]).size).toBe(8)
    for (const id of again) expect(id).toMatch(/^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-8[\da-f]{3}-[\da-f]{12}$/)
  })

  test('with encryption, the ids outlast a new current key', async () => {
    const store = await open()
    const first = await tryOn(store, [paid(1)], { encryption: keys('k1') })
    expect(await tryOn(store, [paid(1)], { encryption: keys('k2') })).toEqual(first)
  })

  test('a worker repeats the ids of its own and of a caller, and another step has others', async () => {
    const once = onceOn(await open())
    const ids: string[] = []
    const book = (op: Op, name: string) =>
      op.transaction(name, async ({ outbox }) => {
        if (ids.push(await outbox.add(paid(1))) < 3) throw new Error('lost')
      })
    const handler = (op: Op) => book(op, 'book').then(() => book(op, 'again'))
    const pay = once.define('pay', { key: () => 'order', backoff: { minMs: 1, maxMs: 1 }, handler })
    await expect(pay.run(pay.job(null))).rejects.toThrow('lost')
    await once.work()
    await eventually('both steps have run', () => ids.length === 4)
    expect(ids.map((id) => id === ids[0])).toEqual([true, true, true, false])
  })

  test.for(['order', 'report@2027-01-05T00:00:00.000Z', `child:${'a'.repeat(32)}:0`])(
    'the key %s gives other ids when it has expired and runs again',
    async (key) => {
      const once = onceOn(await open())
      const ids = new Set<string>()
      let runs = 0
      const book = (op: Op) =>
        op.transaction('book', async ({ outbox }) => {
          ids.add(await outbox.add(paid(1)))
          runs += 1
        })
      await eventually('the key has run twice', async () => {
        await once.run({ scope: 's', key, payload: null }, book, { retentionMs: 1, horizonMs: 0 })
        return runs >= 2
      })
      expect(ids.size).toBe(2)
    },
  )

  /** The ids of the last tick, of its children with and without a key, and of a job that it adds. Each store starts them anew. */
  const ofTick = async (at: number, options?: object) => {
    const store = (await open()) as Store<unknown>
    // The stores stand for restores of one backup, which has their name.
    store.jobs.databaseName = async () => 'restored'
    const once = onceOn(store, options)
    const ids: string[] = []
    const handler = (op: Op, _payload: string) =>
      op.transaction('book', async ({ outbox }) => void ids.push(await outbox.add(paid(1))))
    const [keyless, keyed] = [once.define('a', { handler }), once.define('b', { key: (to: string) => to, handler })]
    const kind = once.define('bill', {
      async handler(op: Op) {
        if (!op.key.endsWith(new Date(at).toISOString())) return
        await handler(op, '')
        await op.startChildren('a', keyless, ['ann'])
        await op.startChildren('b', keyed, ['ann'])
        await op.transaction('add', () => keyed.add('bob'))
      },
    })
    const position = JSON.stringify({ at: new Date(at - DAY).toISOString() })
    await once.transaction({ scope: 's', key: 'past', payload: null }, ({ tx }) =>
      store.progress.advanceIn(tx, progressOf('schedule', 's', 'billing'), 0, position),
    )
    await once.schedule('billing', { kind, payload: null, everyMs: DAY, catchUp: 'all', scope: 's' }).start()
    await once.work()
    await eventually('all four have run', () => ids.length === 4)
    return ids.sort()
  }

  test('a tick and its jobs repeat their ids when they are started again, but not under another key', async () => {
    const at = Math.floor(Date.now() / DAY) * DAY
    const under = (byte: number) => ofTick(at, { encryption: keys('k1', byte) })
    const first = await under(1)
    expect(await under(1)).toEqual(first)
    expect(new Set([...first, ...(await under(2))]).size).toBe(8)
  })
}
