/** A parent and the jobs below it: cancel, order, retention, redrive and erasure. The cases hold on every store. */
import { expect, test } from 'vitest'
import { identify } from '../../../../src/domain/operation/identity.ts'
import { type KeyedKind, type LiveOp, rejected, type WaitUntilOptions } from '../../../../src/index.ts'
import { ageKeys, passTime } from '../../../../tools/testing/pass-time.ts'
import { workAll } from '../../payment/refund-shop.ts'
import { ACT, CANCELLED, DOWN, type Shop } from '../cancel/cancel.cases.ts'
import { call, idOf, listed } from '../ending/left.cases.ts'
import { DAY_MS } from '../wait/wait.cases.ts'

type Op = LiveOp<unknown>
type Kinds = Parameters<Shop['once']['worker']>[0]['kinds']

const HOUR_MS = 3_600_000
export const UNTIL: WaitUntilOptions = { timeoutMs: 300 * DAY_MS, everyMs: HOUR_MS }
export const numbers = (count: number): string[] => Array.from({ length: count }, (_, at) => String(at))

/** A kind whose jobs appear in `shop.done`, unless they have another handler. */
export function partOf(
  shop: Shop,
  name = 'part',
  handler?: (op: Op, payload: string) => unknown,
  more: object = {},
): KeyedKind<unknown, string, unknown> {
  return shop.once.define(`${name}-${shop.name.key}`, {
    key: (payload: string) => payload,
    handler: handler ?? ((_op: Op, payload: string) => shop.apply(payload)),
    ...more,
  })
}

export async function workOn({ once }: Pick<Shop, 'once'>, ...kinds: Kinds[number][]): Promise<void> {
  const worker = once.worker({ kinds, concurrency: 1 })
  await worker.start()
  await worker.drain()
  await worker.stop()
}

export async function later(shop: Shop, ms: number = HOUR_MS): Promise<void> {
  await passTime(shop.once, ms)
  await workAll(shop)
}

export async function afterRetention(shop: Shop): Promise<void> {
  await ageKeys(shop.once, 40 * DAY_MS)
  await shop.once.admin.purge()
}

const idOfJob = ({ scope, key }: { scope: unknown; key: string }) => identify(scope as string, key).id
const summaryOf = async (shop: Shop) => (await shop.once.admin.show(shop.name))?.children?.summary

export function familyCases(open: () => Shop): void {
  cancelCases(open)
  retentionCases(open)
  erasureCases(open)
}

function cancelCases(open: () => Shop): void {
  test('below a cancelled parent no job begins at any depth, although no worker takes the parent', async () => {
    const shop = open()
    const leaf = partOf(shop, 'leaf')
    const middle = partOf(shop, 'middle', async (op, name) => {
      await op.startChildren('leaves', leaf, [`leaf of ${name}`], { mayStay: true })
      await op.transaction('add', () => leaf.add(`added by ${name}`))
      if (name === 'sleeping') await op.sleep('nap', DAY_MS)
    })
    const parent = shop.define(async (op) => {
      await op.startChildren('middles', middle, ['sleeping', 'succeeded'], { mayStay: true })
      await op.startChildren('leaves', leaf, ['own leaf'], { mayStay: true })
      await op.sleep('nap', DAY_MS)
    })
    await parent.start(shop.job)
    await workOn(shop, parent, middle)
    await parent.cancel(shop.name)
    await workOn(shop, leaf)
    expect(shop.done.toSorted()).toEqual(['added by sleeping', 'added by succeeded', 'leaf of succeeded'])
    expect(await leaf.outcomes(['own leaf', 'leaf of sleeping'])).toEqual([CANCELLED, CANCELLED])
    await workAll(shop)
    expect([await summaryOf(shop), shop.warnings]).toEqual(['1 succeeded, 2 cancelled', []])
  })

  test('no child of a cancelled parent joins a batch', async () => {
    const shop = open()
    const part = shop.once.define(`part-${shop.name.key}`, {
      key: (payload: string) => payload,
      handleBatch: ({ jobs }) => void jobs.map(({ payload }) => shop.apply(payload)),
    })
    const parent = shop.define(async (op) => {
      await op.startChildren('parts', part, numbers(5))
      await op.sleep('nap', DAY_MS)
    })
    await parent.start(shop.job)
    await workOn(shop, parent)
    for (const other of ['x', 'y']) await part.add(other)
    await parent.cancel(shop.name)
    await workOn(shop, part)
    expect([shop.done.toSorted(), await summaryOf(shop)]).toEqual([['x', 'y'], '5 cancelled'])
  })

  test('a cancel that is rolled back stops no child', async () => {
    const shop = open()
    const part = partOf(shop)
    const parent = shop.define((op) => op.startChildren('parts', part, ['a']).then(() => op.sleep('nap', DAY_MS)))
    await parent.start(shop.job)
    await workOn(shop, parent)
    const work = () => parent.cancel(shop.name).then(() => Promise.reject(DOWN))
    await expect(shop.once.transaction({ ...shop.job, scope: 'other' }, work)).rejects.toBe(DOWN)
    await workOn(shop, part)
    expect(shop.done).toEqual(['a'])
  })

  test('a later job with the key of a parent is not the parent of its children', async () => {
    const shop = open()
    const part = partOf(shop)
    let runs = 0
    const parent = shop.define(async (op) => {
      if ((await op.memo('run', () => ++runs)) === 1) await op.startChildren('parts', part, ['a'])
      else await op.sleep('nap', DAY_MS)
    })
    await parent.start(shop.job)
    await workOn(shop, parent)
    await afterRetention(shop)
    await passTime(shop.once, 1_000)
    await parent.start(shop.job)
    await workOn(shop, parent)
    await passTime(shop.once, HOUR_MS)
    await parent.cancel(shop.name)
    await workOn(shop, part)
    expect([shop.done, await summaryOf(shop)]).toEqual([['a'], undefined])
  })

  test('a parent that wakes passes its own children, and no job that is older than those', async () => {
    const shop = open()
    const [part, other] = [partOf(shop), partOf(shop, 'other')]
    const parent = shop.define(async (op) => {
      await op.startChildren('parts', part, numbers(10))
      await op.sleep('nap', 60_000)
      shop.apply('parent')
    })
    await other.add('older')
    await passTime(shop.once, 1_000)
    await parent.start(shop.job)
    await workOn(shop, parent)
    await passTime(shop.once, HOUR_MS)
    await workOn(shop, parent, part, other)
    expect([shop.done.length, shop.done[0], shop.done.indexOf('parent')]).toEqual([12, 'older', 2])
  })

  test('a parent shows its children by state, and its timeline has those that need a person', async () => {
    const shop = open()
    const part = partOf(shop, 'part', (_op, at) => (Number(at) >= 28 ? Promise.reject(DOWN) : at), { failuresMax: 1 })
    const parent = shop.define(async (op) => {
      const parts = await op.startChildren('parts', part, numbers(30))
      await op.waitUntil('done', () => part.outcomes(parts), UNTIL)
    })
    await parent.start(shop.job)
    await workAll(shop)
    const parked = ['28', '29'].map((at) => idOfJob(part.job(at)))
    const { children } = (await shop.once.admin.show(shop.name)) ?? {}
    expect(children).toMatchObject({ summary: '28 succeeded, 2 parked', counts: { succeeded: 28, parked: 2 } })
    expect(children?.needPerson.map(({ id }) => id).sort()).toEqual(parked.toSorted())
    const { next } = await shop.once.admin.timeline({ id: idOf(shop) })
    expect(next.map(({ id }) => id)).toEqual(expect.arrayContaining(parked))
  })
}

/** Takes a deposit, lets two children pay, and sleeps. */
async function trip(shop: Shop) {
  const part = partOf(shop)
  const parent = shop.define(async (op) => {
    await op.transaction('deposit', () => null, { undo: () => shop.apply('undo of deposit') })
    const undo = (_context: unknown, paid: unknown) => shop.apply(`undo of ${String(paid)}`)
    const parts = await op.startChildren('parts', part, ['a', 'b'], { undo })
    await op.sleep('departure', 90 * DAY_MS)
    return await op.memo('paid', () => part.outcomes(parts))
  })
  await parent.start(shop.job)
  await workAll(shop)
  shop.done.length = 0
  await afterRetention(shop)
  return { part, parent }
}

function retentionCases(open: () => Shop): void {
  test('a parent reads its children after their retention, and the purge takes them after its end', async () => {
    const shop = open()
    const { part, parent } = await trip(shop)
    const { standstills, findings = [] } = await shop.once.admin.standstills()
    expect([...standstills, ...findings].map(({ state }) => state)).not.toContain('purge-overdue')
    await later(shop, 90 * DAY_MS)
    expect((await parent.outcomes([shop.name]))?.[0]?.value).toMatchObject([{ value: 'a' }, { value: 'b' }])
    await shop.once.admin.purge()
    await expect(part.outcomes(['a'])).rejects.toMatchObject({ code: 'RESULT_UNAVAILABLE' })
  })

  test('a cancel after the retention of the children undoes them', async () => {
    const shop = open()
    const { parent } = await trip(shop)
    await parent.cancel(shop.name)
    await workAll(shop)
    expect([shop.done, await listed(shop)]).toEqual([['undo of a', 'undo of b', 'undo of deposit'], []])
  })

  test('a later job with the key of a child is neither cancelled nor undone, and the lost child is listed', async () => {
    const shop = open()
    const { part, parent } = await trip(shop)
    expect(await part.add('a', { delayMs: HOUR_MS })).toBe('started')
    await parent.cancel(shop.name)
    await workAll(shop)
    expect([shop.done, await listed(shop)]).toEqual([['undo of b', 'undo of deposit'], ['parts children']])
    await later(shop)
    expect(shop.done.at(-1)).toBe('a')
  })

  test('a parent does not read a later job in the place of its child', async () => {
    const shop = open()
    const { part } = await trip(shop)
    await part.add('a')
    await later(shop, 90 * DAY_MS)
    expect((await shop.once.admin.show(shop.name))?.unfinished?.reason).toContain('RESULT_UNAVAILABLE')
  })

  test('a key that a parent has started twice is undone once, and its first child is listed', async () => {
    const shop = open()
    const part = partOf(shop)
    const parent = shop.define(async (op) => {
      for (const month of ['may', 'june']) {
        await op.startChildren(month, part, ['a'], { undo: () => shop.apply(`undo of ${month}`) })
        await op.sleep(`${month}-ends`, 40 * DAY_MS)
      }
    })
    await parent.start(shop.job)
    await workAll(shop)
    await afterRetention(shop)
    await later(shop, 40 * DAY_MS)
    await parent.cancel(shop.name)
    await workAll(shop)
    expect([shop.done, await listed(shop)]).toEqual([['a', 'a', 'undo of june'], ['may children']])
  })

  test.for(['succeeds', 'is cancelled'])('a parent that %s counts the new run of a redriven child', async (end) => {
    const shop = open()
    let isBroken = true
    const charge = () => (isBroken ? Response.json({}, { status: 400 }) : shop.apply('charge'))
    const part = partOf(shop, 'part', call('charge', { call: charge }))
    const parent = shop.define(async (op) => {
      const parts = await op.startChildren('parts', part, ['a'], { undo: () => shop.apply('refund') })
      await op.sleep('nap', HOUR_MS)
      const all = await op.waitUntil('paid', () => part.outcomes(parts), UNTIL)
      return !all.timedOut && all.value[0]?.state === 'succeeded' ? 'booked' : rejected('UNPAID')
    })
    await parent.start(shop.job)
    await workAll(shop)
    expect(await summaryOf(shop)).toBe('1 refused')
    isBroken = false
    await shop.once.admin.redrive({ id: idOfJob(part.job('a')) }, ACT)
    await workAll(shop)
    expect(await summaryOf(shop)).toBe('1 succeeded')
    if (end === 'is cancelled') await parent.cancel(shop.name)
    await later(shop)
    expect([(await parent.outcomes([shop.name]))?.[0], shop.done]).toEqual(
      end === 'succeeds' ? [{ state: 'succeeded', value: 'booked' }, ['charge']] : [CANCELLED, ['charge', 'refund']],
    )
  })
}

function erasureCases(open: () => Shop): void {
  test('erase lists the jobs of every generation after their starters are purged, and none of another customer', async () => {
    const shop = open()
    const last = partOf(shop, 'last', undefined, { retentionMs: 365 * DAY_MS })
    const first = partOf(shop, 'first', (op, name) => op.memo('outside', () => last.add(name)))
    const [ann, bob] = ['ann', 'bob'].map((name) => `${name}-${shop.name.key}`) as [string, string]
    for (const customer of [ann, bob])
      await shop.once.transaction({ scope: [customer, 'orders'], key: 'k', payload: null }, () => first.add(customer))
    await workAll(shop)
    await afterRetention(shop)
    const id = idOfJob(last.job(ann))
    for (const reference of [{ scope: ann }, { scope: [ann, 'orders'], key: 'k' }]) {
      const report = await shop.once.admin.erase(reference, ACT)
      expect(report).toMatchObject({ operations: 0, complete: false, left: [{ id, reason: 'caused' }] })
      expect(report.left[0]?.next).toContain(`erase --id ${id}`)
    }
    expect(await shop.once.admin.erase({ id }, ACT)).toMatchObject({ operations: 1, complete: true })
    expect(await shop.once.admin.erase({ scope: ann }, ACT)).toMatchObject({ complete: true })
    expect(await last.outcomes([bob])).toEqual([{ state: 'succeeded', value: bob }])
  })

  test('a parent that is cancelled after a child was erased names that child', async () => {
    const shop = open()
    const part = partOf(shop)
    const parent = shop.define(async (op) => {
      await op.startChildren('parts', part, ['a', 'b'], { undo: (_, name) => shop.apply(`undo of ${String(name)}`) })
      await op.sleep('nap', DAY_MS)
    })
    await parent.start(shop.job)
    await workAll(shop)
    const id = idOfJob(part.job('b'))
    await shop.once.admin.erase({ id }, ACT)
    await parent.cancel(shop.name)
    await workAll(shop)
    expect([shop.done.at(-1), await listed(shop)]).toEqual(['undo of a', ['parts children']])
    expect(JSON.stringify(shop.warnings)).toContain(`erased or gone: ${id}. `)
  })

  test.for(['copied', 'counted'])('erase of a child judges a parent that has %s its result', async (how) => {
    const shop = open()
    const customer = `ann-${shop.name.key}`
    const part = partOf(shop, 'part', undefined, { scope: () => customer })
    const parent = shop.define(async (op) => {
      const parts = await op.startChildren('parts', part, ['a'], { mayStay: true })
      const look = async () => (how === 'copied' ? await part.outcomes(parts) : (await part.outcomes(parts))?.length)
      await op.waitUntil('done', look, UNTIL)
    })
    await parent.start(shop.job)
    await workAll(shop)
    await later(shop)
    for (let times = 0; times < 2; times++) {
      const { left } = await shop.once.admin.erase({ scope: customer }, ACT)
      expect(left).toMatchObject(how === 'copied' ? [{ id: idOf(shop), reason: 'copied' }] : [])
    }
    await shop.once.admin.erase({ id: idOf(shop) }, ACT)
    expect(await shop.once.admin.erase({ scope: customer }, ACT)).toMatchObject({ complete: true })
  })
}
