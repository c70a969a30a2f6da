/** With `whenCancelled: 'compensate'`, a job that never began undoes its start and does nothing else. The cases hold on every store. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import type { LiveOp } from '../../../../src/index.ts'
import { passTick, passTime } from '../../../../tools/testing/pass-time.ts'
import { call } from '../ending/left.cases.ts'
import { workOn } from '../family/family.cases.ts'
import { ACT, CANCELLED, DOWN, down, Gate, type Shop } from './cancel.cases.ts'

type Op = LiveOp<unknown>

const HOUR_MS = 3_600_000
export const EARLY = { whenCancelled: 'compensate' } as const

/** Its work is no step, so only the end of the replay keeps it from running. */
export function refunding(shop: Shop, work: (op: Op) => unknown = () => shop.apply('work')) {
  return (op: Op, payload?: unknown): unknown => {
    const what = typeof payload === 'string' ? `refund ${payload}` : 'refund'
    op.onRejected('refund', () => op.transaction('refund', () => shop.apply(what)))
    return work(op)
  }
}

export function earlyCases(open: () => Shop): void {
  test('a delayed job compensates once and at once, and does none of its work', async () => {
    const shop = open()
    const kind = shop.define(refunding(shop), EARLY)
    await kind.start(shop.job, { delayMs: HOUR_MS })
    expect([await kind.cancel(shop.name), await kind.cancel(shop.name)]).toEqual(['cancelling', 'cancelling'])
    await shop.work(kind)
    expect([await kind.run(shop.job), await kind.cancel(shop.name), shop.done]).toMatchObject([
      CANCELLED,
      'cancelled',
      ['refund'],
    ])
    expect(shop.warnings).toEqual([])
  })

  test('a job that is cancelled in the transaction of its start compensates, also in kind.run', async () => {
    const shop = open()
    const kind = shop.define(refunding(shop), EARLY)
    const request = { ...shop.job, scope: 'requests' }
    await shop.once.transaction(request, () => kind.start(shop.job).then(() => kind.cancel(shop.name)))
    expect([await kind.run(shop.job), shop.done]).toMatchObject([CANCELLED, ['refund']])
  })

  test('a job that is cancelled in its first call compensates, and does not repeat the call', async () => {
    const shop = open()
    const gate = new Gate()
    const model = call('model', { delivery: 'at-least-once', call: () => gate.pass().then(() => shop.apply('call')) })
    const kind = shop.define(refunding(shop, model), EARLY)
    const running = kind.run(shop.job).catch(() => {})
    await gate.reached
    expect(await kind.cancel(shop.name)).toBe('cancelling')
    gate.open()
    await running
    await shop.work(kind)
    expect(shop.done.toSorted()).toEqual(['call', 'refund'])
  })

  test.for(['handler', 'compensation'])('an error of the %s is retried, and loses no refund', async (failing) => {
    const shop = open()
    const failures = [DOWN]
    const failIn = (place: string) => (place === failing && failures.pop() ? down() : undefined)
    const handler = async (op: Op) => {
      await failIn('handler')
      op.onRejected('refund', () => op.transaction('refund', () => failIn('compensation') ?? shop.apply('refund')))
      shop.apply('work')
    }
    const kind = shop.define(handler, { ...EARLY, backoff: { minMs: HOUR_MS, maxMs: HOUR_MS } })
    await kind.start(shop.job)
    await kind.cancel(shop.name)
    await expect(kind.run(shop.job)).rejects.toThrow(DOWN)
    await passTime(shop.once, 2 * HOUR_MS)
    await shop.work(kind)
    expect([await kind.run(shop.job), shop.done]).toMatchObject([CANCELLED, ['refund']])
  })

  test('a job whose payload no longer fits its schema is parked, and compensates after a cancel', async () => {
    const shop = open()
    let fits = true
    const schema = z.string().refine(() => fits)
    const kind = shop.once.define(`order-${shop.name.key}`, { ...EARLY, schema, handler: refunding(shop) })
    await kind.start({ ...shop.name, payload: 'a' })
    fits = false
    await workOn(shop, kind)
    await shop.once.admin.cancel(shop.name, ACT)
    await workOn(shop, kind)
    expect(shop.done).toEqual(['refund a'])
  })

  test('the waiting children of a cancelled parent compensate before it ends', async () => {
    const shop = open()
    const child = shop.once.define(`part-${shop.name.key}`, { ...EARLY, handler: refunding(shop) })
    const parent = shop.define(async (op) => {
      await op.startChildren('parts', child, ['a', 'b'])
      await op.sleep('nap', HOUR_MS)
    })
    await parent.start(shop.job)
    await shop.work(parent)
    await parent.cancel(shop.name)
    await shop.work(parent)
    expect((await shop.once.admin.show(shop.name))?.state).toBe('processing')
    await workOn(shop, child)
    await passTime(shop.once, HOUR_MS)
    expect([await parent.run(shop.job), shop.done.toSorted()]).toMatchObject([CANCELLED, ['refund a', 'refund b']])
  })

  test('latest starts a new run after a cancel, and the cancelled one compensates first', async () => {
    const shop = open()
    const kind = shop.once.define(`order-${shop.name.key}`, { ...EARLY, handler: refunding(shop) })
    const start = (payload: string) => kind.start({ ...shop.name, payload }, { whenExists: 'latest' })
    expect([await start('a'), await start('b'), await kind.cancel(shop.name), await start('c')]).toEqual([
      'started',
      'replaced',
      'cancelling',
      'started',
    ])
    await workOn(shop, kind)
    await passTime(shop.once, HOUR_MS)
    await workOn(shop, kind)
    expect(shop.done).toEqual(['refund b', 'work'])
  })

  test('a job without a step compensates if a schedule replaces it', async () => {
    const shop = open()
    const kind = shop.define(refunding(shop), EARLY)
    const schedule = shop.once.schedule(`tick-${shop.name.key}`, {
      kind,
      payload: null,
      cron: '0 0 1 1 *',
      overlap: 'replace',
    })
    await passTick(shop.once, schedule)
    await passTick(shop.once, schedule)
    await shop.work(kind)
    expect(shop.done.toSorted()).toEqual(['refund', 'work'])
  })
}

/** For the stores that have `bulk`. */
export function earlyBulkCases(open: () => Shop): void {
  test('a bulk cancel compensates each job of startMany', async () => {
    const shop = open()
    const kind = shop.once.define(`order-${shop.name.key}`, {
      ...EARLY,
      key: String,
      handler: refunding(shop),
    })
    const jobs = (ids: string) => Array.from(ids, (id) => kind.job(`doc-${id}`))
    await kind.startMany(jobs('ab'))
    await shop.once.transaction(shop.job, () => kind.startMany(jobs('cd')))
    await shop.once.admin.bulk('cancel', { of: 'operations', waiting: true, kind: kind.name }, ACT)
    await workOn(shop, kind)
    expect(shop.done.toSorted()).toEqual(Array.from('abcd', (id) => `refund doc-${id}`))
  })
}
