/** Limits and clocks are the database's. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { eventually } from '../../../support/eventually.ts'
import { DOWN } from '../cancel/cancel.cases.ts'
import { MINUTE_MS, type Op, type RunningShop } from './running.ts'

const HOUR_MS = 60 * MINUTE_MS
const BACKLOG = 20

export function limitCases(open: () => RunningShop): void {
  test.for([HOUR_MS, -HOUR_MS])(
    'op.sleepUntil ends at its date on a worker whose clock is off by %d ms',
    async (offMs) => {
      const shop = open()
      const at = new Date(Date.now() + 30 * MINUTE_MS)
      const kind = shop.define((op) => op.sleepUntil('end', at))
      await kind.start(shop.job)
      const { now } = Date
      // The memory store has no other clock.
      const clock = vi
        .spyOn(Date, 'now')
        .mockImplementation(() => now() + (new Error().stack?.includes('memory') ? 0 : offMs))
      onTestFinished(() => clock.mockRestore())
      await shop.work(kind)
      const dueInMs = (await shop.once.admin.show(shop.name))?.unfinished?.dueInMs
      expect(Math.round(Number(dueInMs) / (10 * MINUTE_MS))).toBe(3)
    },
  )

  test.for([
    [20, { calls: 1, turns: 0 }],
    [1, { calls: 5, turns: 4 }],
  ] as const)(
    'with a rate and failuresMax %d, each repeat of a call needs a claim or takes a turn',
    async ([failuresMax, counts]) => {
      const shop = open()
      const turns = vi.spyOn(shop.store.jobs.controls, 'postpone')
      const call = vi.fn(() => new Response(null, { status: 403 }))
      const options = { failuresMax, limit: { perSecond: 100 }, backoff: { minMs: HOUR_MS, maxMs: HOUR_MS } }
      const kind = shop.define((op) => op.effect('post', { request: null, delivery: 'at-least-once', call }), options)
      await kind.start(shop.job)
      await shop.work(kind)
      expect({ calls: call.mock.calls.length, turns: turns.mock.calls.length }).toEqual(counts)
    },
  )

  test.for([
    ['a 502', 502, 0, {}],
    ['a 502, and scopes take turns', 502, 0, { limit: { perScope: 1 } }],
    ['a crash', undefined, 0, {}],
    ['a 429, which leaves no doubt', 429, BACKLOG, {}],
  ] as const)('a job whose call is in doubt goes before the backlog, after %s', async ([, status, place, options]) => {
    const shop = open()
    const wiper = await shop.store.wiper?.()
    let isDown = true
    const call = (_: null, { idempotencyKey }: { readonly idempotencyKey: string }) =>
      isDown
        ? Promise.reject(Object.assign(new Error(DOWN.message), { status }))
        : shop.apply('retry') && idempotencyKey
    const handler = (op: Op) =>
      op.key === shop.name.key
        ? op.effect('send', { request: null, delivery: 'keyed', patienceMs: 0, call })
        : shop.apply('other')
    const kind = shop.define(handler, { ...options, backoff: { minMs: MINUTE_MS, maxMs: MINUTE_MS } })
    if (status === undefined)
      vi.spyOn(shop.store.jobs, 'release').mockRejectedValueOnce(new Error('stands for a crash'))
    await kind.start(shop.job)
    await shop.work(kind)
    isDown = false
    for (let n = 0; n < BACKLOG; n++) await kind.start({ ...shop.job, key: `${shop.name.key}-${n}` })
    await wiper?.ageJobs(2 * MINUTE_MS)
    await wiper?.endLeases()
    const worker = shop.once.worker({ kinds: [kind], concurrency: 1 })
    await worker.start()
    await eventually('all jobs have run', () => shop.done.length > BACKLOG)
    expect(shop.done.indexOf('retry')).toBe(place)
  })
}
