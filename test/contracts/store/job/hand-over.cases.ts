/**
 * An operator gives a closure to the workers.
 *
 * @module
 */

import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { handOverJob } from '../../../../src/domain/act/hand-over.ts'
import type { StoreCase } from '../../../../tools/conformance/store/suite.ts'
import { ACT, jobOf, present, recordOf, releaseOf, withJobs } from './setup.ts'

export const jobHandOverCases: readonly StoreCase[] = [
  {
    name: 'I5: a closure is handed over only as it was read, without an owner and without an outcome',
    run: (harness) =>
      withJobs(harness, async ({ jobs, claim, claimDue, find }) => {
        const closure = jobOf({ kind: null, payload: '{"key":"a"}' })
        const lease = await claim(closure)
        const job = { id: lease.id, token: lease.token, kind: String(jobOf().kind), payload: '{"key":"a","payload":1}' }
        assert.equal(await handOverJob(jobs, job, ACT), 'busy')
        await jobs.release(lease, releaseOf({ state: 'parked', dueInMs: null, failed: true }))
        assert.equal(await handOverJob(jobs, { ...job, token: randomUUID() }, ACT), 'busy')
        assert.equal((await find(job.id)).payload, closure.payload)
        assert.equal(await handOverJob(jobs, job, ACT), 'queued')
        const { payload, failures } = await find(job.id)
        assert.deepEqual([payload, failures], [job.payload, 0])
        const next = present((await claimDue())[0])
        assert(next.fence > lease.fence)
        assert.equal(await jobs.complete(next, recordOf(closure, next.token)), 'stored')
        assert.equal(await handOverJob(jobs, { ...job, token: next.token }, ACT), 'busy')
      }),
  },
]
