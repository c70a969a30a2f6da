/** A provider's search can lag behind its payments. */
import { expect, test, vi } from 'vitest'
import { type EffectOptions, notApplied } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { Shop } from '../job/cancel/cancel.cases.ts'
import { answer } from './failure-setup.ts'

const HOUR_MS = 3_600_000

test.for<[Partial<EffectOptions<null, string>>, number]>([
  [{ facts: { amount: 900, currency: 'EUR', direction: 'in' } }, 2],
  [{ facts: { direction: 'refund' } }, 2],
  [{ facts: { direction: 'out' }, looks: 1 }, 1],
  [{ facts: { reference: 'letter-7' } }, 1],
  [{}, 1],
])('I10: a call with %j is repeated after %i times "not applied"', async ([options, looks]) => {
  const store = memory()
  const shop = new Shop(store)
  const call = vi.fn(() => 'sent').mockReturnValueOnce(answer(503))
  const effect = { request: null, delivery: 'reconciled', settleAfterMs: HOUR_MS, patienceMs: 0, call } as const
  const run = () =>
    shop.once.run(shop.job, (op) => op.effect('send', { ...effect, reconcile: () => notApplied(), ...options }))
  for (let look = 0; look < looks; look++) {
    await expect(run()).rejects.toBeDefined()
    expect(call).toHaveBeenCalledOnce()
    store.database.advance(HOUR_MS)
  }
  expect([(await run()).value, call.mock.calls.length]).toEqual(['sent', 2])
})
