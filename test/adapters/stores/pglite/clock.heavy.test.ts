/** PGlite's clock counts whole milliseconds, so a job, its steps and its end can have one time. Here the clock stands still. */
import { afterAll, afterEach, beforeAll, beforeEach, expect, test, vi } from 'vitest'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { found } from '../../../../src/index.ts'
import { answer, type Call, deny, keyOf, listed } from '../../../domain/effect/failure-setup.ts'
import { ACT, CANCELLED, Shop } from '../../../domain/job/cancel/cancel.cases.ts'
import { pglitePool } from '../../../support/harnesses/pglite.ts'

const pool = pglitePool({ pipeline: false })

beforeAll(async () => void (await pool.query('select')), 120_000)
beforeEach(() => void vi.useFakeTimers({ toFake: ['Date'] }))
afterEach(() => void vi.useRealTimers())
afterAll(() => pool.end())

/** The first charge has no answer. The second one succeeds, and has no refund. */
async function cancelledAfterTwoAttempts(): Promise<Shop> {
  const shop = new Shop(postgres(pool) as Store<unknown>)
  const call: Call = (_, { attempt }) => (attempt === 1 ? answer(503) : 'stored')
  const kind = shop.define(async (op) => {
    const facts = { amount: 4_200, currency: 'EUR', direction: 'in' } as const
    await op.effect('charge', { request: null, facts, call, delivery: 'at-most-once', settleAfterMs: 0 })
    await op.sleep('delivery', 60_000)
  })
  await kind.start(shop.job)
  await shop.work(kind)
  await deny(shop)
  await shop.work(kind)
  await kind.cancel(shop.name)
  await shop.work(kind)
  expect(await kind.run(shop.job)).toMatchObject(CANCELLED)
  return shop
}

test('I11: an extra charge has its own entry beside the one that a cancel left in the same millisecond', async () => {
  const shop = await cancelledAfterTwoAttempts()
  await shop.once.admin.resolve(await keyOf(shop), found('first'), ACT)
  expect(await listed(shop)).toEqual([true, true])
})

test('an entry from the millisecond in which its job began has the amount of its call', async () => {
  const shop = await cancelledAfterTwoAttempts()
  const { providerKey } = await keyOf(shop)
  const entry = (await shop.once.admin.unaccounted()).find((one) => one.providerKey === providerKey)
  expect(entry).toMatchObject({ cause: 'cancelled', facts: { amount: 4_200 } })
})
