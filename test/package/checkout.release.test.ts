/** The drills of examples/starters/checkout. `CHECKOUT_WINDOWS=all` also runs the windows that are equal to another one. */
import { expect, test } from 'vitest'
import { drill } from '../../tools/drill/drill.ts'
import { failed } from '../tools/drill/verdicts.ts'
import { drillDistinct } from './checkout-windows.ts'

const isAll = process.env['CHECKOUT_WINDOWS'] === 'all'

test.for(['sold', 'refunded'])(
  'an order is %s once, with a fault at any window',
  { timeout: 3_000_000 },
  async (end) => {
    const file = `examples/drills/checkout/${end}.drill.ts`
    const result = await (isAll ? drill(file, { databaseUrl: '' }) : drillDistinct(file))
    const windows = result.windows.filter(({ leftOut }) => !leftOut)
    const wrong = failed({ ...result, windows })
    // The record of `check:release` keeps only the message.
    expect(wrong, wrong.join('; ')).toEqual([])
    expect(result.endedEarly).toBeUndefined()
    // Fewer mean that changes are no longer seen, so that different windows count as equal.
    expect(result.run).toBeGreaterThan(100)
  },
)
