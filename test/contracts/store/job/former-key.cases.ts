/**
 * Keys that an effect has given up: each of them still names it, and an unexpected charge is listed.
 *
 * @module
 */

import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import type { EffectChange, Lease } from '../../../../src/contracts/store/job/job-store.ts'
import { LOOKS_PROVEN } from '../../../../src/contracts/store/job/step-formats.ts'
import { accountForCall } from '../../../../src/domain/act/account.ts'
import { resolveEffect } from '../../../../src/domain/act/proof.ts'
import { resolveJob } from '../../../../src/domain/act/resolve.ts'
import type { StoreCase } from '../../../../tools/conformance/store/suite.ts'
import { ACT, FINAL, type JobBench, jobOf, present, recordOf, releaseOf, withJobs } from './setup.ts'

const PAID = { state: 'done', result: '"paid with the first"', resultVersion: 1 } as const
const NOT_APPLIED = { state: 'notApplied' } as const
const ATTEMPT: EffectChange = { to: 'attempt', attempt: 2, keyAgeMaxMs: null }

interface Replaced {
  readonly lease: Lease
  readonly first: string
  readonly second: string
}

/** An effect whose first key was sent and given up; `sent` says whether the second was sent as well. */
async function replaced(bench: JobBench, sent: boolean): Promise<Replaced> {
  const [first, second] = [`first ${randomUUID()}`, `second ${randomUUID()}`]
  const lease = await bench.claimWithEffect({ providerKey: first })
  const changes: EffectChange[] = [{ to: 'newKey', providerKey: second }, ...(sent ? [ATTEMPT] : [])]
  for (const change of changes) assert.equal(await bench.jobs.changeEffect(lease, 'charge', change), 'stored')
  return { lease, first, second }
}

/** Keys that wait for a person, and whether their calls were certainly applied. */
async function waiting({ jobs }: JobBench): Promise<readonly (readonly [string, boolean])[]> {
  return (await jobs.unaccounted(100)).map(({ providerKey, applied }) => [providerKey, applied])
}

async function audited({ opened }: JobBench): Promise<readonly string[]> {
  return (await opened.audited()).map(({ act }) => act)
}

export const jobFormerKeyCases: readonly StoreCase[] = [
  {
    name: 'I11: an effect is found by its operation and name, and by each key that was sent for it',
    run: (harness) =>
      withJobs(harness, async (bench) => {
        const { jobs, step } = bench
        const { lease, first, second } = await replaced(bench, true)
        const { requestHash } = present((await step(lease.id, 'charge')).effect)
        const effect = { id: lease.id, name: 'charge', requestHash }
        for (const reference of [{ id: lease.id, name: 'charge' }, { providerKey: first }, { providerKey: second }]) {
          assert.deepEqual(await jobs.effect(reference), { ...effect, isRepeated: true })
        }
        assert.equal(await jobs.effect({ providerKey: 'unknown' }), undefined)
        assert.equal(await jobs.effect({ id: lease.id, name: 'other' }), undefined)
      }),
  },
  {
    name: 'R16, I11: a proof for a key that two effects share changes neither, unless it names one of them',
    run: (harness) =>
      withJobs(harness, async ({ jobs, step, claimWithEffect }) => {
        const providerKey = 'invoice:8812'
        const [first, second] = [await claimWithEffect({ providerKey }), await claimWithEffect({ providerKey })]
        const states = async () => [(await step(first.id, 'charge')).state, (await step(second.id, 'charge')).state]
        assert.equal(await resolveEffect(jobs, { providerKey }, PAID, ACT), 'ambiguous')
        assert.deepEqual(await states(), ['intended', 'intended'])
        assert.equal(
          await resolveEffect(jobs, { providerKey, of: { id: first.id, name: 'charge' } }, PAID, ACT),
          'resolved',
        )
        assert.deepEqual(await states(), ['done', 'intended'])
      }),
  },
  {
    name: 'B86, I11: proof for a key that was given up decides the effect when its next key was not sent yet',
    run: (harness) =>
      withJobs(harness, async (bench) => {
        const { jobs, step } = bench
        const { lease, first, second } = await replaced(bench, false)
        assert.equal(await resolveEffect(jobs, { providerKey: first }, PAID, ACT), 'resolved')
        // The owner was about to call with the second key, and may not.
        assert.equal(await jobs.changeEffect(lease, 'charge', ATTEMPT), 'decided')
        const { state, result, effect } = await step(lease.id, 'charge')
        assert.deepEqual([state, result, effect?.providerKey], ['done', PAID.result, first])
        assert.deepEqual(await waiting(bench), [])
        assert.equal(await resolveEffect(jobs, { providerKey: first }, PAID, ACT), 'decided')
        assert.equal(await resolveEffect(jobs, { providerKey: second }, PAID, ACT), 'notFound')
      }),
  },
  {
    name: 'B86, I11: proof for a former key decides the effect, and the call that is under way with the next one is not forgotten',
    run: (harness) =>
      withJobs(harness, async (bench) => {
        const { jobs, step } = bench
        const { lease, first, second } = await replaced(bench, true)
        assert.equal(await resolveEffect(jobs, { providerKey: first }, PAID, ACT), 'resolved')
        const { state, result, effect } = await step(lease.id, 'charge')
        assert.deepEqual([state, result, effect?.providerKey], ['done', PAID.result, first])
        const [found, ...others] = await jobs.unaccounted(100)
        const { ageMs, ...told } = present(found)
        const expected = { id: lease.id, scope: jobOf().scope, effect: 'charge', providerKey: second, applied: false }
        assert.deepEqual([told, others], [expected, []])
        assert(ageMs >= 0)
        // Its answer comes: it was applied too.
        const twice = { ...PAID, result: '"paid with the second"' }
        assert.equal(await resolveEffect(jobs, { providerKey: second }, twice, ACT), 'unaccounted')
        assert.deepEqual(await waiting(bench), [[second, true]])
        assert.equal((await step(lease.id, 'charge')).result, PAID.result)
        assert.equal((await bench.happened(lease.id)).includes('unaccounted'), true)
      }),
  },
  {
    name: 'I11: a doubt about the next key ends with the proof that it was not applied',
    run: (harness) =>
      withJobs(harness, async (bench) => {
        const { jobs } = bench
        const { first, second } = await replaced(bench, true)
        assert.equal(await resolveEffect(jobs, { providerKey: first }, PAID, ACT), 'resolved')
        assert.equal(await resolveEffect(jobs, { providerKey: second }, NOT_APPLIED, ACT), 'resolved')
        assert.deepEqual(await waiting(bench), [])
        assert.equal(await resolveEffect(jobs, { providerKey: second }, NOT_APPLIED, ACT), 'decided')
        // And that proof may be wrong as well.
        assert.equal(await resolveEffect(jobs, { providerKey: second }, PAID, ACT), 'unaccounted')
        assert.deepEqual(await waiting(bench), [[second, true]])
      }),
  },
  {
    name: 'I11: a next key that is proven not to have been applied raises no doubt',
    run: (harness) =>
      withJobs(harness, async (bench) => {
        const { jobs } = bench
        const { lease, first } = await replaced(bench, true)
        const proven: EffectChange = { to: 'looked', looks: LOOKS_PROVEN }
        assert.equal(await jobs.changeEffect(lease, 'charge', proven), 'stored')
        assert.equal(await resolveEffect(jobs, { providerKey: first }, PAID, ACT), 'resolved')
        assert.deepEqual(await waiting(bench), [])
      }),
  },
  {
    name: 'B86, I11: a second charge with a former key is listed once, and each proof of it returns `unaccounted`',
    run: (harness) =>
      withJobs(harness, async (bench) => {
        const { jobs, opened, step } = bench
        const { lease, first } = await replaced(bench, true)
        const own = { to: 'done', result: '"paid with the second"', resultVersion: 1 } as const
        assert.equal(await jobs.changeEffect(lease, 'charge', own), 'stored')
        assert.equal(await jobs.complete(lease, recordOf(jobOf({ id: lease.id }), lease.token)), 'stored')
        assert.equal(await resolveEffect(jobs, { providerKey: first }, NOT_APPLIED, ACT), 'decided')
        assert.equal(await resolveEffect(jobs, { providerKey: first }, PAID, ACT), 'unaccounted')
        assert.equal(await resolveEffect(jobs, { providerKey: first }, PAID, ACT), 'unaccounted')
        assert.deepEqual(await waiting(bench), [[first, true]])
        assert.equal((await step(lease.id, 'charge')).result, own.result)
        assert.equal((await opened.store.operations.lookup(lease.id))?.state, 'succeeded')
        // It has happened: a "not applied" that is older than the proof does not hide it.
        assert.equal(await resolveEffect(jobs, { providerKey: first }, NOT_APPLIED, ACT), 'decided')
        assert.deepEqual(await waiting(bench), [[first, true]])
        assert.deepEqual(await audited(bench), ['effect.unaccounted'])
      }),
  },
  {
    name: 'I11, I16: a person accounts for a charge, audited, and the same proof does not bring it back',
    run: (harness) =>
      withJobs(harness, async (bench) => {
        const { jobs } = bench
        const { lease, first } = await replaced(bench, true)
        const own = { to: 'done', result: '"paid with the second"', resultVersion: 1 } as const
        assert.equal(await jobs.changeEffect(lease, 'charge', own), 'stored')
        assert.equal(await accountForCall(jobs, first, ACT), 'notFound')
        assert.equal(await resolveEffect(jobs, { providerKey: first }, PAID, ACT), 'unaccounted')
        assert.equal(await accountForCall(jobs, first, ACT), 'accounted')
        assert.equal(await accountForCall(jobs, first, ACT), 'notFound')
        assert.deepEqual(await waiting(bench), [])
        assert.equal(await resolveEffect(jobs, { providerKey: first }, PAID, ACT), 'decided')
        assert.deepEqual(await waiting(bench), [])
        assert.deepEqual(await audited(bench), ['effect.unaccounted', 'effect.account'])
      }),
  },
  {
    name: 'I11: a charge is unaccounted if its effect was refused or its operation was ended as not applied',
    run: (harness) =>
      withJobs(harness, async (bench) => {
        const { jobs, step } = bench
        const declined = await bench.claimWithEffect({ providerKey: 'declined' })
        const refused = { to: 'refused', result: '{"codes":["card_declined"]}', resultVersion: 1 } as const
        assert.equal(await jobs.changeEffect(declined, 'charge', refused), 'stored')
        assert.equal(await resolveEffect(jobs, { providerKey: 'declined' }, PAID, ACT), 'unaccounted')
        assert.equal((await step(declined.id, 'charge')).state, 'refused')
        const ended = await bench.claimWithEffect({ providerKey: 'ended' })
        assert.equal(await jobs.changeEffect(ended, 'charge', { to: 'unknown' }), 'stored')
        assert.equal(await jobs.release(ended, releaseOf({ state: 'unknown', dueInMs: null })), 'stored')
        const parts = { state: 'rejected', notApplied: true, outcome: null } as const
        const record = recordOf(jobOf({ id: ended.id }), randomUUID(), parts)
        assert.equal(await resolveJob(jobs, record, FINAL), 'resolved')
        assert.equal(await resolveEffect(jobs, { providerKey: 'ended' }, PAID, ACT), 'unaccounted')
        assert.deepEqual(await waiting(bench), [
          ['declined', true],
          ['ended', true],
        ])
      }),
  },
]
