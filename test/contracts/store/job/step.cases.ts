/**
 * Steps of a leased operation: stored together with their writes, once, by the owner only.
 *
 * @module
 */

import assert from 'node:assert/strict'
import type { StoreCase } from '../../../../tools/conformance/store/suite.ts'
import { transactionCases } from '../../../../tools/conformance/store/transaction.cases.ts'
import { LEASE_MS, type TransactionKind } from '../../../../tools/conformance/store/transaction-kinds.ts'
import { assertLost, effectOf, jobOf, messageOf, recordOf, stepOf, withJobs } from './setup.ts'

const OPTIONS = { idleTimeoutMs: 30_000 }

const STEP: TransactionKind = {
  name: 'a step',
  ids: 'SC48, I1, I5',
  allowed: 'held',
  refusal: { verdict: 'fenced', after: 'the lease' },
  async subject({ jobs }) {
    const job = jobOf()
    const claim = await jobs.claim(job, LEASE_MS)
    assert(claim.kind === 'claimed')
    const { fence } = claim
    const record = stepOf('book', { position: 3 })
    return {
      record,
      open: () => jobs.openGuarded({ id: job.id, token: job.token, fence }, OPTIONS),
      assertRecord: async (isCommitted) =>
        assert.deepEqual([...(await jobs.steps(job.id))], isCommitted ? [{ ...record, fence }] : []),
    }
  },
}

export const jobStepCases: readonly StoreCase[] = [
  ...transactionCases(STEP),
  {
    name: 'SC48: a step of a name that is there is not stored again, and its writes and messages are undone',
    requires: ['outbox'],
    run: (harness) =>
      withJobs(harness, async ({ jobs, opened, claim, runStep, messages }) => {
        const lease = await claim()
        assert.equal(await runStep(lease, 'book'), 'committed')
        assert.equal(await runStep(lease, 'book', [messageOf()]), 'exists')
        const late = await jobs.openGuarded(lease, OPTIONS)
        await opened.write(late.tx, 'late')
        assert.equal(await late.commit(stepOf('book'), []), 'exists')
        await assert.rejects(Promise.resolve().then(() => opened.write(late.tx, 'late')))
        assert.equal(await opened.count('late'), 0)
        assert.equal(await jobs.writeStep(lease, stepOf('book', { type: 'memo', result: '"other"' })), 'exists')
        assert.equal(await jobs.writeStep(lease, effectOf('book')), 'exists')
        assert.deepEqual([await opened.count('book'), await messages()], [1, 0])
        const [step, ...others] = await jobs.steps(lease.id)
        assert.deepEqual([step?.type, step?.result, others.length], ['transaction', '{"n":1}', 0])
      }),
  },
  {
    name: 'SC48: a step without a result is stored with null',
    run: (harness) =>
      withJobs(harness, async ({ jobs, claim }) => {
        const lease = await claim()
        const step = await jobs.openGuarded(lease, OPTIONS)
        assert.equal(await step.commit(stepOf('nothing', { result: null }), []), 'committed')
        assert.equal((await jobs.steps(lease.id))[0]?.result, null)
      }),
  },
  {
    name: 'steps of one name belong to their own operations',
    run: (harness) =>
      withJobs(harness, async ({ jobs, claim, runStep }) => {
        const [one, other] = [await claim(), await claim()]
        assert.deepEqual([await runStep(one, 'book'), await runStep(other, 'book')], ['committed', 'committed'])
        assert.equal((await jobs.steps(one.id)).length, 1)
      }),
  },
  {
    name: 'SC7, I5: a step that began in time and ends after its lease is rolled back, with or without a successor',
    requires: ['outbox'],
    needs: 'clock',
    run: (harness) =>
      withJobs(harness, async ({ jobs, opened, claim, expire, successor, runStep, messages }) => {
        for (const replaced of [false, true]) {
          const lease = await claim()
          const step = await jobs.openGuarded(lease, OPTIONS)
          await opened.write(step.tx, 'late')
          await expire()
          const next = replaced ? await successor(lease.id) : undefined
          assert.equal(await step.commit(stepOf('book'), [messageOf()]), 'fenced')
          await step.rollback()
          assert.deepEqual(
            [await opened.count('late'), await messages(), (await jobs.steps(lease.id)).length],
            [0, 0, 0],
          )
          assert.equal(await runStep(next ?? (await successor(lease.id)), 'book'), 'committed')
        }
      }),
  },
  {
    name: 'SC6, R12: a lease is renewed while a step works, and the step is stored after several lease lengths',
    needs: 'clock',
    run: (harness) =>
      withJobs(harness, async ({ jobs, opened, claim, takeOver }) => {
        const lease = await claim()
        const step = await jobs.openGuarded(lease, OPTIONS)
        await opened.write(step.tx, 'book')
        for (let round = 0; round < 3; round += 1) {
          await opened.advance(20_000)
          assert.deepEqual(await jobs.renew([{ lease, leaseMs: 30_000 }]), ['renewed'])
          assert.equal(await takeOver(lease.id), 'busy')
        }
        assert.equal(await step.commit(stepOf('book'), []), 'committed')
        assert.equal(await opened.count('book'), 1)
      }),
  },
  {
    name: 'SC48, I5: a takeover that meets a committing step sees it, or the step is refused',
    needs: 'clock',
    run: (harness) =>
      withJobs(harness, async ({ jobs, opened, claim, expire, takeOver }) => {
        for (let round = 0; round < 10; round += 1) {
          const name = `book ${round}`
          const lease = await claim()
          const step = await jobs.openGuarded(lease, OPTIONS)
          await opened.write(step.tx, name)
          const takeover = async () => {
            await expire()
            for (let tries = 0; tries < 100; tries += 1) {
              const next = await takeOver(lease.id)
              // The successor reads the steps only once, so none may commit later.
              if (typeof next === 'object')
                return { steps: await jobs.steps(lease.id), writes: await opened.count(name) }
            }
            throw new Error('nobody could take the operation over')
          }
          const [answer, seen] = await Promise.all([step.commit(stepOf(name), []), takeover()])
          await step.rollback()
          const stored = answer === 'committed' ? 1 : 0
          if (stored === 0) assertLost(opened, answer, 'fenced')
          assert.deepEqual([seen.steps.length, seen.writes, await opened.count(name)], [stored, stored, stored])
        }
      }),
  },
  {
    name: 'SC48: steps are read in the order of their positions, also by a successor, with the fences of their writers',
    needs: 'clock',
    run: (harness) =>
      withJobs(harness, async ({ jobs, claim, expire, successor }) => {
        const lease = await claim()
        const memo = (name: string, position: number) =>
          stepOf(name, { position, type: 'memo', result: '"\\u0000 é"', resultVersion: 2 })
        assert.equal(await jobs.writeStep(lease, memo('second', 1)), 'stored')
        assert.equal(await jobs.writeStep(lease, memo('first', 0)), 'stored')
        await expire()
        const next = await successor(lease.id)
        assert.equal(await jobs.writeStep(next, memo('third', 2)), 'stored')
        assert.deepEqual(
          [...(await jobs.steps(lease.id))],
          [
            { ...memo('first', 0), fence: lease.fence },
            { ...memo('second', 1), fence: lease.fence },
            { ...memo('third', 2), fence: next.fence },
          ],
        )
      }),
  },
  {
    name: 'many steps of many operations are written at once, each with its own answer',
    needs: 'clock',
    run: (harness) =>
      withJobs(harness, async ({ jobs, claim, expire }) => {
        const gone = await claim()
        await expire()
        const [one, other] = [await claim(), await claim()]
        const memo = (name: string) => stepOf(name, { type: 'memo' })
        assert.equal(await jobs.writeStep(one, memo('a')), 'stored')
        const answers = await Promise.all([
          jobs.writeStep(one, memo('a')),
          jobs.writeStep(one, memo('b')),
          jobs.writeStep(gone, memo('a')),
          jobs.writeStep(other, memo('a')),
          jobs.writeStep(other, effectOf('charge')),
        ])
        assert.deepEqual(answers, ['exists', 'stored', 'fenced', 'stored', 'stored'])
        const counts = await Promise.all([one, gone, other].map(async ({ id }) => (await jobs.steps(id)).length))
        assert.deepEqual(counts, [2, 0, 2])
      }),
  },
  {
    name: 'many operations are completed at once, each with its own answer and outcome',
    needs: 'clock',
    run: (harness) =>
      withJobs(harness, async ({ jobs, opened, claim, expire }) => {
        const gone = jobOf()
        const late = await claim(gone)
        await expire()
        const live = [jobOf(), jobOf(), jobOf()]
        const leases = await Promise.all(live.map((job) => claim(job)))
        const answers = await Promise.all([
          jobs.complete(late, recordOf(gone, late.token)),
          ...live.map((job, index) => {
            const lease = leases[index] ?? late
            return jobs.complete(lease, recordOf(job, lease.token, { outcome: `"${index}"` }))
          }),
        ])
        assert.deepEqual(answers, ['fenced', 'stored', 'stored', 'stored'])
        const found = await Promise.all(live.map(({ id }) => opened.store.operations.lookup(id)))
        assert.deepEqual(
          found.map((record) => record !== undefined && 'outcome' in record && record.outcome),
          ['"0"', '"1"', '"2"'],
        )
        assert.equal((await opened.store.operations.lookup(gone.id))?.state, 'processing')
      }),
  },
]
