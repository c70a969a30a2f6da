import { describe, expect, test } from 'vitest'
import { STEPS_MAX } from '../../../src/domain/job/step/history.ts'
import { createOnce, type LiveOp } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { passTime } from '../../../tools/testing/pass-time.ts'
import { sampleNow } from '../../support/process-rows.ts'
import { orderOf, workAll } from '../payment/refund-shop.ts'
import { Shop } from './cancel/cancel.cases.ts'
import { call, inOrder } from './ending/left.cases.ts'
import { deployCases } from './step/deploy.cases.ts'
import { loopCases, passDays, rest, stateOf } from './wait/loop.cases.ts'
import { DAY_MS } from './wait/wait.cases.ts'

const open = () => new Shop(memory())
const codesOf = ({ warnings }: Shop) => warnings.map(({ code }) => code)

describe('loops', () => loopCases(open))
describe('deploys', () => deployCases(open))

test('a job that a step starts has the dates of its parent, and one that the test starts those of today', async () => {
  const shop = open()
  type Month = { of: string; fromMs: number; month: number }
  const kind = shop.once.define('month', {
    key: ({ of, month }: Month) => `${of}:${month}`,
    async handler(op, period): Promise<void> {
      await op.sleepUntil('due', new Date(period.fromMs + period.month * 30 * DAY_MS))
      await op.transaction('next', () =>
        kind.add({ ...period, month: period.month + 1 }).then(() => shop.apply(op.key)),
      )
    },
  })
  await kind.add({ of: 'ann', fromMs: Date.now(), month: 1 })
  await passDays(shop, 70)
  await kind.add({ of: 'bob', fromMs: Date.now(), month: 1 })
  await passDays(shop, 25)
  expect(shop.done).toEqual(['ann:1', 'ann:2', 'ann:3'])
})

test('one step too many parks its job at once although it is caught, and a cancel still compensates', async () => {
  const shop = open()
  const kind = orderOf(shop, async (op) => {
    await op.transaction('hold', () => {}, { undo: () => shop.apply('undo') })
    for (let item = 0; item < STEPS_MAX; item++) await op.memo(`item-${item}`, () => item).catch(() => {})
  })
  await kind.add(null)
  await workAll(shop)
  expect(await stateOf(shop)).toBe('parked TypeError')
  expect(shop.warnings).toMatchObject([{ code: 'job-parked', message: expect.stringContaining('start another job') }])
  await kind.cancel(shop.name.key)
  await workAll(shop)
  expect([await stateOf(shop), shop.done]).toEqual(['rejected', ['undo']])
})

test('a result that is too large for a job is reported before its wait', async () => {
  const shop = open()
  await orderOf(shop, inOrder(call('list', { key: 'list-1', call: () => 'x'.repeat(9_000_000) }), rest)).add(null)
  await workAll(shop)
  expect(codesOf(shop)).toEqual(['result-dropped'])
})

test('each handler of a list gets the payload as it is stored', async () => {
  const shop = open()
  const former = (op: LiveOp<unknown>, items: string[]) =>
    op
      .transaction('pay', () => {})
      .then(() => rest(op))
      .then(() => items)
  const newer = (op: LiveOp<unknown>, items: string[]) => op.transaction(`pay-${items.shift()}`, () => {})
  await shop.once.define('list', { key: () => 'a', handler: former }).add(['A'])
  await workAll(shop)
  const kind = shop.once.define('list', {
    key: () => 'a',
    version: 2,
    handler: former,
    earlier: { 1: [newer, former] },
  })
  await passDays(shop, 1)
  expect(await kind.run(kind.job(['A']))).toMatchObject({ value: ['A'] })
})

test.for<[string, object]>([
  ['as in { OutOfStock }', { errors: [TypeError] }],
  ['as in { OutOfStock }', { errors: { OutOfStock: () => {} } }],
  ['raise version first', { earlier: { 1: [rest] } }],
  ['from 1 to 1', { version: 2, earlier: { 1: [] } }],
])('once.define names the cure: %s (%#)', ([cure, options]) => {
  expect(() => orderOf(open(), rest, options)).toThrow(cure)
})

describe('stranded jobs', () => {
  async function afterRollback() {
    const store = memory()
    const [newer, once] = [createOnce({ store, quiet: true }), createOnce({ store, quiet: true })]
    const define = (name: string, version: number) => newer.define(name, { key: String, version, handler: rest })
    for (const kind of [define('bill', 2), define('renamed', 1), define('kept', 1)]) await kind.add('a')
    await define('delayed', 1).add('a', { delayMs: DAY_MS })
    await (await newer.work()).drain()
    await passTime(newer, DAY_MS / 2)
    await newer.close()
    const stranded = async () =>
      ((await once.admin.standstills()).findings ?? [])
        .filter(({ state }) => state === 'no-handler')
        .map(({ name }) => name)
        .sort()
    return { once, stranded }
  }

  test('are named by kind and version, with advice, while a worker runs that lacks them', async ({
    onTestFinished,
  }) => {
    const { once, stranded } = await afterRollback()
    onTestFinished(() => once.close().then(() => {}))
    expect(await stranded()).toEqual([])
    for (const name of ['bill', 'kept']) once.define(name, { handler: rest })
    await (await once.work()).drain()
    await sampleNow(once)
    expect(await stranded()).toEqual(['bill 2', 'delayed 1', 'renamed 1'])
    expect((await once.admin.standstills()).advice).toMatchObject([{ text: expect.stringContaining('rollback') }])
  })
})
