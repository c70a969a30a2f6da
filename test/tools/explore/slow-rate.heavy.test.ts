import { expect, test, vi } from 'vitest'
import { explore } from '../../../tools/explore/explore.ts'
import { ofHandler } from './shop.ts'

vi.setConfig({ testTimeout: 60_000 })

test.for([{ perDay: 1 }, { perScope: { perDay: 1 } }])(
  'the clock jumps to the next turn of the limit %j',
  async (limit) => {
    const startsMs: number[] = []
    const options = ofHandler(async () => void startsMs.push(Date.now()), { limit })
    const start: typeof options.start = async ({ kind }) => {
      for (const key of ['first-order', 'second-order']) await kind.start({ scope: 'shop', key, payload: null })
    }
    await explore({ ...options, start, only: 'no fault' })
    expect(Math.round((Number(startsMs.at(-1)) - Number(startsMs.at(-2))) / 3_600_000)).toBe(24)
  },
)
