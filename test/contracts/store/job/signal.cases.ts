/**
 * Signals end waits.
 *
 * @module
 */

import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { END_POSITION, SIGNAL_VERSION, WAIT_VERSION } from '../../../../src/contracts/store/job/signal.ts'
import { cancelJob } from '../../../../src/domain/act/cancel.ts'
import { signalJob } from '../../../../src/domain/act/signal.ts'
import { signalName } from '../../../../src/domain/stored/wait-names.ts'
import { DAY_MS } from '../../../../src/shared/time-units.ts'
import type { StoreCase } from '../../../../tools/conformance/store/suite.ts'
import { type JobBench, jobOf, KIND, recordOf, releaseOf, stepOf, withJobs } from './setup.ts'

const END = signalName('paid')
const MEMO = { type: 'memo', resultVersion: WAIT_VERSION } as const
const WAITS = releaseOf({ dueInMs: DAY_MS, waitsFor: END })

const send = async ({ jobs }: JobBench, id: string) =>
  await signalJob(jobs, {
    id,
    kind: KIND.kind,
    name: 'paid',
    result: '{}',
    resultVersion: SIGNAL_VERSION,
  })

function withSignals(name: string, run: (bench: JobBench) => Promise<void>): StoreCase {
  return { name, run: (harness) => withJobs(harness, run) }
}

export const jobSignalCases: readonly StoreCase[] = [
  withSignals('a signal makes its waiting job due, also if it comes just before the release', async (bench) => {
    const [before, after, never] = [await bench.claim(), await bench.claim(), await bench.claim()]
    for (const lease of [before, after, never]) await bench.jobs.writeStep(lease, stepOf('paid', MEMO))
    assert.equal(await send(bench, before.id), 'delivered')
    for (const lease of [before, after, never]) await bench.jobs.release(lease, WAITS)
    assert.equal(await send(bench, after.id), 'delivered')
    assert.deepEqual((await bench.claimDue()).map(({ id }) => id).sort(), [before.id, after.id].sort())
    assert.deepEqual((await bench.find(never.id)).wait, { name: 'paid', for: 'signal' })
    assert.equal((await bench.find(after.id)).wait, undefined)
  }),
  withSignals('300 signals to one job at once all arrive, while its owners come and go', async (bench) => {
    const { jobs } = bench
    let lease = await bench.claim()
    const names = Array.from({ length: 300 }, (_, n) => `part-${n}`)
    const signal = { id: lease.id, kind: KIND.kind, result: '{}', resultVersion: SIGNAL_VERSION }
    const sending = Promise.all(names.map((name) => signalJob(jobs, { ...signal, name })))
    for (let round = 0; round < 20; round++) {
      await jobs.release(lease, releaseOf())
      const next = await bench.takeOver(lease.id, 1_000)
      if (typeof next === 'object') lease = next
    }
    assert.deepEqual(new Set(await sending), new Set(['early']))
    assert.deepEqual((await jobs.steps(lease.id)).map(({ name }) => name).sort(), names.map(signalName).sort())
  }),
  withSignals('senders that meet at the limit of signals do not exceed it', async (bench) => {
    const { id } = await bench.claim()
    const query = { doing: 'sending a signal', id, ignoresOwner: true, signalsMax: 3 }
    const add = (name: string) =>
      bench.jobs.change(query, ({ jobs: [job] }) => {
        const writes = [{ do: 'addSignal', name, result: '{}', resultVersion: SIGNAL_VERSION }] as const
        return job?.signals.count === query.signalsMax
          ? { answer: 'full' }
          : { answer: 'added', jobs: [{ id, writes }] }
      })
    const answers = await Promise.all(['a', 'b', 'c', 'd', 'e', 'f'].map(add))
    assert.deepEqual(answers.sort(), ['added', 'added', 'added', 'full', 'full', 'full'])
  }),
  withSignals('concurrent repeats of a late signal are remembered once', async (bench) => {
    const { jobs } = bench
    const { id } = await bench.claimWithEffect()
    const outcome = recordOf(jobOf({ id }), randomUUID(), { state: 'rejected' })
    assert.equal(await cancelJob(jobs, { id, withRuns: false, outcome }), 'cancelling')
    assert.deepEqual(new Set(await Promise.all(Array.from({ length: 8 }, () => send(bench, id)))), new Set(['ended']))
    const late = await jobs.change({ doing: 'reading a job', id }, (view) => ({ answer: view.jobs[0]?.signals.late }))
    assert.deepEqual(late, ['paid'])
  }),
  withSignals('of a signal and a time-out at the same time, exactly one is stored', async (bench) => {
    const lease = await bench.claim()
    await bench.jobs.writeStep(lease, stepOf('paid', MEMO))
    const timeOut = stepOf(END, { ...MEMO, position: END_POSITION })
    const [sent, written] = await Promise.all([send(bench, lease.id), bench.jobs.writeStep(lease, timeOut)])
    const { result, resultVersion } = await bench.step(lease.id, END)
    assert.deepEqual(
      [sent === 'delivered', written === 'stored'],
      [resultVersion === SIGNAL_VERSION, resultVersion === WAIT_VERSION],
    )
    assert.deepEqual(await send(bench, lease.id), { result, resultVersion })
  }),
  withSignals('I17: an outcome lists a signal that no owner has settled', async (bench) => {
    for (const state of ['succeeded', 'rejected'] as const) {
      const job = jobOf()
      const lease = await bench.claim(job)
      assert.equal(await send(bench, job.id), 'early')
      assert.equal(await bench.jobs.complete(lease, recordOf(job, lease.token, { state })), 'stored')
      assert.equal((await bench.jobs.unaccounted(10)).find(({ id }) => id === job.id)?.cause, 'signal')
    }
  }),
]
