/**
 * The options of a worker's claim: sparing a job that has crashed, and prefetching. A store without `settlePrefetched` skips the second.
 *
 * @module
 */

import assert from 'node:assert/strict'
import type { NewJob, PrefetchedJob } from '../../../../src/contracts/store/job/job-store.ts'
import { PREFETCH_BYTES_MAX } from '../../../../src/domain/claim/prefetch.ts'
import { skip } from '../../../../tools/conformance/skip.ts'
import type { StoreCase } from '../../../../tools/conformance/store/suite.ts'
import {
  again,
  CLAIMS_MAX,
  type JobBench,
  jobOf,
  KIND,
  present,
  recordOf,
  releaseOf,
  still,
  withJobs,
} from './setup.ts'

const KINDS = [{ ...KIND, mayPrefetch: true }]
const IGNORES_PREFETCH = 'the store ignores the option "prefetch" of jobs'
const idsOf = (jobs: readonly { readonly id: string }[] = []) => jobs.map(({ id }) => id)

/** Stores the jobs so that they are due in this order. */
async function enqueue({ jobs, opened }: JobBench, ...all: readonly NewJob[]): Promise<void> {
  for (const job of all) {
    await jobs.enqueue(job, 0)
    await opened.advance(10)
  }
}

function settle(jobs: JobBench['jobs'], job: PrefetchedJob, hasBegun: boolean): Promise<readonly string[]> {
  assert(jobs.settlePrefetched !== undefined, 'a store that prefetches has settlePrefetched')
  return jobs.settlePrefetched([{ job, hasBegun }])
}

/** Runs `check` with the second of two jobs prefetched. */
function withPrefetched(check: (bench: JobBench, held: PrefetchedJob, job: NewJob) => Promise<void>): StoreCase['run'] {
  return (harness) =>
    withJobs(harness, async (bench) => {
      const job = jobOf()
      await enqueue(bench, jobOf(), job)
      const [held] = (await bench.jobs.claimDue(KINDS, 1, { prefetch: 5 })).prefetched ?? []
      await check(bench, held ?? skip(IGNORES_PREFETCH), job)
    })
}

const cases: readonly StoreCase[] = [
  {
    name: 'I15: a claim that spares a job on its last claim says so, and takes the others',
    run: (harness) =>
      withJobs(harness, async (bench) => {
        const { jobs, claim, expire, successor, find, claimDue } = bench
        const { id } = await claim()
        for (let claims = 1; claims < CLAIMS_MAX - 1; claims++) await expire().then(() => successor(id))
        await expire()
        const other = jobOf()
        await enqueue(bench, other)
        const { claimed, hasSpared } = await jobs.claimDue(KINDS, 1, { sparesLast: true })
        assert.deepEqual([idsOf(claimed), hasSpared, (await find(id)).claims], [[other.id], true, CLAIMS_MAX - 1])
        assert.deepEqual(idsOf(await claimDue()), [id])
      }),
  },
  {
    name: 'I15: a claim spares a job from its second crash until an attempt reports its end',
    run: (harness) =>
      withJobs(harness, async ({ jobs, claim, expire }) => {
        const kinds = [{ ...KIND, claimsMax: 10 }]
        const sparing = () => jobs.claimDue(kinds, 1, { sparesLast: true })
        const { id } = await claim()
        await expire()
        assert.deepEqual(idsOf((await sparing()).claimed), [id])
        await expire()
        const { claimed, hasSpared } = await sparing()
        assert.deepEqual([claimed, hasSpared], [[], true])
        await jobs.claimDue(kinds, 1)
        await expire()
        assert.equal((await sparing()).hasSpared, true)
        const [alone] = (await jobs.claimDue(kinds, 1)).claimed
        assert.equal(await jobs.release(present(alone).lease, releaseOf({ dueInMs: 0 })), 'stored')
        assert.deepEqual(idsOf((await sparing()).claimed), [id])
      }),
  },
  {
    name: 'a prefetch keeps the order, and stops at a job that is large, was begun, or whose kind does not allow it',
    run: (harness) =>
      withJobs(harness, async (bench) => {
        const { jobs, claim } = bench
        const kinds = [...KINDS, { ...KIND, kind: 'limited' }]
        const [first, second, third, fourth, last] = [jobOf(), jobOf(), jobOf(), jobOf(), jobOf()]
        const [large, limited] = [jobOf({ payload: `"${'x'.repeat(PREFETCH_BYTES_MAX)}"` }), jobOf({ kind: 'limited' })]
        await enqueue(bench, first, second, large, third, limited, fourth)
        const begun = await claim()
        await jobs.release(begun, releaseOf())
        await bench.opened.advance(10)
        await enqueue(bench, last)
        for (const [counted, early] of [
          [first, second],
          [large, third],
          [limited, fourth],
          [begun, last],
        ] as const) {
          const { claimed, prefetched } = await jobs.claimDue(kinds, 1, { prefetch: 10 })
          if (prefetched === undefined && counted === first) skip(IGNORES_PREFETCH)
          assert.deepEqual([idsOf(claimed), idsOf(prefetched)], [[counted.id], [early.id]])
        }
      }),
  },
  {
    name: 'a job that was prefetched and is given back has its former place, and no trace of that claim',
    run: withPrefetched(async (bench, held) => {
      const { jobs, find, claimDue, happened } = bench
      await enqueue(bench, jobOf())
      assert.deepEqual(await settle(jobs, held, false), ['settled'])
      const { fence, claims, leaseLeftMs } = await find(held.id)
      assert.deepEqual([fence, claims, leaseLeftMs], [0n, 0, null])
      const next = present((await claimDue(1))[0])
      assert.deepEqual([next.id, next.fence, await happened(held.id)], [held.id, 1n, []])
      assert.equal(await jobs.complete(held.lease, recordOf(held, held.token)), 'fenced')
    }),
  },
  {
    name: 'a late repeat of giving a job back leaves its next prefetch alone',
    run: withPrefetched(async ({ jobs, find }, held) => {
      await settle(jobs, held, false)
      assert.deepEqual(idsOf((await jobs.claimDue(KINDS, 0, { prefetch: 1 })).prefetched), [held.id])
      const before = still(await find(held.id))
      assert.deepEqual(await settle(jobs, held, false), ['settled'])
      assert.deepEqual(still(await find(held.id)), before)
    }),
  },
  {
    name: 'I15: a crash does not count against a job that was only prefetched',
    run: withPrefetched(async ({ jobs, expire, claimDue, find }, held) => {
      assert.deepEqual(await claimDue(), [])
      await expire()
      await jobs.claimDue(KINDS, 2, { prefetch: 5 })
      const { claims, fence } = await find(held.id)
      assert.deepEqual([claims, fence], [1, 2n])
    }),
  },
  {
    name: 'I15: the claim of a job that was prefetched and has begun is counted once, and its lease goes on',
    run: withPrefetched(async ({ jobs, find, runStep }, held) => {
      for (let times = 0; times < 2; times++) await settle(jobs, held, true)
      assert.equal((await find(held.id)).claims, 1)
      assert.equal(await runStep(held.lease, 'write'), 'committed')
    }),
  },
  ...([false, true] as const).map((hasBegun) => ({
    name: `SC52: a job that is prefetched and has ${hasBegun ? 'begun is not' : 'not begun is'} replaced`,
    run: withPrefetched(async ({ jobs, find }, held, job) => {
      const [answer] = await Promise.all([
        jobs.replace({ ...again(job), payload: '"newer"' }, 0),
        // A look-up first, so that the replacement usually comes before the worker's word.
        find(held.id).then(() => settle(jobs, held, hasBegun)),
      ])
      const expected = hasBegun ? ['started', job.payload] : ['replaced', '"newer"']
      assert.deepEqual([answer, (await find(held.id)).payload], expected)
    }),
  })),
]

export const jobPrefetchCases: readonly StoreCase[] = cases.map((each) => ({ ...each, needs: 'clock' }))
