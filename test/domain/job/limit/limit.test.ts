import { describe, expect, expectTypeOf, onTestFinished, test, vi } from 'vitest'
import { allowance, nextTurnInMs } from '../../../../src/domain/claim/limits.ts'
import { claimLimit } from '../../../../src/domain/job/kind-options/limit.ts'
import { createOnce, type KindLimit, type Warning } from '../../../../src/index.ts'
import { memory } from '../../../../tools/memory/store/index.ts'
import { memoryHarness } from '../../../support/harnesses/memory.ts'
import { sampleNow, writeRow } from '../../../support/process-rows.ts'
import { workOn } from '../family/family.cases.ts'
import { limitCases } from './limit.cases.ts'

describe('memory', () => limitCases(() => memoryHarness.open()))

test.each([1, 25, 1_000])('irregular claims reach 0.9 of %i a second, and no second has more', (perSecond) => {
  const limit = claimLimit('invoice', [1], { perSecond })
  const claims: number[] = []
  for (let look = 0, nowMs = 0, nextAtMs = -5_000; nowMs < 20_000; look += 1, nowMs += (look * 17) % 40) {
    const { room } = allowance(limit, nextAtMs - nowMs, 0)
    nextAtMs = nowMs + nextTurnInMs(limit, nextAtMs - nowMs, room)
    claims.push(...Array.from({ length: room }, () => nowMs))
  }
  expect(claims.length).toBeGreaterThan(0.9 * 20 * perSecond)
  expect(claims.filter((atMs, n) => Number(claims[n + perSecond]) - atMs <= 1_000)).toEqual([])
})

test.each([
  [25, 'limit takes { perSecond, concurrency, perScope }'],
  [{}, 'limit needs perSecond, concurrency or perScope'],
  [{ perScope: 0 }, 'limit.perScope'],
  [{ perScope: 1, retryAfterHolds: 'all' }, 'must be scope | kind'],
  [{ concurrency: 1, retryAfterHolds: 'scope' }, 'needs perScope'],
  [{ perWeek: 5 }, 'perWeek'],
  [{ perSecond: 0 }, 'limit.perSecond takes'],
  [{ perSecond: '25' }, 'limit.perSecond takes'],
  [{ name: 'model' }, 'limit needs perSecond'],
  [{ name: '', perSecond: 1 }, 'limit.name takes'],
  [{ name: 'model', perScope: 1 }, 'takes name or perScope'],
  [{ cost: Number, costPerMinute: 1 }, 'only together with'],
  [{ cost: Number, perSecond: 1 }, 'only together with'],
  [{ cost: 5, costPerMinute: 1, perSecond: 1 }, 'only together with'],
  [{ costPerMinute: 1, perSecond: 1 }, 'only together with'],
  [{ cost: Number, costPerMinute: 0, perSecond: 1 }, 'limit.costPerMinute'],
  [{ perSecond: 1, otherCalls: 'fallback' }, 'otherCalls takes a list'],
  [{ perSecond: 1, otherCalls: [''] }, "otherCalls: a call's name"],
  [{ concurrency: 1_001 }, 'limit.concurrency'],
])('the limit %j is refused', (limit, message) => {
  expect(() => createOnce({ store: memory() }).define('invoice', { handler() {}, limit: limit as never })).toThrow(
    message,
  )
})

const MODEL = { name: 'model', perSecond: 5, costPerMinute: 100, cost: () => 1 }

function opened() {
  const [store, warnings] = [memory(), [] as Warning[]]
  const once = createOnce({ store, onEvent: (warning) => warnings.push(warning) })
  onTestFinished(() => once.close())
  const define = (name: string, limit: KindLimit) => once.define(name, { key: String, handler() {}, limit })
  return { store, once, warnings, define }
}

test.each([{ perSecond: 6 }, { concurrency: 1 }, { costPerMinute: 101 }])(
  'a second kind with %j under one name is refused',
  (other) => {
    const { define } = opened()
    define('free', MODEL)
    expect(() => define('paying', { ...MODEL, ...other })).toThrow(/the kind paying has .* and the kind free has/)
    define('paying', { ...MODEL, cost: () => 2, otherCalls: ['fallback'] })
    define('search', { ...MODEL, ...other, name: 'search' })
  },
)

test('the name of a kind with a limit of its own is refused for a shared one, in either order', () => {
  const both = [
    ['model', { perSecond: 5 }],
    ['free', { name: 'model', perSecond: 5 }],
  ] as const
  for (const order of [both, both.toReversed()]) {
    const { define } = opened()
    expect(() => order.map(([name, limit]) => define(name, limit))).toThrow('a limit of its own, without name')
  }
})

test('a hot reload changes the numbers of one kind after the other', () => {
  const { define } = opened()
  for (const name of ['free', 'paying']) define(name, MODEL)
  for (const name of ['free', 'new', 'paying']) define(name, { ...MODEL, perSecond: 6 })
  expect(() => define('late', MODEL)).toThrow('the same numbers')
})

test.each([Number.NaN, -1, Number.POSITIVE_INFINITY, '5', undefined, Promise.resolve(5)])(
  'a job whose cost is %o is not started',
  async (cost) => {
    const { once, define } = opened()
    await expect(define('free', { ...MODEL, cost: () => cost as number }).add('job-a')).rejects.toThrow(
      'limit.cost must return',
    )
    expect((await once.admin.jobs({ kind: 'free' })).jobs).toEqual([])
  },
)

test('a start throws the error of cost', async () => {
  const cost = () => expect.unreachable('no tokens')
  await expect(
    opened()
      .define('free', { ...MODEL, cost })
      .add('job-a'),
  ).rejects.toThrow('no tokens')
})

test('each job of handleBatch pays its cost', async () => {
  const { once } = opened()
  const sizes: number[] = []
  const limit = { perSecond: 1, costPerMinute: 1, cost: () => 1 }
  const kind = once.define('embed', { key: String, limit, handleBatch: ({ jobs }) => void sizes.push(jobs.length) })
  for (const id of ['job-a', 'job-b']) await kind.add(id)
  await workOn({ once }, kind)
  expect(sizes).toEqual([1])
})

test.each([
  [60_000, []],
  [3_600_000, ['limit-differs']],
])('other numbers in a process that has run for %i ms warn with %j, and stop no job', async (uptimeMs, codes) => {
  const { store, once, warnings, define } = opened()
  const kind = define('free', MODEL)
  const worker = await once.work()
  await writeRow(store, { host: 'old', uptimeMs: 3_600_000, limits: { model: '{"perSecond":6}', other: '1' } })
  await writeRow(store, { host: 'new', uptimeMs, limits: { model: '{"perSecond":5}', other: '2' } })
  // The row of this process must not count as settled, however long the run has taken.
  const uptime = vi.spyOn(process, 'uptime').mockReturnValue(1)
  onTestFinished(() => uptime.mockRestore())
  await sampleNow(once)
  await kind.add('job-a')
  await worker.drain()
  expect([warnings.map(({ code }) => code), (await once.admin.show(kind.job('job-a')))?.state]).toEqual([
    codes,
    'succeeded',
  ])
  expect((await once.admin.processes()).map(({ limits }) => limits)).toContainEqual({
    model: '{"perSecond":5,"costPerMinute":100}',
  })
})

test('cost gets the type of the payload, and a limit without one fits every kind', () => {
  const { once } = opened()
  const options = { key: ({ id }: { id: string; tokens: number }) => id, handler() {} }
  const plain: KindLimit = { perSecond: 1 }
  once.define('free', { ...options, limit: { ...MODEL, cost: ({ tokens }) => tokens } })
  expectTypeOf(once.define('mail', { ...options, limit: plain }).job)
    .parameter(0)
    .toEqualTypeOf<{ id: string; tokens: number }>()
})
