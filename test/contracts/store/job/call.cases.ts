/**
 * Answers that reach an owner after it lost its lease. They prove the result of its own call only.
 *
 * @module
 */

import assert from 'node:assert/strict'
import type { EffectIntent, Lease } from '../../../../src/contracts/store/job/job-store.ts'
import { LOOKS_PROVEN } from '../../../../src/contracts/store/job/step-formats.ts'
import { resolveCall } from '../../../../src/domain/act/proof.ts'
import { type EffectCall } from '../../../../src/domain/act/proof-verdict.ts'
import { DAY_MS } from '../../../../src/shared/time-units.ts'
import type { StoreCase } from '../../../../tools/conformance/store/suite.ts'
import { ACT, again, effectOf, type JobBench, jobOf, LEASE_MS, recordOf, releaseOf, withJobs } from './setup.ts'

const PAID = { result: '"paid"', resultVersion: 1 } as const
const ATTEMPT = { to: 'attempt', attempt: 2, keyAgeMaxMs: null } as const
const REQUEST_HASH = 'cd'.repeat(32)

interface Called {
  readonly lease: Lease
  readonly call: EffectCall
}

/** An owner that has made its first call and has lost its lease since. */
async function late(bench: JobBench, parts: Partial<EffectIntent>, job = jobOf()): Promise<Called> {
  const providerKey = `late ${job.id}`
  const lease = await bench.claimWithEffect({ ...parts, providerKey, requestHash: REQUEST_HASH }, job)
  await bench.expire()
  return { lease, call: { id: job.id, name: 'charge', requestHash: REQUEST_HASH, providerKey, attempt: 1, ageMs: 0 } }
}

/** Keys that wait for a person, and whether their calls were certainly applied. */
async function waiting({ jobs }: JobBench): Promise<readonly (readonly [string, boolean])[]> {
  return (await jobs.unaccounted(100)).map(({ providerKey, applied }) => [providerKey, applied])
}

export const jobCallCases: readonly StoreCase[] = [
  {
    name: 'I5, I11: the answer that a former owner gets settles an effect that is unknown, audited, and only once',
    needs: 'clock',
    run: (harness) =>
      withJobs(harness, async (bench) => {
        const { jobs, opened, step, find } = bench
        const { lease, call } = await late(bench, { delivery: 'at-most-once' })
        const next = await bench.successor(lease.id)
        assert.equal(await jobs.changeEffect(next, 'charge', { to: 'unknown' }), 'stored')
        assert.equal(await jobs.release(next, releaseOf({ state: 'unknown', dueInMs: null })), 'stored')
        assert.equal(await resolveCall(jobs, call, PAID, ACT), 'resolved')
        const { state, result } = await step(lease.id, 'charge')
        assert.deepEqual([state, result], ['done', PAID.result])
        assert.equal((await find(lease.id)).state, 'processing')
        assert.equal(await resolveCall(jobs, call, { ...PAID, result: '"again"' }, ACT), 'decided')
        assert.equal((await step(lease.id, 'charge')).result, PAID.result)
        assert.deepEqual(
          (await opened.audited()).map(({ act }) => act),
          ['effect.resolve'],
        )
      }),
  },
  {
    name: 'I5, I11: a successor that is about to call finds the effect decided by the answer to the former call',
    needs: 'clock',
    run: (harness) =>
      withJobs(harness, async (bench) => {
        const { jobs } = bench
        const { lease, call } = await late(bench, { delivery: 'reconciled' })
        const next = await bench.successor(lease.id)
        assert.equal(await resolveCall(jobs, call, PAID, ACT), 'resolved')
        assert.equal(await jobs.changeEffect(next, 'charge', ATTEMPT), 'decided')
        assert.deepEqual(await jobs.unaccounted(100), [])
      }),
  },
  {
    name: 'I10, I11: with a key that the provider knows, the answer to a former call is that of the call under way',
    needs: 'clock',
    run: (harness) =>
      withJobs(harness, async (bench) => {
        const { jobs, step } = bench
        const { lease, call } = await late(bench, { delivery: 'keyed' })
        const next = await bench.successor(lease.id)
        assert.equal(await jobs.changeEffect(next, 'charge', ATTEMPT), 'stored')
        assert.equal(await resolveCall(jobs, call, PAID, ACT), 'resolved')
        assert.equal(await jobs.changeEffect(next, 'charge', { to: 'done', ...PAID }), 'decided')
        assert.equal((await step(lease.id, 'charge')).result, PAID.result)
        assert.deepEqual(await jobs.unaccounted(100), [])
      }),
  },
  {
    name: 'I11: without a provider key, a late answer ends the attempts and the later call is listed as unaccounted',
    needs: 'clock',
    run: (harness) =>
      withJobs(harness, async (bench) => {
        const { jobs, step } = bench
        const { lease, call } = await late(bench, { delivery: 'reconciled' })
        const next = await bench.successor(lease.id)
        assert.equal(await jobs.changeEffect(next, 'charge', ATTEMPT), 'stored')
        assert.equal(await resolveCall(jobs, call, PAID, ACT), 'resolved')
        assert.equal(await resolveCall(jobs, call, PAID, ACT), 'decided')
        // The later one did nothing, and its owner was about to call once more.
        assert.equal(await jobs.changeEffect(next, 'charge', ATTEMPT), 'decided')
        assert.deepEqual(await waiting(bench), [[call.providerKey, false]])
        // It did something after all.
        const own = { result: '"paid twice"', resultVersion: 1 } as const
        assert.equal(await jobs.changeEffect(next, 'charge', { to: 'done', ...own, attempt: 2 }), 'decided')
        assert.equal(await resolveCall(jobs, { ...call, attempt: 2 }, own, ACT), 'unaccounted')
        assert.deepEqual(await waiting(bench), [[call.providerKey, true]])
        assert.equal((await step(lease.id, 'charge')).result, PAID.result)
      }),
  },
  {
    name: 'I11: without a provider key, a later attempt that is proven to have done nothing raises no doubt',
    needs: 'clock',
    run: (harness) =>
      withJobs(harness, async (bench) => {
        const { jobs } = bench
        const { lease, call } = await late(bench, { delivery: 'reconciled' })
        const next = await bench.successor(lease.id)
        assert.equal(await jobs.changeEffect(next, 'charge', ATTEMPT), 'stored')
        assert.equal(await jobs.changeEffect(next, 'charge', { to: 'looked', looks: LOOKS_PROVEN }), 'stored')
        assert.equal(await resolveCall(jobs, call, PAID, ACT), 'resolved')
        assert.deepEqual(await waiting(bench), [])
      }),
  },
  {
    name: 'I11: without a provider key, a late answer is unaccounted if the result of a later call is stored',
    needs: 'clock',
    run: (harness) =>
      withJobs(harness, async (bench) => {
        const { jobs, step } = bench
        const { lease, call } = await late(bench, { delivery: 'reconciled' })
        const next = await bench.successor(lease.id)
        assert.equal(await jobs.changeEffect(next, 'charge', ATTEMPT), 'stored')
        const own = { to: 'done', result: '"paid twice"', resultVersion: 1, attempt: 2 } as const
        assert.equal(await jobs.changeEffect(next, 'charge', own), 'stored')
        assert.equal(await resolveCall(jobs, call, PAID, ACT), 'unaccounted')
        assert.equal((await step(lease.id, 'charge')).result, own.result)
        assert.deepEqual(await waiting(bench), [[call.providerKey, true]])
        assert.equal(await resolveCall(jobs, { ...call, attempt: 2 }, own, ACT), 'decided')
      }),
  },
  {
    name: 'I11: a late answer is listed as only a possible second charge if reconcile found the stored result',
    needs: 'clock',
    run: (harness) =>
      withJobs(harness, async (bench) => {
        const { jobs } = bench
        const { lease, call } = await late(bench, { delivery: 'reconciled' })
        const next = await bench.successor(lease.id)
        assert.equal(await jobs.changeEffect(next, 'charge', ATTEMPT), 'stored')
        assert.equal(await jobs.changeEffect(next, 'charge', { to: 'done', ...PAID }), 'stored')
        assert.equal(await resolveCall(jobs, call, PAID, ACT), 'unaccounted')
        assert.deepEqual(await waiting(bench), [[call.providerKey, false]])
      }),
  },
  {
    name: 'I11: an attempt whose write is repeated counts once, and its answer is not taken for that of a former one',
    run: (harness) =>
      withJobs(harness, async (bench) => {
        const { jobs, step } = bench
        const providerKey = 'repeated write'
        const lease = await bench.claimWithEffect({ delivery: 'reconciled', providerKey, requestHash: REQUEST_HASH })
        assert.equal(await jobs.changeEffect(lease, 'charge', ATTEMPT), 'stored')
        assert.equal(await jobs.changeEffect(lease, 'charge', ATTEMPT), 'stored')
        assert.equal((await step(lease.id, 'charge')).effect?.attempts, 2)
        const call = { id: lease.id, name: 'charge', requestHash: REQUEST_HASH, providerKey, attempt: 2, ageMs: 0 }
        assert.equal(await resolveCall(jobs, call, PAID, ACT), 'resolved')
        assert.deepEqual(await waiting(bench), [])
      }),
  },
  {
    name: 'I11: a late answer is stored although the clock of the store is behind, before and after a takeover',
    needs: 'clock',
    run: (harness) =>
      withJobs(harness, async (bench) => {
        for (const isTakenOver of [false, true]) {
          const { lease, call } = await late(bench, { delivery: 'at-most-once' })
          if (isTakenOver) await bench.successor(lease.id)
          // By the store's clock, the operation is younger than its call.
          const owner = { token: lease.token, fence: lease.fence, retentionMs: 2 * DAY_MS }
          assert.equal(await resolveCall(bench.jobs, { ...call, ageMs: DAY_MS, owner }, PAID, ACT), 'resolved')
        }
      }),
  },
  {
    name: 'I11, SC20: the answer to a call says nothing about another request, nor about a later life of its key',
    needs: 'clock',
    run: (harness) =>
      withJobs(harness, async (bench) => {
        const { jobs, opened, step } = bench
        const job = jobOf()
        const { lease, call } = await late(bench, { delivery: 'at-most-once' }, job)
        const next = await bench.successor(lease.id)
        const other = { ...call, requestHash: 'ef'.repeat(32) }
        assert.equal(await resolveCall(jobs, other, PAID, ACT), 'notFound')
        assert.equal(await jobs.complete(next, recordOf(job, next.token)), 'stored')
        await opened.advance(DAY_MS + 1)
        const anew = again(job)
        // The first claim removes the expired record.
        await jobs.claim(anew, LEASE_MS)
        const { token, fence } = await bench.find(job.id)
        const { providerKey, requestHash } = call
        const intent = effectOf('charge', { delivery: 'at-most-once', providerKey, requestHash })
        assert.equal(await jobs.writeStep({ id: job.id, token, fence }, intent), 'stored')
        const owner = { token: lease.token, fence: lease.fence, retentionMs: DAY_MS }
        assert.equal(await resolveCall(jobs, { ...call, ageMs: DAY_MS }, PAID, ACT), 'notFound')
        assert.equal(await resolveCall(jobs, { ...call, ageMs: DAY_MS, owner }, PAID, ACT), 'notFound')
        assert.equal(
          await resolveCall(jobs, { ...call, ageMs: DAY_MS, owner: { ...owner, fence: 0n } }, PAID, ACT),
          'notFound',
        )
        assert.equal((await step(job.id, 'charge')).state, 'intended')
        assert.deepEqual(await opened.audited(), [])
      }),
  },
]
