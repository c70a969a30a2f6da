/** A job gets each message once and in order, and none is forgotten. The cases hold on every store with jobs. */
import { expect, test } from 'vitest'
import { type LiveKind, type LiveOp, outside, type SignalName } from '../../../../src/index.ts'
import { passTime } from '../../../../tools/testing/pass-time.ts'
import { ACT, down, Gate, type Shop } from '../cancel/cancel.cases.ts'
import { listed } from '../ending/left.cases.ts'
import { afterRetention, workOn } from '../family/family.cases.ts'
import { DAY_MS, event, waiting } from '../wait/wait.cases.ts'
import { OWN_KEYS, pairOf } from './shared-scope.cases.ts'

type Op = LiveOp<unknown>

export const NOTE: SignalName<string> = 'note'

/** Returns the notes before `end`, with `-` for each time-out. With a shop, a step books each of them. */
export function takeUntilEnd(shop?: Shop, options: { mayStay?: boolean } = {}): (op: Op) => Promise<string[]> {
  return async (op) => {
    const notes: string[] = []
    for (;;) {
      const next = await op.receive(NOTE, { timeoutMs: DAY_MS, ...options })
      const note = next.timedOut ? '-' : next.value
      if (note === 'end') return notes
      notes.push(note)
      if (shop !== undefined) await op.transaction(NOTE, () => shop.apply(note))
    }
  }
}

/** Runs the job up to its first `receive`. */
export function reading(shop: Shop, options: { mayStay?: boolean } = {}): Promise<LiveKind<unknown, null, unknown>> {
  return waiting(shop, takeUntilEnd(shop, options))
}

export function messageCases(open: () => Shop): void {
  test('messages arrive in order, whether they come early, during a wait, or after a time-out', async () => {
    const shop = open()
    const kind = shop.define(takeUntilEnd(shop))
    const send = (note: string) => kind.send(shop.name, NOTE, note)
    expect(await send('lost')).toBe('notFound')
    await kind.start(shop.job)
    expect([await send('a'), await send('a')]).toEqual(['early', 'early'])
    await workOn(shop, kind)
    expect([await send('b'), await send('c')]).toEqual(['delivered', 'early'])
    await workOn(shop, kind)
    for (const _ of [1, 2]) await passTime(shop.once, DAY_MS + 1).then(() => workOn(shop, kind))
    await send('d').then(() => send('end'))
    await workOn(shop, kind)
    const notes = ['a', 'a', 'b', 'c', '-', '-', 'd']
    expect([(await kind.run(shop.job)).value, shop.done, await listed(shop)]).toEqual([notes, notes, []])
  })

  test('a message that comes while the handler runs is taken without a time-out', async () => {
    const [shop, gate] = [open(), new Gate()]
    const kind = shop.define((op) => gate.pass().then(() => takeUntilEnd()(op)))
    await kind.start(shop.job)
    const working = workOn(shop, kind)
    await gate.reached
    await kind.send(shop.name, NOTE, 'end').finally(gate.open)
    await working
    expect(await kind.outcomes([shop.name])).toMatchObject([{ value: [] }])
  })

  test('a repeat of an id changes nothing, until the job is erased and purged', async () => {
    const shop = open()
    const kind = await reading(shop)
    const send = (note: string, id: string | number) => kind.send(shop.name, NOTE, note, { id })
    await send('a', 1).then(() => send('b', 2))
    expect([await send('a', '1'), await send('b', 2), await send('c', 1)]).toEqual(['repeated', 'repeated', 'other'])
    await send('end', 3)
    expect((await kind.run(shop.job)).value).toEqual(['a', 'b'])
    expect([await send('a', 1), await send('d', 4)]).toEqual(['repeated', 'succeeded'])
    await shop.once.admin.erase(shop.name, ACT)
    expect([await send('a', 1), (await shop.steps()).filter(({ result }) => result !== null)]).toEqual(['erased', []])
    await afterRetention(shop)
    expect(await send('a', 1)).toBe('notFound')
  })

  test('concurrent sends of one process keep the order of their calls', async () => {
    const shop = open()
    const kind = await waiting(shop, takeUntilEnd())
    const notes = Array.from({ length: 20 }, (_, at) => `note ${at}`)
    await Promise.all([...notes, ...notes, 'end'].map((id) => kind.send(shop.name, NOTE, id, { id })))
    expect((await kind.run(shop.job)).value).toEqual(notes)
  })

  test('messages commit with their transaction, also with the start of their job, and a rollback leaves no gap', async () => {
    const shop = open()
    const kind = shop.define(takeUntilEnd())
    const send = (note: string) => kind.send(shop.name, NOTE, note, { id: note })
    const sent = await shop.once.transaction(event(), async ({ tx }) => {
      await kind.start(shop.job)
      return [await kind.sendIn(tx, shop.name, NOTE, 'a'), ...(await Promise.all(['b', 'b', 'c'].map(send)))]
    })
    expect(sent.value).toEqual(['early', 'early', 'repeated', 'early'])
    await expect(shop.once.transaction(event(), () => send('undone').then(down))).rejects.toThrow()
    await send('end')
    expect((await kind.run(shop.job)).value).toEqual(['a', 'b', 'c'])
  })

  test('each name has its own messages and ids', async () => {
    const shop = open()
    const kind = await waiting(shop, async (op) => [await takeUntilEnd()(op), await op.receive('x', { timeoutMs: 0 })])
    await kind.send(shop.name, 'x', 'first', { id: 1 })
    await kind.send(shop.name, NOTE, 'end', { id: 1 })
    expect((await kind.run(shop.job)).value).toEqual([[], { timedOut: false, value: 'first' }])
  })

  test('a message that a job never takes is listed', async () => {
    const shop = open()
    const kind = await reading(shop, { mayStay: true })
    for (const note of ['a', 'end', 'late']) await kind.send(shop.name, NOTE, note)
    await workOn(shop, kind)
    expect(await listed(shop)).toEqual(['note::message-3#signal signal'])
  })

  test.for([
    [false, ['note::message-1#signal signal']],
    [true, []],
  ] as const)('a cancel ends the messages, and with mayStay %s lists %j', async ([mayStay, expected]) => {
    const shop = open()
    const kind = await reading(shop, { mayStay })
    await kind.send(shop.name, NOTE, 'a')
    await workOn(shop, kind)
    await kind.cancel(shop.name)
    expect(await kind.send(shop.name, NOTE, 'b')).toBe('ended')
    await workOn(shop, kind)
    expect([shop.done, await listed(shop)]).toEqual([['a'], expected])
  })

  test('a name that the job uses for messages takes no signal, and the reverse', async () => {
    const [shop, other] = [open(), open()]
    await expect((await reading(shop)).signal(shop.name, NOTE, 'a')).rejects.toThrow('for messages, so use send')
    await expect((await waiting(other)).send(other.name, 'paid', 1)).rejects.toThrow('so use signal')
    expect([await shop.steps(), await other.steps()]).toMatchObject([{ length: 1 }, { length: 1 }])
  })

  test('an early signal under the name of messages is listed, and does not stop them', async () => {
    const shop = open()
    const kind = shop.define(takeUntilEnd())
    await kind.start(shop.job)
    await kind.signal(shop.name, NOTE, 'stray')
    await kind.send(shop.name, NOTE, 'end')
    expect([(await kind.run(shop.job)).value, await listed(shop)]).toEqual([[], ['note#signal signal']])
  })

  test('a handler sends without an id only in a transaction or in outside()', async () => {
    const shop = open()
    const kind = await reading(shop)
    const send = (note: string, id?: string) => kind.send(shop.name, NOTE, note, { id })
    await shop.once.run(event(), async (op) => {
      await expect(send('each time')).rejects.toThrow('each attempt of this handler would send another message')
      await op.transaction('tell', () => send('a'))
      await send('b', 'b')
      await outside(() => send('end'))
    })
    expect((await kind.run(shop.job)).value).toEqual(['a', 'b'])
  })

  test("an operator's message takes the number that the job waits for, and a repeat adds none", async () => {
    const shop = open()
    const kind = await reading(shop)
    const byHand = (name: string) => shop.once.admin.signal(shop.name, name, 'a', ACT)
    await expect(byHand(NOTE)).rejects.toThrow('waits for the signal "note::message-1"')
    expect([await byHand('note::message-1'), await byHand('note::message-1')]).toEqual(['delivered', 'repeated'])
    await kind.send(shop.name, NOTE, 'end')
    expect((await kind.run(shop.job)).value).toEqual(['a'])
  })

  test('a message reaches the job of a kind that shares the scope, under the keys of that kind', async () => {
    const shop = open()
    const [usual, urgent] = pairOf(shop, { encryption: null }, { ...OWN_KEYS, handler: takeUntilEnd() })
    await urgent.add('a')
    for (const id of ['one', 'one', 'end']) await usual.send('a', NOTE, id, { id })
    await workOn(shop, urgent)
    expect(await usual.status('a')).toMatchObject({ value: ['one'] })
  })
}
