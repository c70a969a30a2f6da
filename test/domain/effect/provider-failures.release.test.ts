/** The cases of ./provider-failures.test.ts that wait for seconds. */
import { expect, test, vi } from 'vitest'
import { memory } from '../../../tools/memory/store/index.ts'
import { Shop } from '../job/cancel/cancel.cases.ts'

test('the last attempt that failuresMax allows waits in its slot', async () => {
  const shop = new Shop(memory())
  const call = vi.fn(() => 'charge').mockReturnValueOnce(new Promise(() => {}) as never)
  const kind = shop.define(shop.order(undefined, { call, timeoutMs: 1, patienceMs: 10_000 }), { failuresMax: 1 })
  await kind.start(shop.job)
  await shop.work(kind)
  expect(shop.done).toEqual(['ship'])
})
