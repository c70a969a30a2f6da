/**
 * The claims of a kind with `limit.perScope`.
 *
 * @module
 */

import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import type { ClaimableKind, DueJob, NewJob } from '../../../../src/contracts/store/job/job-store.ts'
import type { KindControls } from '../../../../src/contracts/store/job/limits.ts'
import { DAY_MS, HOUR_MS } from '../../../../src/shared/time-units.ts'
import type { StoreCase } from '../../../../tools/conformance/store/suite.ts'
import { type JobBench, jobOf, KIND, present, recordOf, releaseOf, withJobs } from './setup.ts'

const OTHER = { ...KIND, kind: 'checkout' }

function inTurns(perScope: number): ClaimableKind[] {
  const limit = { name: KIND.kind, everyMs: 0, concurrency: undefined, perScope, versions: [1, -1] }
  return limit.versions.map((version) => ({ ...KIND, version, leaseMs: DAY_MS, limit }))
}

const scopeOf = (name: string) => JSON.stringify([name])
const nameOf = ({ scope }: DueJob) => scope.slice(2, -2)

async function enqueue(
  { jobs, opened }: JobBench,
  name: string,
  count: number,
  parts: Partial<NewJob> = {},
  delayMs = 0,
) {
  const all = Array.from({ length: count }, () => jobOf({ scope: scopeOf(name), hasLine: true, ...parts }))
  await Promise.all(all.map((job) => jobs.enqueue(job, delayMs)))
  await opened.advance(10)
  return all
}

/** The scopes of the claimed jobs, in the order of the alphabet. */
async function claimed({ jobs }: JobBench, kinds: readonly ClaimableKind[], limit = 10): Promise<string> {
  return (await jobs.claimDue(kinds, limit)).claimed.map(nameOf).sort().join('')
}

function withControls(run: (bench: JobBench, controls: KindControls) => Promise<void>): StoreCase['run'] {
  return (harness) => withJobs(harness, (bench) => run(bench, bench.jobs.controls))
}

export const jobTurnCases: readonly StoreCase[] = [
  {
    name: 'scopes take turns from claim to claim, and a lone scope gets the rest of a claim',
    needs: 'clock',
    run: withControls(async (bench) => {
      const kinds = inTurns(1_000)
      await enqueue(bench, 'a', 40)
      for (const name of 'bcd') await enqueue(bench, name, 2)
      const single = []
      for (let claims = 0; claims < 4; claims++) single.push(await claimed(bench, kinds, 1))
      assert.equal(single.sort().join(''), 'abcd')
      assert.equal(await claimed(bench, kinds, 6), 'aaabcd')
    }),
  },
  {
    name: 'concurrent claims keep the limit of each scope, which is listed while its jobs wait',
    needs: 'clock',
    run: withControls(async (bench, controls) => {
      const kinds = inTurns(2)
      await enqueue(bench, 'a', 30)
      await enqueue(bench, 'b', 2)
      const answers = await Promise.all([1, 2, 3].map(() => bench.jobs.claimDue(kinds, 10)))
      const held = answers.flatMap((answer) => answer.claimed)
      assert.equal(held.map(nameOf).sort().join(''), 'aabb')
      await bench.opened.advance(HOUR_MS)
      const full = await bench.jobs.claimDue(kinds, 10)
      assert(full.claimed.length === 0 && Number(full.nextDueInMs) > 0 && full.turnInMs === undefined)
      assert.deepEqual(await controls.held(10), [
        { kind: KIND.kind, scope: scopeOf('a'), cause: 'per-scope', running: 2 },
      ])
      const ended = present(held.find((job) => nameOf(job) === 'a'))
      await bench.jobs.complete(ended.lease, recordOf(ended, ended.token))
      assert.equal(await claimed(bench, kinds), 'a')
      await bench.opened.advance(DAY_MS)
      assert.equal(await claimed(bench, kinds), 'aabb')
    }),
  },
  {
    name: 'delayed and retried jobs, and those of a negated version, take their turn behind a backlog',
    needs: 'clock',
    run: withControls(async (bench) => {
      const kinds = inTurns(1)
      await enqueue(bench, 'a', 40)
      await enqueue(bench, 'r', 1)
      const retried = present((await bench.jobs.claimDue(kinds, 10)).claimed.find((job) => nameOf(job) === 'r'))
      await bench.jobs.release(retried.lease, releaseOf({ dueInMs: HOUR_MS, failed: true }))
      await enqueue(bench, 'd', 1, {}, HOUR_MS)
      assert.equal(await claimed(bench, kinds), '')
      await enqueue(bench, 'c', 1, { version: -1 })
      await bench.opened.advance(HOUR_MS)
      assert.equal(await claimed(bench, kinds), 'cdr')
    }),
  },
  {
    name: 'a backlog that was started without the option is put in line',
    needs: 'clock',
    run: withControls(async (bench) => {
      const kinds = inTurns(1)
      await enqueue(bench, 'a', 520, { hasLine: undefined })
      await enqueue(bench, 'b', 1, { hasLine: undefined })
      await bench.opened.advance(HOUR_MS)
      let all = ''
      for (let claims = 0; claims < 4; claims++) all += await claimed(bench, kinds)
      assert.equal(all, 'ab')
    }),
  },
  {
    name: 'the hold of a scope stops no other scope, and is listed until it ends',
    needs: 'clock',
    run: withControls(async (bench, controls) => {
      const kinds = inTurns(2)
      const [job] = await enqueue(bench, 'a', 3)
      const cause = { id: present(job).id, call: 'post: HTTP 503', scope: scopeOf('a') }
      await enqueue(bench, 'b', 1)
      for (const forMs of [HOUR_MS, 1]) await controls.holdBack(KIND.kind, forMs, cause)
      await controls.holdBack(OTHER.kind, 1, { ...cause, id: randomUUID(), scope: scopeOf('b') })
      await bench.opened.advance(10)
      assert.equal(await claimed(bench, kinds), 'b')
      const listed = (await controls.held(10)).map(({ endsInMs, ...hold }) => [hold, Number(endsInMs) > HOUR_MS / 2])
      assert.deepEqual(listed, [[{ kind: KIND.kind, cause: 'retry-after', ...cause }, true]])
      await bench.opened.advance(HOUR_MS)
      assert.deepEqual(await controls.held(10), [])
      assert.equal(await claimed(bench, kinds), 'aa')
    }),
  },
  {
    name: 'the old backlog of a scope at its limit does not put its kind before other kinds',
    needs: 'clock',
    run: withControls(async (bench) => {
      const kinds = [...inTurns(1), OTHER]
      await enqueue(bench, 'a', 20)
      assert.equal(await claimed(bench, kinds), 'a')
      await enqueue(bench, 'o', 1, { kind: OTHER.kind, hasLine: undefined })
      await enqueue(bench, 'b', 1)
      assert.deepEqual([await claimed(bench, kinds, 1), await claimed(bench, kinds, 1)], ['o', 'b'])
    }),
  },
]
