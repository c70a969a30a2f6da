/**
 * The claims of a kind that is paused, has a limit, or has a head start.
 *
 * @module
 */

import assert from 'node:assert/strict'
import type { ClaimableKind } from '../../../../src/contracts/store/job/job-store.ts'
import { type ClaimLimit, type KindControls, TURN_TAKEN_MS } from '../../../../src/contracts/store/job/limits.ts'
import { DAY_MS, HOUR_MS } from '../../../../src/shared/time-units.ts'
import type { StoreCase } from '../../../../tools/conformance/store/suite.ts'
import { ACT, effectOf, type JobBench, jobOf, KIND, present, releaseOf, withJobs } from './setup.ts'

const OTHER = { ...KIND, kind: 'checkout' }
const CAUSE = { id: '00000000-0000-8000-8000-000000000000', call: 'post: HTTP 503' }
const FINISHING = { ...KIND, kind: `finish:${KIND.kind}` }

function limited(parts: Partial<ClaimLimit>): ClaimableKind[] {
  const limit = { name: KIND.kind, everyMs: 0, concurrency: undefined, versions: [1], ...parts }
  return [KIND, FINISHING].map((kind) => ({ ...kind, limit }))
}

async function enqueue({ jobs, opened }: JobBench, { kind }: ClaimableKind, count = 1): Promise<void> {
  await Promise.all(Array.from({ length: count }, () => jobs.enqueue(jobOf({ kind }), 0)))
  await opened.advance(10)
}

async function claimedKinds({ jobs }: JobBench, kinds: readonly ClaimableKind[], limit = 10): Promise<unknown[]> {
  return (await jobs.claimDue(kinds, limit)).claimed.map(({ kind }) => kind)
}

async function pause({ opened }: JobBench): Promise<void> {
  assert(opened.store.controls !== undefined)
  const controls = await opened.store.controls()
  await controls.pause({ part: 'kind', name: KIND.kind }, HOUR_MS, { ...ACT, act: 'kind.pause' })
}

function withControls(run: (bench: JobBench, controls: KindControls) => Promise<void>): StoreCase['run'] {
  return (harness) => withJobs(harness, (bench) => run(bench, bench.jobs.controls))
}

export const jobLimitCases: readonly StoreCase[] = [
  {
    name: 'a paused kind and its finishing jobs are neither claimed nor due until the pause ends',
    needs: 'clock',
    run: withControls(async (bench) => {
      await enqueue(bench, KIND, 12)
      await enqueue(bench, FINISHING)
      await enqueue(bench, OTHER)
      await pause(bench)
      assert.deepEqual(await claimedKinds(bench, [KIND, FINISHING, OTHER], 1), [OTHER.kind])
      for (const kinds of [[KIND, FINISHING], limited({ concurrency: 1 })]) {
        assert.deepEqual(await bench.jobs.claimDue(kinds, 10), { claimed: [], parked: [], nextDueInMs: null })
      }
      await bench.opened.advance(HOUR_MS)
      assert.equal((await claimedKinds(bench, [KIND, FINISHING], 20)).length, 13)
    }),
  },
  {
    name: 'a pause refuses the claims and intents of its kind, also among those of others',
    needs: 'clock',
    run: withControls(async (bench) => {
      const { jobs } = bench
      const [lease, other] = [await bench.claim(), await bench.claim(jobOf({ kind: OTHER.kind }))]
      await pause(bench)
      const claims = [KIND, OTHER, KIND, FINISHING].map(
        async ({ kind }) => (await jobs.claim(jobOf({ kind }), DAY_MS)).kind,
      )
      assert.deepEqual(await Promise.all(claims), ['busy', 'claimed', 'busy', 'claimed'])
      const writes = ['charge', 'fee'].flatMap((name, position) => [
        jobs.writeStep(other, { ...effectOf(name, {}, position), unlessPaused: OTHER.kind }),
        jobs.writeStep(lease, { ...effectOf(name, {}, position), unlessPaused: KIND.kind }),
      ])
      assert.deepEqual(await Promise.all(writes), ['stored', 'exists', 'stored', 'exists'])
      assert.deepEqual(await jobs.steps(lease.id), [])
      await bench.expire()
      assert.equal(await bench.takeOver(lease.id), 'busy')
    }),
  },
  {
    name: 'concurrent claims share one rate, a rest earns no burst, and a claim without the limit is free',
    needs: 'clock',
    run: withControls(async (bench) => {
      const kinds = limited({ everyMs: HOUR_MS })
      await enqueue(bench, KIND, 4)
      await enqueue(bench, FINISHING)
      assert.equal((await Promise.all([1, 2, 3].map(() => claimedKinds(bench, kinds)))).flat().length, 1)
      const { claimed, nextDueInMs, turnInMs } = await bench.jobs.claimDue(kinds, 10)
      assert.deepEqual(claimed, [])
      assert(Number(turnInMs) > HOUR_MS / 2 && Number(nextDueInMs) > 0)
      await bench.opened.advance(DAY_MS)
      assert.equal((await claimedKinds(bench, kinds)).length, 1)
      assert.equal((await claimedKinds(bench, [KIND, FINISHING])).length, 4)
    }),
  },
  {
    name: 'concurrent claims share the places of a kind, which come back with the end of each lease',
    needs: 'clock',
    run: withControls(async (bench) => {
      const kinds = limited({ concurrency: 2 })
      await enqueue(bench, KIND, 8)
      const answers = await Promise.all([1, 2, 3].map(() => bench.jobs.claimDue(kinds, 10)))
      const held = answers.flatMap(({ claimed }) => claimed)
      assert.equal(held.length, 2)
      const full = await bench.jobs.claimDue(kinds, 10)
      assert(full.claimed.length === 0 && full.nextDueInMs !== 0)
      await bench.opened.advance(TURN_TAKEN_MS)
      assert.equal((await bench.jobs.claimDue(kinds, 10)).turnInMs, undefined)
      await bench.jobs.release(present(held[0]).lease, releaseOf())
      assert.equal((await claimedKinds(bench, kinds)).length, 1)
      await bench.expire()
      assert.equal((await claimedKinds(bench, kinds)).length, 2)
    }),
  },
  {
    name: 'a hold stops the claims of a limited kind for its longest time, and their backlog hides no other kind',
    needs: 'clock',
    run: withControls(async (bench, controls) => {
      const kinds = [...limited({ concurrency: 1 }), OTHER]
      await enqueue(bench, KIND, 20)
      await controls.holdBack(KIND.kind, DAY_MS, CAUSE)
      await controls.holdBack(KIND.kind, 1, { ...CAUSE, call: 'shorter' })
      const [{ endsInMs = 0, ...hold } = {}] = await controls.held(10)
      assert.deepEqual(hold, { kind: KIND.kind, cause: 'retry-after', ...CAUSE })
      assert(endsInMs > HOUR_MS)
      await bench.opened.advance(HOUR_MS)
      assert.deepEqual(await claimedKinds(bench, kinds), [])
      await bench.opened.advance(DAY_MS)
      await enqueue(bench, OTHER)
      assert.deepEqual(await claimedKinds(bench, kinds, 2), [KIND.kind, OTHER.kind])
    }),
  },
  {
    name: 'a claim that spares a job keeps the turn of its limit for it',
    needs: 'clock',
    run: withControls(async (bench) => {
      const kinds = limited({ everyMs: HOUR_MS }).map((kind) => ({ ...kind, claimsMax: 2 }))
      const { id } = await bench.claim()
      await bench.expire()
      await enqueue(bench, KIND)
      const { claimed } = await bench.jobs.claimDue(kinds, 10, { sparesLast: true })
      assert.notEqual(claimed[0]?.id, id)
      assert.equal((await bench.jobs.claimDue(kinds, 1)).claimed[0]?.id, id)
    }),
  },
  {
    name: 'a head start overtakes only jobs that have waited less, and makes no job due',
    needs: 'clock',
    run: withControls(async (bench) => {
      const kinds = [KIND, { ...OTHER, headStartMs: HOUR_MS }]
      await enqueue(bench, KIND)
      await bench.opened.advance(2 * HOUR_MS)
      await enqueue(bench, KIND, 30)
      await enqueue(bench, OTHER)
      await bench.jobs.enqueue(jobOf({ kind: OTHER.kind }), HOUR_MS / 2)
      assert.deepEqual(await claimedKinds(bench, kinds, 3), [KIND.kind, OTHER.kind, KIND.kind])
    }),
  },
]
