/**
 * Cancelling an operation: before its first step, after it, and at the same time.
 *
 * @module
 */

import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import type { NewJob } from '../../../../src/contracts/store/job/job-store.ts'
import { REJECTION_STEP, REJECTION_VERSION } from '../../../../src/contracts/store/job/step-formats.ts'
import { type Cancel, type CancelAnswer, cancelJob } from '../../../../src/domain/act/cancel.ts'
import { endJob } from '../../../../src/domain/act/end.ts'
import { resolveEffect } from '../../../../src/domain/act/proof.ts'
import { redriveJob } from '../../../../src/domain/act/redrive.ts'
import { resolveJob } from '../../../../src/domain/act/resolve.ts'
import { undoOnJob } from '../../../../src/domain/act/undo.ts'
import { isFinished } from '../../../../src/domain/operation/is-finished.ts'
import { DAY_MS } from '../../../../src/shared/time-units.ts'
import type { StoreFeature } from '../../../../tools/conformance/store/features.ts'
import type { StoreCase } from '../../../../tools/conformance/store/suite.ts'
import {
  ACT,
  again,
  assertFenced,
  CLAIMS_MAX,
  endOf,
  FINAL,
  type JobBench,
  jobOf,
  KIND,
  LEASE_MS,
  present,
  recordOf,
  releaseOf,
  stepOf,
  withJobs,
} from './setup.ts'

const CANCELLED = '{"code":"CANCELLED"}'
const COMPENSATING = { ...KIND, version: -KIND.version }
const RACES = 6
const rollback = new Error('rolled back by the case')

interface CancelBench extends JobBench {
  readonly cancel: (id: string, parts?: Partial<Cancel>, tx?: unknown) => Promise<CancelAnswer>
  /** The stored outcome; undefined while the operation has none. */
  readonly outcome: (id: string) => Promise<string | null | undefined>
}

function cancelCase(
  name: string,
  run: (bench: CancelBench) => Promise<void>,
  requires: readonly StoreFeature[] = [],
): StoreCase {
  return {
    name,
    requires,
    run: (harness) =>
      withJobs(harness, async (bench) => {
        const rejection = { state: 'rejected', outcome: CANCELLED, outcomeVersion: 1, retentionMs: DAY_MS } as const
        await run({
          ...bench,
          cancel: (id, parts, tx) =>
            cancelJob(
              bench.jobs,
              { id, withRuns: false, outcome: { ...rejection, token: randomUUID() }, ...parts },
              tx,
            ),
          async outcome(id) {
            const found = await bench.opened.store.operations.lookup(id)
            return found !== undefined && isFinished(found) ? found.outcome : undefined
          },
        })
      }),
  }
}

/** A job that was cancelled after a step, and one that has stored its rejection. */
async function compensating({ jobs, claim, cancel }: CancelBench): Promise<readonly NewJob[]> {
  const [cancelled, rejected] = [jobOf(), jobOf()]
  const memo = { type: 'memo', resultVersion: REJECTION_VERSION } as const
  await jobs.writeStep(await claim(cancelled), stepOf('seen', memo))
  await cancel(cancelled.id)
  const lease = await claim(rejected)
  await jobs.writeStep(lease, stepOf(REJECTION_STEP, memo))
  await jobs.release(lease, releaseOf())
  return [cancelled, rejected]
}

export const jobCancelCases: readonly StoreCase[] = [
  cancelCase(
    'I5: a cancelled operation without steps ends at once, and its owner is fenced',
    async (bench) => {
      const { jobs, opened, cancel, outcome } = bench
      const [waiting, held] = [jobOf(), jobOf()]
      await jobs.enqueue(waiting, DAY_MS)
      const lease = await bench.claim(held)
      for (const { id } of [waiting, held]) {
        assert.equal(await cancel(id, { act: ACT, dryRun: true }), 'cancelled')
        assert.equal(await outcome(id), undefined)
        assert.equal(await cancel(id, { act: ACT, onlyJobs: true }), 'cancelled')
        assert.equal(await cancel(id, { act: ACT }), 'cancelled')
        assert.equal(await outcome(id), CANCELLED)
        assert.deepEqual(await bench.happened(id), ['cancelled'])
      }
      await assertFenced(bench, lease, held)
      const audited = (await opened.audited()).map(({ act, subject, actor }) => `${act} ${subject} ${actor}`)
      assert.deepEqual(audited.sort(), [waiting, held].map(({ id }) => `operation.cancel ${id} ${ACT.actor}`).sort())
    },
    ['outbox'],
  ),
  cancelCase('I1: a cancel leaves an outcome as it is, and stores nothing for a free key', async (bench) => {
    const job = jobOf()
    assert.equal(await bench.cancel(job.id), 'notFound')
    const lease = await bench.claim(job)
    await bench.jobs.complete(lease, recordOf(job, lease.token, { state: 'rejected' }))
    assert.equal(await bench.cancel(job.id), 'decided')
    assert.equal(await bench.outcome(job.id), '"done"')
  }),
  cancelCase(
    'I5: a cancelled job with steps is claimed only under its negated version',
    async (bench) => {
      const { jobs, opened, cancel, find } = bench
      const job = jobOf()
      const lease = await bench.claimWithEffect({}, job)
      assert.equal(await cancel(job.id), 'cancelling')
      await assertFenced(bench, lease, job)
      const stale = { id: job.id, former: lease.token, token: randomUUID(), leaseMs: LEASE_MS, claimsMax: CLAIMS_MAX }
      assert.equal((await jobs.takeOver(stale)).kind, 'busy')
      // Neither a proof nor a redrive removes the cancel flag, and a newer job does not skip the compensation.
      const paid = { state: 'done', result: '"ch_1"', resultVersion: 1 } as const
      assert.equal(
        await resolveEffect(jobs, { id: job.id, name: 'charge' }, paid, { ...ACT, delayMs: DAY_MS }),
        'resolved',
      )
      assert.equal(await redriveJob(jobs, job.id, ACT), 'redriven')
      assert.equal(
        await opened.transaction((tx) => endJob(jobs, endOf(recordOf(job, randomUUID()), 'newer'), tx)),
        'kept',
      )
      assert.deepEqual(await bench.claimDue(), [])
      const next = present((await jobs.claimDue([COMPENSATING], 10)).claimed[0])
      assert.deepEqual([next.version, next.payload], [COMPENSATING.version, job.payload])
      assert.equal(await cancel(job.id), 'cancelling')
      assert.equal((await find(job.id)).version, COMPENSATING.version)
      const rejected = recordOf(job, next.token, { state: 'rejected', outcome: CANCELLED })
      assert.equal(await jobs.complete(next.lease, rejected), 'stored')
      assert.equal(await cancel(job.id), 'cancelled')
    },
    ['outbox'],
  ),
  cancelCase(
    'I12: an operation that is cancelled or compensates is not replaced, and cannot succeed',
    async (bench) => {
      const { jobs, opened } = bench
      for (const job of await compensating(bench)) {
        const success = recordOf(job, randomUUID())
        const rejection = { ...success, state: 'rejected' } as const
        assert.equal(await opened.transaction((tx) => endJob(jobs, endOf(rejection, 'newer'), tx)), 'kept')
        assert.equal(await resolveJob(jobs, success, FINAL), 'decided')
        assert.equal((await bench.find(job.id)).state, 'processing')
        assert.equal(await resolveJob(jobs, { ...rejection, notApplied: true }, FINAL), 'resolved')
      }
    },
  ),
  cancelCase(
    'I12: a repair cannot make an operation succeed that is cancelled or compensates',
    async (bench) => {
      const { jobs } = bench
      for (const job of await compensating(bench)) {
        const success = recordOf(job, randomUUID())
        assert.equal(await resolveJob(jobs, success, { ...ACT, despiteCalls: true, final: false }), 'decided')
        assert.equal(await undoOnJob(jobs, 'operation.resolve', job.id), 'notFound')
        assert.equal((await bench.find(job.id)).state, 'processing')
      }
    },
    ['repairs'],
  ),
  cancelCase('a job that compensates early is due after its cancel, however it was stored', async (bench) => {
    const { jobs, opened } = bench
    const afterPlain = (store: (job: NewJob) => Promise<unknown>) => async (job: NewJob) => {
      await jobs.enqueue({ ...again(job), compensatesEarly: undefined }, DAY_MS)
      await store(job)
    }
    const ways: ((job: NewJob) => Promise<unknown>)[] = [
      (job) => jobs.enqueue(job, DAY_MS),
      (job) => Promise.all([jobs.enqueue(jobOf(), DAY_MS), jobs.enqueue(job, DAY_MS)]),
      (job) => opened.transaction((tx) => jobs.enqueueIn(tx, job, DAY_MS)),
      (job) => jobs.claim(job, LEASE_MS),
      (job) => jobs.latest(job, DAY_MS),
      afterPlain((job) => jobs.latest(job, DAY_MS)),
      afterPlain((job) => jobs.replace(job, null)),
    ]
    for (const store of ways) {
      const job = jobOf({ compensatesEarly: true })
      await store(job)
      assert.equal(await bench.cancel(job.id), 'cancelling')
      const { claimed } = await jobs.claimDue([COMPENSATING], 10)
      assert.deepEqual(
        claimed.map(({ id, run }) => [id, run?.compensatesEarly]),
        [[job.id, true]],
      )
    }
    const job = jobOf({ compensatesEarly: true })
    await jobs.enqueue(job, DAY_MS)
    await jobs.replace({ ...again(job), compensatesEarly: undefined }, null)
    assert.equal(await bench.cancel(job.id), 'cancelled')
  }),
  cancelCase('a cancelled job that was never claimed is not replaced', async (bench) => {
    const job = jobOf({ compensatesEarly: true })
    await bench.jobs.enqueue(job, DAY_MS)
    await bench.cancel(job.id)
    assert.equal(await bench.jobs.replace(again(job), 0), 'started')
    assert.equal(await bench.jobs.latest(again(job), 0), 'started')
    assert.equal((await bench.find(job.id)).version, COMPENSATING.version)
  }),
  cancelCase('a cancel gives a parked operation a fresh budget, and makes only a job due', async (bench) => {
    for (const kind of [KIND.kind, null]) {
      const lease = await bench.claimWithEffect({}, jobOf({ kind }))
      await bench.jobs.release(lease, releaseOf({ state: 'parked', dueInMs: null, failed: true }))
      const ofJob = await bench.cancel(lease.id, { onlyJobs: true, dryRun: true })
      assert.equal(ofJob, kind === null ? 'notFound' : 'cancelling')
      assert.equal(await bench.cancel(lease.id), kind === null ? 'needsRetry' : 'cancelling')
      const { state, failures, reason, dueInMs } = await bench.find(lease.id)
      assert.deepEqual([state, failures, reason, dueInMs], ['processing', 0, null, kind === null ? null : 0])
    }
  }),
  cancelCase('I5: of a cancel and a first step at the same time, a committed step is never ended', async (bench) => {
    for (let race = 0; race < RACES; race++) {
      const lease = await bench.claim()
      const name = `step-${race}`
      const later = async () => {
        for (let roundTrips = 0; roundTrips < race; roundTrips++) await bench.jobs.find(lease.id)
        return await bench.cancel(lease.id)
      }
      const [, answer] = await Promise.all([bench.runStep(lease, name), later()])
      if (answer === 'cancelled') assert.equal(await bench.opened.count(name), 0)
      else assert.equal(await bench.outcome(lease.id), undefined)
    }
  }),
  cancelCase('I1: of a cancel and a completion at the same time, at most one counts', async (bench) => {
    for (let race = 0; race < RACES; race++) {
      const job = jobOf()
      const lease = await bench.claim(job)
      if (race % 2 === 1) await bench.jobs.writeStep(lease, stepOf('seen', { type: 'memo' }))
      const [completion, answer] = await Promise.all([
        bench.jobs.complete(lease, recordOf(job, lease.token)),
        bench.cancel(job.id),
      ])
      if (answer !== 'cancelled' && answer !== 'cancelling') continue
      assert.notEqual(completion, 'stored')
      assert.equal(await bench.outcome(job.id), answer === 'cancelled' ? CANCELLED : undefined)
    }
  }),
  cancelCase("a cancel in the caller's transaction commits or rolls back with it", async (bench) => {
    const { jobs, opened, cancel, outcome } = bench
    const [job, own] = [jobOf(), jobOf()]
    await jobs.enqueue(job, DAY_MS)
    const undone = opened.transaction(async (tx) => {
      assert.equal(await cancel(job.id, {}, tx), 'cancelled')
      throw rollback
    })
    await assert.rejects(undone, rollback)
    assert.equal((await bench.find(job.id)).version, job.version)
    await opened.transaction(async (tx) => {
      assert.equal(await jobs.enqueueIn(tx, own, 0), 'stored')
      for (const { id } of [job, own, job]) assert.equal(await cancel(id, { withRuns: true }, tx), 'cancelled')
    })
    assert.deepEqual([await outcome(job.id), await outcome(own.id)], [CANCELLED, CANCELLED])
  }),
  cancelCase('SC52: the cancel of a key reaches its running and its waiting run', async (bench) => {
    const { jobs, cancel } = bench
    const job = jobOf()
    await jobs.latest(job, 0)
    await jobs.writeStep(present((await bench.claimDue())[0]), stepOf('seen', { type: 'memo' }))
    assert.equal(await jobs.latest(again(job), 0), 'started')
    assert.equal(await cancel(job.id, { withRuns: true }), 'cancelling')
    const left = await jobs.list({ states: ['processing'], limit: 10 })
    assert.deepEqual(
      left.map(({ id, version }) => [id, version]),
      [[job.id, COMPENSATING.version]],
    )
    assert.equal(await jobs.latest(again(job), 0), 'started')
    assert.equal((await bench.claimDue()).length, 1)
  }),
]
