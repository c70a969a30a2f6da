/** The calls of a job that is cancelled, or whose code has changed. The cases hold on every store. */
import { expect, test, vi } from 'vitest'
import { LOOKS_PROVEN } from '../../../../src/contracts/store/job/step-formats.ts'
import { found, notApplied } from '../../../../src/index.ts'
import { CANCELLED, type Shop } from './cancel.cases.ts'

const NO_ANSWER = Object.assign(new Error('no answer'), { status: 500 })
const POLL = { timeout: 30_000, interval: 10 }
const WAITS = { whenInProgress: 'wait', waitMs: 30_000 } as const

export function callCases(open: () => Shop): void {
  test.for([
    ['refunds a charge that is found', found('charge'), ['refund of charge']],
    ['ends if there is none', notApplied(), []],
  ] as const)('I11: with reconcile a cancelled job does not send its call again, and %s', async ([, answer, done]) => {
    const shop = open()
    const call = vi.fn(() => Promise.reject(NO_ANSWER))
    const kind = shop.define(shop.order(undefined, { call, reconcile: () => answer, settleAfterMs: 0 }))
    await expect(kind.run(shop.job)).rejects.toBe(NO_ANSWER)
    await kind.cancel(shop.name)
    expect([await kind.run(shop.job, WAITS), shop.done]).toMatchObject([CANCELLED, done])
    expect(call).toHaveBeenCalledOnce()
  })

  test('I11: a cancelled job neither sends nor gives up a call that may still be on its way', async () => {
    const shop = open()
    const call = vi.fn(() => Promise.reject(NO_ANSWER))
    const kind = shop.define(shop.order(undefined, { call, reconcile: () => notApplied(), settleAfterMs: 3_600_000 }))
    await expect(kind.run(shop.job)).rejects.toBe(NO_ANSWER)
    await kind.cancel(shop.name)
    await expect(kind.run(shop.job)).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    expect(await shop.once.admin.show(shop.name)).toMatchObject({ unfinished: { dueInMs: expect.any(Number) } })
    expect(call).toHaveBeenCalledOnce()
  })

  test.for(['keyed', 'at-most-once'] as const)(
    'I11: a cancel in the pause after a 429 ends a %s call',
    async (delivery) => {
      const shop = open()
      const call = vi.fn(() => new Response('{}', { status: 429, headers: { 'retry-after': '300' } }) as never)
      const kind = shop.define(shop.order(undefined, { call, delivery, patienceMs: 600_000 }))
      const running = kind.run(shop.job).catch((error: unknown) => error)
      await expect.poll(async () => (await shop.steps())[0]?.effect?.looks, POLL).toBe(LOOKS_PROVEN)
      await kind.cancel(shop.name)
      expect([await running, await kind.run(shop.job)]).toMatchObject([{ code: 'LEASE_LOST' }, CANCELLED])
      expect(call).toHaveBeenCalledOnce()
    },
  )

  test('run continues a job with the handler of its version, and refuses a version without one', async () => {
    const shop = open()
    await shop.define(() => 'first').start(shop.job)
    await expect(shop.define(() => 'second', { version: 2 }).run(shop.job)).rejects.toMatchObject({
      code: 'STEP_CHANGED',
    })
    const deployed = shop.define(() => 'second', { version: 2, earlier: { 1: () => 'first' } })
    expect((await deployed.run(shop.job)).value).toBe('first')
    expect((await deployed.run({ ...shop.job, key: crypto.randomUUID() })).value).toBe('second')
  })
}
