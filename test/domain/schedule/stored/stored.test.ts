import { describe, expect, onTestFinished, test } from 'vitest'
import { createOnce } from '../../../../src/index.ts'
import { memory } from '../../../../tools/memory/store/index.ts'
import { passTick, passTime } from '../../../../tools/testing/pass-time.ts'
import { Shop } from '../../job/cancel/cancel.cases.ts'
import { workOn } from '../../job/family/family.cases.ts'
import { rewind } from './rewind.ts'
import { ACME, hourly, storedCases } from './stored.cases.ts'

describe('memory', () => storedCases(() => new Shop(memory())))

function scene() {
  const store = memory()
  const once = createOnce({ store, quiet: true })
  const done: string[] = []
  return { store, once, done, kind: once.define('report', { handler: (op) => void done.push(op.key) }) }
}

test.for([
  ['a', { payload: null }, 'report.schedule takes either cron'],
  ['a', { cron: '61 * * * *', payload: null }, 'cron expression'],
  ['a', { cron: '@daily', timeZone: 'Mars/Olympus', payload: null }, 'timeZone'],
  ['a', { everyMs: { months: 1 }, payload: null }, 'a duration has'],
  ['a', { everyMs: 1_000 }, 'needs a payload'],
  ['a', { everyMs: 1_000, payload: () => null }, 'cannot be a function'],
  ['a', { everyMs: 1_000, payload: new Map() }, 'Map'],
  ['a', { everyMs: 1_000, payload: null, catchUp: 'all', overlap: 'skip' }, 'needs catchUp'],
  ['a', { everyMs: 1_000, payload: null, tz: 'UTC' }, 'tz'],
  [undefined, { everyMs: 1_000, payload: null }, 'as key'],
  ['sync:undefined', { everyMs: 1_000, payload: null }, 'missing value'],
  ['k'.repeat(231), { everyMs: 1_000, payload: null }, 'bytes'],
] as const)('a wrong schedule is refused, and nothing is stored: %#', async ([key, options, message]) => {
  const { kind } = scene()
  await expect(kind.schedule(key as never, options as never)).rejects.toThrow(message)
  expect(await kind.schedules()).toEqual({ schedules: [] })
})

test('a refund kind takes no schedule', async () => {
  const refund = scene().once.defineRefund('refund', { handler() {} })
  await expect(refund.schedule('a', { everyMs: 1_000, payload: { id: 'a' } })).rejects.toThrow('no schedule')
})

test('by default, a delay of under a minute misses no tick', async () => {
  const { store, once, kind, done } = scene()
  await kind.schedule('a', { everyMs: 5_000, payload: null })
  store.database.advance(30_000)
  await workOn({ once }, kind)
  expect(done.length).toBeGreaterThanOrEqual(6)
  expect((await kind.schedules()).schedules).toMatchObject([{ missed: 0 }])
})

test('a schedule that is set again after unschedule has no tick in between', async () => {
  const [{ store, once, kind, done }, { cron, ticks, before }] = [scene(), hourly()]
  const options = { cron, catchUp: 'all', payload: null } as const
  await kind.schedule('a', options)
  await rewind(once, kind.name, before(1))
  await kind.unschedule('a')
  store.database.advance(3 * 3_600_000)
  expect(await kind.schedule('a', options)).toBe('created')
  store.database.advance(3_600_000)
  await workOn({ once }, kind)
  const firstMs = Date.parse(String(ticks(1)))
  expect(done.sort()).toEqual([0, 4].map((hours) => `a@${new Date(firstMs + hours * 3_600_000).toISOString()}`))
})

test('a change after passTick does not repeat that tick', async () => {
  const [{ once, kind }, { cron }] = [scene(), hourly()]
  await kind.schedule('a', { cron, payload: null })
  const first = await passTick(once, kind, 'a')
  await kind.schedule('a', { cron, payload: ACME })
  expect(await passTick(once, kind, 'a')).not.toEqual(first)
})

test.for([
  [1, true],
  [100, false],
] as const)('at %i jobs a day, an hourly schedule warns of a pile: %s', async ([perDay, warns]) => {
  const shop = new Shop(memory())
  const kind = shop.once.define('report', { scope: () => 'acme', limit: { perScope: { perDay } }, handler() {} })
  await kind.schedule('a', { cron: hourly().cron, payload: null })
  for (let tick = 0; tick < 5; tick++) {
    await passTick(shop.once, kind, { tenant: 'acme', key: 'a' })
    await passTime(shop.once, { hours: 1 })
    await workOn(shop, kind)
  }
  expect(shop.warnings.some(({ code }) => code === 'ticks-pile-up')).toBe(warns)
})

test('a call with forMs starts the due ticks, and says when the next one is due', async () => {
  const [{ once, kind, done }, { cron, before }] = [scene(), hourly()]
  await kind.schedule('a', { cron, payload: ACME })
  await rewind(once, kind.name, before(1))
  const left = await once.work({ forMs: 60_000 })
  expect(done).toHaveLength(1)
  expect(left).toMatchObject({ isDone: true, nextInMs: expect.any(Number) })
})

test('once.work runs the schedules of a kind that is defined later', async () => {
  const [{ store, once, kind }, { cron, before }] = [scene(), hourly()]
  await kind.schedule('a', { cron, payload: ACME })
  await rewind(once, kind.name, before(1))
  const other = createOnce({ store, quiet: true })
  onTestFinished(() => other.close())
  await other.work()
  await new Promise((handler) => other.define('report', { handler: () => handler(null) }))
})

test('the options of a schedule in code take durations too', () => {
  const { once, kind } = scene()
  expect(once.schedule('a', { everyMs: { minutes: 5 }, catchUpMaxMs: { days: 2 }, kind, payload: null }).name).toBe('a')
})
