/** `op.waitUntil`, and parents that start children and wait for them. The cases hold on every store. */
import { expect, test, vi } from 'vitest'
import { type ChildOptions, found, type LiveOp, notApplied, rejected } from '../../../../src/index.ts'
import { passTime } from '../../../../tools/testing/pass-time.ts'
import { workAll } from '../../payment/refund-shop.ts'
import { ACT, CANCELLED, DOWN, type Shop } from '../cancel/cancel.cases.ts'
import { call, idOf, listed, MONEY } from '../ending/left.cases.ts'
import { DAY_MS } from './wait.cases.ts'

type Op = LiveOp<unknown>
type Options = ChildOptions<unknown, string, unknown>

const HOUR_MS = 3_600_000
const UNTIL = { timeoutMs: DAY_MS, everyMs: HOUR_MS }
const LEFT = ['parts children']

/** Lets an hour pass twice, because a compensation waits for its children too. */
async function later(shop: Shop): Promise<void> {
  for (let hours = 0; hours < 2; hours++) await passTime(shop.once, HOUR_MS).then(() => workAll(shop))
}

/** A child does what its payload begins with. */
function family(shop: Shop, payloads: readonly string[], options?: Options, hasKeys = true) {
  const part = shop.once.define(`part-${shop.name.key}`, {
    ...(hasKeys && { key: (payload: string) => payload }),
    failuresMax: 1,
    async handler(op, payload: string) {
      if (payload.startsWith('sleeps')) await op.sleep('nap', 10 * DAY_MS)
      if (payload.startsWith('fails')) throw DOWN
      return payload.startsWith('rejects') ? rejected({ code: 'NO' }) : shop.apply(payload)
    },
  })
  const parent = shop.define(async (op) => {
    const parts = await op.startChildren('parts', part, payloads, options)
    const done = await op.waitUntil('done', () => part.outcomes(parts), UNTIL)
    return done.timedOut ? rejected('LATE') : done.value
  })
  const outcome = async () => (await parent.outcomes([shop.name]))?.[0]
  return { part, parent, outcome, started: parent.start(shop.job).then(() => workAll(shop)) }
}

export function childrenCases(open: () => Shop): void {
  test('a wait goes on past undefined, null and false, stores the next result, and leaves a short history', async () => {
    const shop = open()
    const results = [undefined, null, false, undefined, 0]
    const look = vi.fn(() => results.shift())
    const kind = shop.define(async (op) => {
      const ready = await op.waitUntil('ready', look, UNTIL)
      await op.sleep('nap', HOUR_MS / 2)
      return ready
    })
    await kind.start(shop.job)
    await workAll(shop)
    for (let times = 0; times < 3; times++) await later(shop)
    expect([await kind.outcomes([shop.name]), look.mock.calls.length]).toMatchObject([
      [{ value: { timedOut: false, value: 0 } }],
      5,
    ])
    const events = (await shop.once.admin.timeline({ id: idOf(shop) }))?.entries.map(({ event }) => event)
    expect(events).toEqual(['started', 'waiting', 'continued', 'waiting', 'continued', 'succeeded'])
  })

  test('a wait looks once more at its time-out, and an error of a look cannot be caught', async () => {
    const shop = open()
    let isReady = false
    const kind = shop.define(
      async (op) => {
        const first = await op.waitUntil('never', () => false, { timeoutMs: 0 })
        const second = await op.waitUntil('late', () => isReady, { timeoutMs: HOUR_MS, everyMs: DAY_MS })
        shop.apply(JSON.stringify([first, second]))
        await op.waitUntil('fails', () => Promise.reject(DOWN), UNTIL).catch(() => {})
      },
      { failuresMax: 1 },
    )
    await kind.start(shop.job)
    await workAll(shop)
    isReady = true
    await later(shop)
    expect(shop.done).toEqual(['[{"timedOut":true},{"timedOut":false,"value":true}]'])
    expect(await shop.once.admin.show(shop.name)).toMatchObject({ state: 'parked' })
  })

  test('a parent gets every outcome, however each child has ended, and the timeline names the one it waits for', async () => {
    const shop = open()
    const { admin } = shop.once
    const { part, outcome, started } = family(shop, ['a', 'rejects', 'sleeps', 'fails 1', 'fails 2'])
    await started
    await part.cancel('sleeps')
    await admin.resolve(part.job('fails 2'), notApplied(), ACT)
    await later(shop)
    const { id } = (await admin.show(part.job('fails 1'))) ?? {}
    const next = (await admin.timeline({ id: idOf(shop) }))?.next.find((one) => one.id === idOf(shop))
    expect(next?.text).toContain(
      `waits in "done" for the last of 5 jobs of ${part.name} (${id} is unfinished), and looks again`,
    )
    await admin.resolve(part.job('fails 1'), found('by hand'), ACT)
    await later(shop)
    expect((await outcome())?.value).toEqual([
      { state: 'succeeded', value: 'a' },
      { state: 'rejected', rejection: { code: 'NO' } },
      CANCELLED,
      { state: 'succeeded', value: 'by hand' },
      { state: 'rejected', rejection: { code: 'NOT_APPLIED' } },
    ])
    expect(await listed(shop)).toEqual([])
  })

  test('children without a key run once each, also with equal payloads, and are erased with their parent', async () => {
    const shop = open()
    shop.name.scope = shop.job.scope = `shop-${shop.name.key}`
    const { outcome, started } = family(shop, ['a', 'a', 'b'], undefined, false)
    await started
    await later(shop)
    expect([shop.done.toSorted(), (await outcome())?.state]).toEqual([['a', 'a', 'b'], 'succeeded'])
    expect(await shop.once.admin.erase({ scope: shop.name.scope }, ACT)).toMatchObject({ operations: 4 })
  })

  test.for<[string, string[], 'undo' | 'mayStay' | undefined, string[], string[]]>([
    ['undoes the children that have succeeded', ['a', 'sleeps', 'rejects', 'fails'], 'undo', ['a', 'undo of a'], []],
    ['is listed if a child has succeeded', ['a', 'sleeps'], undefined, ['a'], LEFT],
    ['is not listed if they may stay', ['a', 'sleeps'], 'mayStay', ['a'], []],
    ['is not listed if none has succeeded', ['rejects', 'sleeps'], undefined, [], []],
  ])('a cancelled parent cancels its unfinished children, and %s', async ([, payloads, option, done, left]) => {
    const shop = open()
    const undo = (_context: unknown, value: unknown, payload: string) =>
      shop.apply(`undo of ${value === payload && value}`)
    const { part, parent, outcome, started } = family(
      shop,
      payloads,
      option && { undo: { undo }, mayStay: { mayStay: true } }[option],
    )
    await started
    await parent.cancel(shop.name)
    await later(shop)
    expect([await outcome(), await part.outcomes(['sleeps'])]).toEqual([CANCELLED, [CANCELLED]])
    expect([shop.done, await listed(shop)]).toEqual([done, left])
  })

  test('a parent that an operator resolves is listed, because its children go on', async () => {
    const shop = open()
    await family(shop, ['sleeps'], { undo() {} }).started
    await shop.once.admin.resolve(shop.name, notApplied(), ACT)
    expect(await listed(shop)).toEqual(LEFT)
  })

  test('a cancel leaves a job alone that existed before, and the children do not count as the refund of a charge', async () => {
    const shop = open()
    const part = shop.once.define(`part-${shop.name.key}`, {
      key: (n: number) => n,
      handler: (op) => op.sleep('nap', DAY_MS),
    })
    const parent = shop.define(async (op) => {
      await call('charge', MONEY)(op)
      await call('reserve')(op)
      await op.startChildren('parts', part, [1, 2])
      await op.sleep('nap', DAY_MS)
    })
    await part.add(1)
    await parent.start(shop.job)
    await workAll(shop)
    await parent.cancel(shop.name)
    await later(shop)
    expect([await part.outcomes([1]), await part.outcomes([2])]).toEqual([undefined, [CANCELLED]])
    expect((await listed(shop)).sort()).toEqual(['charge cancelled', 'reserve cancelled'])
  })

  test('a list that was read outside a step and has changed stops the parent, even if it catches the error', async () => {
    const shop = open()
    const ids = [1, 2]
    const part = shop.once.define(`part-${shop.name.key}`, { handler: (_op, id: number) => shop.apply(String(id)) })
    const handler = (op: Op) => op.startChildren('parts', part, ids).then(() => op.sleep('nap', HOUR_MS), String)
    await shop.define(handler, { failuresMax: 1 }).start(shop.job)
    await workAll(shop)
    ids.shift()
    await later(shop)
    expect([shop.done.length, await shop.once.admin.show(shop.name)]).toMatchObject([2, { state: 'parked' }])
  })

  test('the outcome of a job that was never started is an error, not a wait', async () => {
    const shop = open()
    await expect(shop.define(() => {}).outcomes([shop.name])).rejects.toMatchObject({ code: 'RESULT_UNAVAILABLE' })
  })
}
