/**
 * New operations are parked until a redrive.
 *
 * @module
 */

import assert from 'node:assert/strict'
import { PARK_DELAY_MS } from '../../../../src/contracts/store/job/park.ts'
import { redriveJob } from '../../../../src/domain/act/redrive.ts'
import { DAY_MS } from '../../../../src/shared/time-units.ts'
import type { StoreCase } from '../../../../tools/conformance/store/suite.ts'
import { ACT, jobOf, withJobs } from './setup.ts'

export const jobParkCases: readonly StoreCase[] = [
  {
    name: 'R39: only an operation that was stored for it is parked, once, and its reason outlasts the redrive',
    run: (harness) =>
      withJobs(harness, async ({ opened, jobs, claim, claimDue, find }) => {
        const [held, closure, delayed, inTransaction] = [jobOf(), jobOf({ kind: null }), jobOf(), jobOf()]
        await jobs.enqueue(held, PARK_DELAY_MS)
        await jobs.enqueue(closure, 0)
        await jobs.enqueue(delayed, 3_650 * DAY_MS)
        for (const { id } of [delayed, jobOf(), await claim(jobOf({ kind: null }))]) {
          assert.equal(await jobs.park(id, 'expired'), false)
        }
        await opened.transaction(async (tx) => {
          await jobs.enqueueIn(tx, inTransaction, PARK_DELAY_MS)
          assert.equal(await jobs.park(inTransaction.id, 'expired', tx), true)
        })
        assert.equal((await find(inTransaction.id)).state, 'parked')
        for (const { id } of [held, closure]) {
          assert.equal(await jobs.park(id, 'expired'), true)
          assert.equal((await find(id)).state, 'parked')
          assert.equal(await redriveJob(jobs, id, ACT), 'redriven')
          assert.equal(await jobs.park(id, 'expired'), false)
          const { state, reason } = await find(id)
          assert.deepEqual([state, reason], ['processing', 'expired'])
        }
        assert.deepEqual(
          (await claimDue()).map(({ id }) => id),
          [held.id],
        )
      }),
  },
]
