/**
 * A newer job in place of an older one: before the older has started, and while it runs.
 *
 * @module
 */

import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { endJob } from '../../../../src/domain/act/end.ts'
import { resolveEffect } from '../../../../src/domain/act/proof.ts'
import { isFinished } from '../../../../src/domain/operation/is-finished.ts'
import { fingerprint } from '../../../../src/fingerprint/fingerprint.ts'
import { HOUR_MS } from '../../../../src/shared/time-units.ts'
import type { StoreCase } from '../../../../tools/conformance/store/suite.ts'
import {
  ACT,
  again,
  assertFenced,
  CLAIMS_MAX,
  endOf,
  jobOf,
  LEASE_MS,
  recordOf,
  releaseOf,
  stepOf,
  withJobs,
} from './setup.ts'

const BY = 'nightly@2026-11-30T02:30:00.000Z'

/** The same key with another payload. */
function newer(job: ReturnType<typeof jobOf>): ReturnType<typeof jobOf> {
  const { value, mode } = fingerprint({ amount: 2 })
  return { ...again(job), fingerprint: { value, mode, keyId: null }, payload: '{"amount":2}', version: 2 }
}

const rollback = new Error('rolled back by the case')

export const jobReplaceCases: readonly StoreCase[] = [
  {
    name: 'SC52: after each start for one key the latest payload runs, one job at a time',
    run: (harness) =>
      withJobs(harness, async ({ jobs, find }) => {
        const first = jobOf()
        const kinds = [1, 2].map((version) => ({ kind: String(first.kind), version, leaseMs: LEASE_MS, claimsMax: 5 }))
        const take = async () => (await jobs.claimDue(kinds, 10)).claimed
        assert.equal(await jobs.latest(first, 0), 'started')
        assert.equal(await jobs.latest(newer(first), 0), 'replaced')
        assert.equal((await find(first.id)).payload, newer(first).payload)
        const [running] = await take()
        assert(running !== undefined)
        assert.equal(await jobs.latest(again(first), 0), 'started')
        assert.equal(await jobs.latest(newer(first), 0), 'replaced')
        assert.equal(await jobs.latest({ ...newer(first), kind: 'another' }, 0), 'other')
        assert.deepEqual(await take(), [])
        assert.equal(await jobs.release(running.lease, { ...releaseOf(), dueInMs: HOUR_MS }), 'stored')
        const [next, ...others] = await take()
        assert.deepEqual([next?.payload, next?.behind, others.length], [newer(first).payload, first.id, 0])
        assert(next !== undefined && next.id !== first.id)
        assert.equal(await endJob(jobs, endOf(recordOf(first, randomUUID()), next.id)), 'ended')
        assert.equal(await jobs.complete(next.lease, recordOf({ ...first, id: next.id }, next.lease.token)), 'stored')
        assert.equal(await jobs.latest(first, 0), 'started')
        const [last] = await take()
        assert.deepEqual([last?.payload, last?.behind], [first.payload, null])
      }),
  },
  {
    name: 'SC52: a latest payload that is stored in a transaction counts when that commits',
    run: (harness) =>
      withJobs(harness, async ({ opened, jobs, claim }) => {
        const job = jobOf()
        const lease = await claim(job)
        await assert.rejects(
          opened.transaction(async (tx) => {
            assert.equal(await jobs.latestIn(tx, newer(job), 0), 'started')
            throw rollback
          }),
          rollback,
        )
        await opened.transaction(async (tx) => assert.equal(await jobs.latestIn(tx, newer(job), 0), 'started'))
        await opened.transaction(async (tx) => assert.equal(await jobs.latestIn(tx, again(job), 0), 'replaced'))
        assert.equal(await jobs.complete(lease, recordOf(job, job.token)), 'stored')
        const kind = { kind: String(job.kind), version: job.version, leaseMs: LEASE_MS, claimsMax: 5 }
        const { claimed } = await jobs.claimDue([kind], 10)
        assert.deepEqual(
          claimed.map(({ payload }) => payload),
          [job.payload],
        )
      }),
  },
  {
    name: 'SC52: an unclaimed job gets the newer content, at once or when the older one was due',
    run: (harness) =>
      withJobs(harness, async ({ jobs, find, happened }) => {
        const job = jobOf()
        assert.equal(await jobs.replace(newer(job), 0), 'missing')
        assert.equal(await jobs.enqueue(job, HOUR_MS), 'stored')
        const kept = newer(job)
        assert.equal(await jobs.replace(kept, null), 'replaced')
        const found = await find(job.id)
        const { token, payload, version, fence, claims } = found
        assert.deepEqual([token, payload, version, fence, claims], [kept.token, kept.payload, 2, 0n, 0])
        assert.deepEqual([...found.fingerprint.value], [...kept.fingerprint.value])
        assert(found.dueInMs !== null && found.dueInMs > HOUR_MS / 2)
        assert.equal(await jobs.replace(again(kept), 0), 'replaced')
        assert.equal((await find(job.id)).dueInMs, 0)
        assert.deepEqual(await happened(job.id), ['replaced', 'replaced'])
      }),
  },
  {
    name: 'SC52: a job that was claimed, given back, finished, or is another kind’s is not replaced',
    run: (harness) =>
      withJobs(harness, async ({ jobs, claim, find }) => {
        const job = jobOf()
        const lease = await claim(job)
        assert.equal(await jobs.replace(newer(job), 0), 'started')
        assert.equal(await jobs.release(lease, releaseOf()), 'stored')
        assert.equal(await jobs.replace(newer(job), 0), 'started')
        assert.equal((await find(job.id)).payload, job.payload)
        const done = jobOf()
        assert.equal(await jobs.complete(await claim(done), recordOf(done, done.token)), 'stored')
        assert.equal(await jobs.replace(newer(done), 0), 'started')
        const waiting = jobOf()
        assert.equal(await jobs.enqueue(waiting, 0), 'stored')
        assert.equal(await jobs.replace({ ...newer(waiting), kind: 'another' }, 0), 'started')
        assert.equal((await find(waiting.id)).payload, waiting.payload)
      }),
  },
  {
    name: 'SC52: of workers that claim and callers that replace at the same time, either the newer content runs or it is refused',
    run: (harness) =>
      withJobs(harness, async ({ jobs, find, claimDue }) => {
        for (let round = 0; round < 10; round += 1) {
          const job = jobOf()
          assert.equal(await jobs.enqueue(job, 0), 'stored')
          const late = newer(job)
          const [, answer] = await Promise.all([claimDue(1), jobs.replace({ ...late, version: 1 }, 0)])
          const { payload, fence } = await find(job.id)
          assert.equal(payload, answer === 'replaced' ? late.payload : job.payload)
          if (answer === 'started') assert.equal(fence, 1n)
          await claimDue(1)
          assert.equal((await find(job.id)).fence, 1n)
        }
      }),
  },
  {
    name: 'SC52: a caller that read a job before it was replaced cannot take it over',
    run: (harness) =>
      withJobs(harness, async ({ jobs, find, takeOver }) => {
        const job = jobOf()
        assert.equal(await jobs.enqueue(job, 0), 'stored')
        const { token: former } = await find(job.id)
        assert.equal(await jobs.replace(newer(job), 0), 'replaced')
        const late = { id: job.id, former, token: randomUUID(), leaseMs: LEASE_MS, claimsMax: CLAIMS_MAX }
        assert.deepEqual(await jobs.takeOver(late), { kind: 'busy' })
        assert.equal(typeof (await takeOver(job.id)), 'object')
      }),
  },
  {
    name: 'SC52: a job is replaced in a transaction if and only if that commits',
    run: (harness) =>
      withJobs(harness, async ({ opened, jobs, find }) => {
        const job = jobOf()
        assert.equal(await jobs.enqueue(job, HOUR_MS), 'stored')
        const late = newer(job)
        const work = opened.transaction(async (tx) => {
          assert.equal(await jobs.replaceIn(tx, late, 0), 'replaced')
          assert.equal(await jobs.replace(newer(job), 0), 'busy')
          throw rollback
        })
        await assert.rejects(work, rollback)
        assert.equal((await find(job.id)).payload, job.payload)
        await opened.transaction(async (tx) => assert.equal(await jobs.replaceIn(tx, late, 0), 'replaced'))
        assert.equal((await find(job.id)).payload, late.payload)
        const own = jobOf()
        await opened.transaction(async (tx) => {
          assert.equal(await jobs.enqueueIn(tx, own, 0), 'stored')
          assert.equal(await jobs.replaceIn(tx, newer(own), 0), 'replaced')
        })
        assert.equal((await find(own.id)).payload, newer(own).payload)
        const idle = await opened.idleHandle()
        await assert.rejects(jobs.replaceIn(idle.tx, late, 0), { code: 'NOT_A_TRANSACTION' })
        await assert.rejects(endJob(jobs, endOf(recordOf(job, late.token), BY), idle.tx), { code: 'NOT_A_TRANSACTION' })
        await idle.close()
      }),
  },
  {
    name: 'SC52, SC47, I5: an operation that is ended has its outcome, and its owner is fenced and stores nothing',
    requires: ['outbox'],
    run: (harness) =>
      withJobs(harness, async (bench) => {
        const { opened, jobs, happened } = bench
        const job = jobOf()
        const lease = await bench.claimWithEffect({}, job)
        const answered = { to: 'done', result: '"ok"', resultVersion: 1 } as const
        assert.equal(await jobs.changeEffect(lease, 'charge', answered), 'stored')
        const record = recordOf(job, again(job).token, { state: 'rejected', outcome: '{"code":"REPLACED"}' })
        await assert.rejects(
          opened.transaction(async (tx) => {
            assert.equal(await endJob(jobs, endOf(record, BY), tx), 'ended')
            throw rollback
          }),
          rollback,
        )
        assert.equal(await jobs.writeStep(lease, stepOf('goes on', { position: 1, type: 'memo' })), 'stored')
        await opened.transaction(async (tx) => assert.equal(await endJob(jobs, endOf(record, BY), tx), 'ended'))
        const found = await opened.store.operations.lookup(job.id)
        assert(found !== undefined && isFinished(found))
        assert.deepEqual([found.state, found.outcome], ['rejected', record.outcome])
        assert.deepEqual([...found.fingerprint.value], [...job.fingerprint.value])
        await assertFenced(bench, lease, job)
        assert.deepEqual(await happened(job.id), ['replaced'])
        await opened.transaction(async (tx) => assert.equal(await endJob(jobs, endOf(record, BY), tx), 'decided'))
        await opened.transaction(async (tx) => {
          const none = jobOf()
          assert.equal(await endJob(jobs, endOf(recordOf(none, none.token), BY), tx), 'missing')
        })
      }),
  },
  {
    name: 'SC52, I11: an operation that is parked, or whose effect may have happened, is kept and goes on',
    run: (harness) =>
      withJobs(harness, async ({ opened, jobs, claim, claimWithEffect, find }) => {
        const ends = (job: ReturnType<typeof jobOf>) =>
          opened.transaction((tx) =>
            endJob(jobs, endOf(recordOf(job, again(job).token, { state: 'rejected' }), BY), tx),
          )
        const job = jobOf()
        const lease = await claimWithEffect({}, job)
        assert.equal(await ends(job), 'kept')
        assert.deepEqual(await jobs.renew([{ lease, leaseMs: LEASE_MS }]), ['renewed'])
        assert.equal(await jobs.changeEffect(lease, 'charge', { to: 'unknown' }), 'stored')
        assert.equal(await jobs.release(lease, releaseOf({ state: 'unknown', dueInMs: null })), 'stored')
        assert.equal(await ends(job), 'kept')
        const proven = { state: 'notApplied' } as const
        assert.equal(await resolveEffect(jobs, { id: job.id, name: 'charge' }, proven, ACT), 'resolved')
        assert.equal(await ends(job), 'ended')
        const parked = jobOf()
        assert.equal(await jobs.release(await claim(parked), releaseOf({ state: 'parked', dueInMs: null })), 'stored')
        assert.equal(await ends(parked), 'kept')
        assert.equal((await find(parked.id)).state, 'parked')
      }),
  },
]
