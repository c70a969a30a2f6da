/**
 * The writes and reads of many owners at once, and the writes that a lease carries.
 *
 * @module
 */

import assert from 'node:assert/strict'
import type { Carried, Lease } from '../../../../src/contracts/store/job/job-store.ts'
import { SIGNAL_VERSION, WAIT_VERSION } from '../../../../src/contracts/store/job/signal.ts'
import { signalJob } from '../../../../src/domain/act/signal.ts'
import { signalName } from '../../../../src/domain/stored/wait-names.ts'
import { DAY_MS } from '../../../../src/shared/time-units.ts'
import type { StoreCase } from '../../../../tools/conformance/store/suite.ts'
import { effectOf, type JobBench, jobOf, KIND, recordOf, releaseOf, stepOf, withJobs } from './setup.ts'

const KEY = 'key-of-the-charge'
const DONE = { to: 'done', result: '"own"', resultVersion: 1, attempt: 1 } as const
const ANSWER: Carried = { answer: { name: 'charge', change: { ...DONE, overProofOf: KEY } } }
const DEADLINE = stepOf('paid', { type: 'memo', resultVersion: WAIT_VERSION })
const WAITS = releaseOf({ dueInMs: DAY_MS, waitsFor: signalName('paid') })
const MEMO = stepOf('note', { type: 'memo', position: 1 })

const FIELDS = ['state', 'fence', 'claims', 'failures', 'excused', 'reason', 'payload', 'wait', 'run'] as const

type Write = (bench: JobBench, lease: Lease) => Promise<string>

const complete: Write = ({ jobs }, lease) => jobs.complete(lease, recordOf(jobOf({ id: lease.id }), lease.token))

const CARRIERS: Readonly<Record<string, Write>> = {
  intent: ({ jobs }, lease) => jobs.writeStep(lease, effectOf('next', {}, 1)),
  transaction: async ({ runStep }, lease) => (await runStep(lease, 'next')).replace('committed', 'stored'),
  outcome: complete,
}

const WRITES: readonly Write[] = [
  ({ jobs }, lease) => jobs.writeStep(lease, MEMO),
  ({ jobs }, lease) =>
    jobs.writeStep(lease, { ...effectOf('next', { providerKey: KEY, facts: '{}' }, 1), verdict: 'resolved' }),
  ({ jobs }, lease) => jobs.writeStep(lease, effectOf('charge')),
  ({ jobs }, lease) => jobs.changeEffect(lease, 'charge', DONE),
  ({ jobs }, lease) => jobs.changeEffect(lease, 'charge', { ...DONE, to: 'refused', evidence: '{}' }),
  complete,
  (bench, lease) => complete(bench, { ...lease, carried: ANSWER }),
  ({ jobs }, lease) =>
    jobs.release(lease, releaseOf({ failed: true, dueInMs: DAY_MS, detail: 'why', compensates: true })),
  ({ jobs }, lease) =>
    jobs.release(lease, releaseOf({ count: { failures: 3, excused: { attempts: 2, waitedMs: null } } })),
  ({ jobs }, lease) => jobs.release(lease, releaseOf({ state: 'unknown', dueInMs: null })),
  ({ jobs }, lease) => jobs.release(lease, releaseOf({ state: 'parked', dueInMs: null })),
  ({ jobs }, lease) => jobs.release(lease, WAITS),
  ({ jobs }, lease) => jobs.release({ ...lease, carried: { step: DEADLINE } }, WAITS),
]

const withCall = ({ claimWithEffect }: JobBench) => claimWithEffect({ providerKey: KEY })

const signal = ({ jobs }: JobBench, { id }: Lease) =>
  signalJob(jobs, { id, kind: KIND.kind, name: 'paid', result: '{}', resultVersion: SIGNAL_VERSION })

/** All that is stored about an operation, without its ids and times. */
async function stored({ jobs, opened }: JobBench, { id }: Lease) {
  const found = await jobs.find(id)
  const record = await opened.store.operations.lookup(id)
  const noAges = { firstAttemptAgeMs: 0, lastAttemptAgeMs: 0 }
  return {
    record: record && 'outcome' in record && [record.state, record.outcome],
    job: found && FIELDS.map((name) => found[name]),
    isHeld: found && found.leaseLeftMs !== null,
    dueInDays: found && found.dueInMs !== null && Math.round(found.dueInMs / DAY_MS),
    steps: (await jobs.steps(id)).map(({ effect, ...step }) =>
      Object.assign(step, { effect: effect && { ...effect, ...noAges } }),
    ),
    history: (await jobs.history(id)).map(({ event, fence, detail }) => [event, fence, detail]),
  }
}

function on(name: string, run: (bench: JobBench) => Promise<void>): StoreCase {
  return { name, run: (harness) => withJobs(harness, run) }
}

export const jobTogetherCases: readonly StoreCase[] = [
  on('writes of every sort that come together have the answers and effects that each has alone', async (bench) => {
    const claimAll = () => Promise.all(WRITES.map(async (write) => ({ write, lease: await withCall(bench) })))
    const [singles, group] = [await claimAll(), await claimAll()]
    const expected: string[] = []
    for (const { write, lease } of singles) expected.push(await write(bench, lease))
    assert.deepEqual(await Promise.all(group.map(({ write, lease }) => write(bench, lease))), expected)
    assert.deepEqual(
      await Promise.all(group.map(({ lease }) => stored(bench, lease))),
      await Promise.all(singles.map(({ lease }) => stored(bench, lease))),
    )
  }),
  {
    ...on('I5: among the writes of other owners, each write of a lost lease is fenced', async (bench) => {
      const expired = await withCall(bench)
      await bench.expire()
      const live = await withCall(bench)
      const before = [await stored(bench, expired), await stored(bench, live)]
      for (const lease of [expired, { ...live, token: expired.token }, { ...live, fence: 2n }]) {
        for (const write of WRITES) {
          const beside = await bench.claim()
          assert.deepEqual(await Promise.all([write(bench, lease), complete(bench, beside)]), ['fenced', 'stored'])
        }
      }
      assert.deepEqual([await stored(bench, expired), await stored(bench, live)], before)
    }),
    needs: 'clock',
  },
  ...Object.entries(CARRIERS).flatMap(([carrier, write]) => [
    on(`the ${carrier} stores the answer that it carries, also over a proof and for a second time`, async (bench) => {
      for (const earlier of [undefined, { ...DONE, result: '"proof"', attempt: undefined }, DONE]) {
        const lease = await withCall(bench)
        if (earlier !== undefined) await bench.jobs.changeEffect(lease, 'charge', earlier)
        assert.equal(await write(bench, { ...lease, carried: ANSWER }), 'stored')
        const { state, result, effect } = await bench.step(lease.id, 'charge')
        assert.deepEqual([state, result, effect?.request], ['done', '"own"', 'null'])
      }
    }),
    on(`I11: the ${carrier} is fenced if the effect keeps another answer than the carried one`, async (bench) => {
      for (const other of [{ to: 'refused' }, { attempt: 2 }] as const) {
        const [lease, beside] = [await withCall(bench), await bench.claim()]
        await bench.jobs.changeEffect(lease, 'charge', { ...DONE, result: '"other"', ...other })
        const before = await stored(bench, lease)
        const answers = await Promise.all([write(bench, { ...lease, carried: ANSWER }), complete(bench, beside)])
        assert.deepEqual(answers, ['fenced', 'stored'])
        assert.deepEqual([await stored(bench, lease), await bench.opened.count('next')], [before, 0])
      }
    }),
  ]),
  on('a release stores the deadline that it carries, and reports a signal that has made the job due', async (bench) => {
    const leases = [await bench.claim(), await bench.claim()]
    await signal(bench, leases[1] as Lease)
    const releases = leases.map((lease) => bench.jobs.release({ ...lease, carried: { step: DEADLINE } }, WAITS))
    assert.deepEqual(await Promise.all(releases), ['stored', 'due'])
    for (const { id } of leases) assert.equal((await bench.step(id, 'paid')).resultVersion, WAIT_VERSION)
    const found = await Promise.all(leases.map(({ id }) => bench.find(id)))
    assert.deepEqual(
      found.map(({ hasSignals, dueInMs }) => [hasSignals, dueInMs === 0]),
      [
        [undefined, false],
        [true, true],
      ],
    )
  }),
  on('I17: an outcome lists a signal, unless it carries its verdict', async (bench) => {
    const [read, unread] = [await bench.claim(), await bench.claim()]
    for (const lease of [read, unread]) await signal(bench, lease)
    const settled = { ...read, carried: { settled: [signalName('paid')] } }
    assert.deepEqual(await Promise.all([complete(bench, settled), complete(bench, unread)]), ['stored', 'stored'])
    assert.deepEqual(
      (await bench.jobs.unaccounted(10)).map(({ id }) => id),
      [unread.id],
    )
  }),
  {
    ...on('each replay of a long job gets its steps as they are, also after an old one has changed', async (bench) => {
      const { jobs } = bench
      const beside = await withCall(bench)
      let lease = await withCall(bench)
      const outline = async (isReplay: boolean) => {
        const [steps, others] = await Promise.all(
          [lease, beside].map(({ id }) => jobs.steps(id, { isReplay, withOutput: true })),
        )
        assert.equal(others?.length, 1)
        return steps?.map(({ name, state, result, verdict }) => [name, state, result, verdict])
      }
      const nothing = () => Promise.resolve()
      const changes = [
        () => jobs.changeEffect(lease, 'charge', { ...DONE, attempt: undefined }),
        nothing,
        () => jobs.left.judge(lease, new Map([['0.0', 'settled']])),
        () => jobs.changeEffect(lease, 'charge', { ...DONE, result: '"other"', overProofOf: KEY }),
        nothing,
      ]
      for (const [round, change] of [nothing, nothing, ...changes].entries()) {
        const memos = Array.from({ length: 16 }, (_, n) => ({
          ...MEMO,
          name: `${round}.${n}`,
          position: 1 + 16 * round + n,
        }))
        await Promise.all(memos.map((memo) => jobs.writeStep(lease, memo)))
        await change()
        await bench.expire()
        lease = await bench.successor(lease.id)
        assert.deepEqual(await outline(true), await outline(false))
      }
    }),
    needs: 'clock',
  },
]
