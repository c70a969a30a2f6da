/**
 * The claims of kinds that share a limit.
 *
 * @module
 */

import assert from 'node:assert/strict'
import type { ClaimableKind } from '../../../../src/contracts/store/job/job-store.ts'
import { type ClaimLimit, SHARED, TURN_TAKEN_MS } from '../../../../src/contracts/store/job/limits.ts'
import { DAY_MS, HOUR_MS } from '../../../../src/shared/time-units.ts'
import type { StoreCase } from '../../../../tools/conformance/store/suite.ts'
import { ACT, type JobBench, jobOf, KIND, present, releaseOf, withJobs } from './setup.ts'

const NAME = `${SHARED}model`
const CAUSE = { id: '00000000-0000-8000-8000-000000000000', call: 'post: HTTP 429' }

/** The second kind has another version, and a head start. */
function sharing(parts: Partial<ClaimLimit>): [free: ClaimableKind, paying: ClaimableKind] {
  const limit = { name: NAME, everyMs: 0, concurrency: undefined, versions: [1], ...parts }
  return [
    { ...KIND, kind: 'free', limit },
    { ...KIND, kind: 'paying', version: 2, headStartMs: DAY_MS, limit },
  ]
}

async function enqueue({ jobs, opened }: JobBench, { kind, version }: ClaimableKind, count = 1): Promise<void> {
  await Promise.all(Array.from({ length: count }, () => jobs.enqueue(jobOf({ kind, version }), 0)))
  await opened.advance(100)
}

async function claimedKinds({ jobs }: JobBench, kinds: readonly ClaimableKind[], limit = 10): Promise<unknown[]> {
  return (await jobs.claimDue(kinds, limit)).claimed.map(({ kind }) => kind)
}

async function pause({ opened }: JobBench, name: string): Promise<void> {
  assert(opened.store.controls !== undefined)
  await (await opened.store.controls()).pause({ part: 'kind', name }, DAY_MS, { ...ACT, act: 'kind.pause' })
}

/** One place is free again. Before that, a claim of the paying kind alone has found all of them taken. */
async function withRival(bench: JobBench, slots = 10): Promise<ReturnType<typeof sharing>> {
  const [free, paying] = sharing({ concurrency: 1 })
  await enqueue(bench, free, 3)
  await enqueue(bench, paying, 2)
  const { lease } = present((await bench.jobs.claimDue([paying], slots)).claimed[0])
  await bench.jobs.release(lease, releaseOf({ dueInMs: DAY_MS }))
  return [free, paying]
}

function shareCase(name: string, run: (bench: JobBench) => Promise<void>): StoreCase {
  return { name, needs: 'clock', run: (harness) => withJobs(harness, run) }
}

export const jobShareCases: readonly StoreCase[] = [
  shareCase(
    'kinds share one rate in the order of their head starts, and a postponed turn delays them all',
    async (bench) => {
      const kinds = sharing({ everyMs: HOUR_MS })
      await enqueue(bench, kinds[0], 100)
      await enqueue(bench, kinds[1])
      assert.deepEqual((await Promise.all([1, 2, 3].map(() => claimedKinds(bench, kinds)))).flat(), ['paying'])
      await bench.jobs.controls.postpone(NAME, 2 * HOUR_MS + 0.5)
      const { turnInMs, nextDueInMs } = await bench.jobs.claimDue(kinds, 10)
      assert(Number(turnInMs) > 2 * HOUR_MS && Number(nextDueInMs) > 0)
      await bench.opened.advance(2 * HOUR_MS)
      assert.deepEqual(await claimedKinds(bench, [kinds[0]]), [])
      await bench.opened.advance(HOUR_MS)
      assert.deepEqual(await claimedKinds(bench, [kinds[0]]), ['free'])
    },
  ),
  shareCase('kinds share their places, and each claim keeps the numbers that it brings', async (bench) => {
    const kinds = sharing({ concurrency: 3 })
    await enqueue(bench, kinds[0], 5)
    await enqueue(bench, kinds[1], 2)
    assert.deepEqual(await claimedKinds(bench, kinds), ['paying', 'paying', 'free'])
    assert.deepEqual(await claimedKinds(bench, [kinds[0]]), [])
    assert.deepEqual(await claimedKinds(bench, sharing({ concurrency: 2 })), [])
    assert.deepEqual(await claimedKinds(bench, sharing({ concurrency: 4 })), ['free'])
  }),
  shareCase(
    'a hold is listed for each kind that asks for the limit, and never under the name of the limit',
    async (bench) => {
      const { controls } = bench.jobs
      const kinds = sharing({ concurrency: 5 })
      await enqueue(bench, kinds[0])
      await controls.holdBack(NAME, HOUR_MS, CAUSE)
      assert.deepEqual(await claimedKinds(bench, kinds), [])
      const held = (await controls.held(10)).map(({ kind, cause, call }) => `${kind} ${cause} ${call}`)
      assert.deepEqual(held.sort(), [`free retry-after ${CAUSE.call}`, `paying retry-after ${CAUSE.call}`])
      const limited = (await controls.limited()).map(({ name, versions }) => `${name} ${versions.join()}`)
      assert.deepEqual(limited.sort(), ['free 1', 'paying 2'])
      await bench.opened.advance(HOUR_MS)
      assert.deepEqual([await claimedKinds(bench, kinds), await controls.held(10)], [['free'], []])
    },
  ),
  shareCase('a kind waits for a shared limit only while claims ask for it', async (bench) => {
    const kinds = sharing({ concurrency: 1 })
    const limited = async () => (await bench.jobs.controls.limited()).map(({ name }) => name)
    for (const kind of kinds) await enqueue(bench, kind, 2)
    await bench.jobs.claimDue(kinds, 10)
    await bench.opened.advance(2 * TURN_TAKEN_MS)
    assert.deepEqual(await limited(), [])
    await bench.jobs.claimDue([kinds[0]], 10)
    assert(!(await limited()).includes('paying'))
    await bench.jobs.controls.holdBack(NAME, HOUR_MS, CAUSE)
    await bench.jobs.claimDue([kinds[0]], 10)
    assert.deepEqual([await limited(), (await bench.jobs.controls.held(10)).length], [['free'], 1])
  }),
  shareCase(
    "a pause stops one kind of a shared limit, and a kind with the limit's name is none of them",
    async (bench) => {
      const kinds = [...sharing({ concurrency: 1 }), { ...KIND, kind: 'model' }]
      for (const kind of kinds) await enqueue(bench, kind, 2)
      await pause(bench, 'paying')
      assert.deepEqual(await claimedKinds(bench, kinds), ['free', 'model', 'model'])
      await pause(bench, 'model')
      await bench.expire()
      assert.deepEqual(await claimedKinds(bench, kinds), ['free'])
    },
  ),
  shareCase('a claim leaves a place to the kind of another worker that has waited longer', async (bench) => {
    const sinceMs = performance.now()
    const [free, paying] = await withRival(bench)
    const { claimed, nextDueInMs } = await bench.jobs.claimDue([free], 10)
    // A stalled machine lets the rival's wait end.
    if (performance.now() - sinceMs < TURN_TAKEN_MS) assert(claimed.length === 0 && nextDueInMs !== 0)
    await bench.expire()
    assert.deepEqual(await claimedKinds(bench, [paying]), ['paying'])
  }),
  shareCase('a kind is no rival after its worker has stopped asking', async (bench) => {
    const [free] = await withRival(bench)
    await bench.opened.advance(TURN_TAKEN_MS)
    assert.deepEqual(await claimedKinds(bench, [free]), ['free'])
  }),
  shareCase('a kind is no rival while its worker has no slot', async (bench) => {
    const [free] = await withRival(bench, 1)
    assert.deepEqual(await claimedKinds(bench, [free]), ['free'])
  }),
  shareCase('a kind is no rival while it is paused', async (bench) => {
    const [free] = await withRival(bench)
    await pause(bench, 'paying')
    assert.deepEqual(await claimedKinds(bench, [free]), ['free'])
  }),
]
