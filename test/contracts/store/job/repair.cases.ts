/**
 * Undo of acts on operations.
 *
 * @module
 */

import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { resolveEffect } from '../../../../src/domain/act/proof.ts'
import { resolveJob } from '../../../../src/domain/act/resolve.ts'
import { undoOnJob } from '../../../../src/domain/act/undo.ts'
import { requiring, type StoreCase } from '../../../../tools/conformance/store/suite.ts'
import { ACT, type JobBench, jobOf, present, recordOf, releaseOf, withJobs } from './setup.ts'

const WRONG = { state: 'done', result: '"wrong"', resultVersion: 1 } as const
const PAID = { ...WRONG, result: '"ch_1"' } as const
const WEBHOOK = { actor: 'provider', reason: 'evt_1' }
const WHOLE = { ...ACT, despiteCalls: true, final: false }

async function unknownJob({ jobs, claimWithEffect }: JobBench) {
  const providerKey = randomUUID()
  const lease = await claimWithEffect({ providerKey })
  await jobs.changeEffect(lease, 'charge', { to: 'unknown' })
  await jobs.release(lease, releaseOf({ state: 'unknown', dueInMs: null }))
  return { id: lease.id, call: { providerKey }, record: recordOf(jobOf({ id: lease.id }), randomUUID()) }
}

const cases: readonly StoreCase[] = [
  {
    name: 'I1: the outcome of an operator can be undone until a look-up returns it',
    run: (harness) =>
      withJobs(harness, async (bench) => {
        const { jobs, repairs, operations } = bench.opened.store
        assert(repairs !== undefined)
        const { id, record } = await unknownJob(bench)
        assert.equal(await resolveJob(jobs, record, { ...WHOLE, despiteCalls: false }), 'openCall')
        assert.equal(await resolveJob(jobs, record, WHOLE), 'resolved')
        assert.equal((await repairs.provisional(id))?.state, 'succeeded')
        assert.equal(await undoOnJob(jobs, 'operation.resolve', id, ACT), 'undone')
        assert.equal((await operations.lookup(id))?.state, 'unknown')
        await resolveJob(jobs, record, WHOLE)
        assert.equal((await operations.lookup(id))?.state, 'succeeded')
        assert.equal(await undoOnJob(jobs, 'operation.resolve', id, ACT), 'outcomeRead')
      }),
  },
  {
    name: 'I11: a proof that got `decided` because of an act is the result after the undo of that act',
    run: (harness) =>
      withJobs(harness, async (bench) => {
        const { repairs, jobs } = bench.opened.store
        assert(repairs !== undefined)
        const acts = [
          [WRONG, false],
          [WRONG, true],
          [{ state: 'notApplied' }, true],
          [undefined, true],
        ] as const
        for (const [proof, isEnded] of acts) {
          const { id, call, record } = await unknownJob(bench)
          if (proof !== undefined) await resolveEffect(jobs, call, proof, ACT)
          if (isEnded) await resolveJob(jobs, record, WHOLE)
          assert.equal(await resolveEffect(jobs, call, PAID, WEBHOOK), 'decided')
          if (isEnded) assert.equal(await undoOnJob(jobs, 'operation.resolve', id, ACT), 'undone')
          if (proof !== undefined) assert.equal(await undoOnJob(jobs, 'effect.resolve', `${id}/charge`, ACT), 'undone')
          const { state, result } = present((await jobs.steps(id))[0])
          assert.deepEqual([state, result], ['done', PAID.result])
          assert.equal((await bench.claimDue())[0]?.id, id)
        }
      }),
  },
  {
    name: 'I16: a proof can be undone although its actor repeated it, but not after a claim',
    run: (harness) =>
      withJobs(harness, async (bench) => {
        const { repairs, jobs } = bench.opened.store
        assert(repairs !== undefined)
        const { id, call } = await unknownJob(bench)
        await resolveEffect(jobs, call, WRONG, ACT)
        await resolveEffect(jobs, call, WRONG, ACT)
        assert.equal(await undoOnJob(jobs, 'effect.resolve', `${id}/charge`, ACT), 'undone')
        assert.equal(await resolveEffect(jobs, call, PAID, ACT), 'resolved')
        await bench.claimDue()
        assert.equal(await undoOnJob(jobs, 'effect.resolve', `${id}/charge`, ACT), 'attempted')
      }),
  },
]

export const jobRepairCases: readonly StoreCase[] = requiring(['repairs'], cases)
