/** A store keeps the digests of members with a job's fingerprint, in whichever way the job is written. */
import assert from 'node:assert/strict'
import type { NewJob } from '../../../../src/contracts/store/job/job-store.ts'
import type { OpenStore } from '../../../../tools/conformance/store/harness.ts'
import { textOf } from '../../../../tools/conformance/store/member-digests.cases.ts'
import type { StoreCase } from '../../../../tools/conformance/store/suite.ts'
import { jobOf, recordOf, withJobs } from './setup.ts'

function digested(text: string, job: NewJob = jobOf()): NewJob {
  return { ...job, fingerprint: { ...job.fingerprint, keyId: 'k1', memberDigests: Buffer.from(text) } }
}

async function storedDigests({ store }: OpenStore<unknown>, { id }: NewJob): Promise<string> {
  return textOf((await store.operations.lookup(id))?.fingerprint.memberDigests)
}

export const jobDigestCases: readonly StoreCase[] = [
  {
    name: 'R04: the digests of members stay with a job that is claimed, enqueued, replaced or completed',
    run: (harness) =>
      withJobs(harness, async ({ opened, jobs, claim, find }) => {
        const stored = (job: NewJob) => storedDigests(opened, job)
        const [claimed, first, second, inner] = [digested('claimed'), digested('first'), jobOf(), digested('inner')]
        const lease = await claim(claimed)
        assert.equal(textOf((await find(claimed.id)).fingerprint.memberDigests), 'claimed')
        await jobs.complete(lease, recordOf(claimed, lease.token))
        await Promise.all([jobs.enqueue(first, 0), jobs.enqueue(second, 0)])
        await opened.transaction((tx) => jobs.enqueueIn(tx, inner, 0))
        assert.deepEqual(await Promise.all([claimed, first, second, inner].map(stored)), [
          'claimed',
          'first',
          '',
          'inner',
        ])
        assert.equal(await jobs.replace(digested('replaced', jobOf({ id: first.id })), 0), 'replaced')
        assert.equal(await stored(first), 'replaced')
      }),
  },
  {
    name: 'R04: a latest payload brings its digests of members, and leaves those of a finished run',
    run: (harness) =>
      withJobs(harness, async ({ opened, jobs, claim }) => {
        const [claimed, first] = [digested('claimed'), digested('first')]
        await jobs.complete(await claim(claimed), recordOf(claimed, claimed.token))
        await jobs.enqueue(first, 0)
        assert.equal(await jobs.latest(digested('latest', jobOf({ id: first.id })), 0), 'replaced')
        assert.equal(await storedDigests(opened, first), 'latest')
        assert.equal(await jobs.latest(digested('behind', jobOf({ id: claimed.id })), 0), 'started')
        assert.equal(await storedDigests(opened, claimed), 'claimed')
      }),
  },
]
