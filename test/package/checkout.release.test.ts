/** The drills of examples/checkout. */
import { expect, test } from 'vitest'
import { drill } from '../../tools/drill/drill.ts'
import { failed } from '../tools/drill/verdicts.ts'

/** A timer sends the renewals of a lease, so a slow first run has some that a later run lacks. */
const MISSED_RENEWAL = /job_renew.*: not reached$/

test.for(['sold', 'refunded'])(
  'an order is %s once, with a fault at any window',
  { timeout: 3_000_000 },
  async (end) => {
    const result = await drill(`examples/checkout/drills/${end}.drill.ts`, { databaseUrl: '' })
    expect(failed(result).filter((window) => !MISSED_RENEWAL.test(window))).toEqual([])
    expect(result.complete).toBe(true)
  },
)
