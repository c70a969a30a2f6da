import { expect, test, vi } from 'vitest'
import { explore } from '../../../tools/explore/explore.ts'
import { ofHandler } from './shop.ts'

vi.setConfig({ testTimeout: 60_000 })

test.for([
  [{ perHour: 36 }, 100_000],
  [{ perScope: { perDay: 1 } }, 86_400_000],
] as const)('the clock jumps to the next turn of the limit %j', async ([limit, turnMs]) => {
  const startsMs: number[] = []
  const options = ofHandler(async () => void startsMs.push(Date.now()), { limit })
  const start: typeof options.start = async ({ kind }) => {
    for (const key of ['first-order', 'second-order']) await kind.start({ scope: 'shop', key, payload: null })
  }
  await explore({ ...options, start, only: 'no fault' })
  expect(Math.round((Number(startsMs.at(-1)) - Number(startsMs.at(-2))) / (turnMs / 24))).toBe(24)
})
