/**
 * Rows of output are steps that only their readers see.
 *
 * @module
 */

import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { OUTPUT_ROW } from '../../../src/contracts/store/job/output.ts'
import { outputRow } from '../../../src/domain/stored/output-rows.ts'
import { jobOf, LEASE_MS, recordOf, stepOf, withJobs } from './job-setup.ts'
import type { StoreCase } from './suite.ts'

const [FIRST, SECOND, THIRD] = [outputRow(9, '"first"'), outputRow(10, '"second"'), outputRow(1_100, '"third"')]

const namesOf = (rows: readonly { readonly name: string }[] = []) => rows.map(({ name }) => name)

export const jobOutputCases: readonly StoreCase[] = [
  {
    name: 'output is read in its order from any row on, with the state, and steps have at most its last row',
    run: (harness) =>
      withJobs(harness, async ({ jobs, claim }) => {
        const job = jobOf()
        const [lease, silent] = [await claim(job), await claim()]
        // A collation that ignores punctuation sorts this name among the rows.
        for (const row of [FIRST, stepOf('out5', { type: 'memo' }), SECOND, THIRD]) await jobs.writeStep(lease, row)
        assert.deepEqual(namesOf(await jobs.steps(job.id)), ['out5'])
        assert.deepEqual(namesOf(await jobs.steps(job.id, { withOutput: true })), [THIRD.name, 'out5'])
        await jobs.complete(lease, recordOf(job, lease.token))
        const pages = await jobs.output([
          { id: job.id, after: SECOND.name },
          { id: randomUUID(), after: OUTPUT_ROW },
          { id: silent.id, after: OUTPUT_ROW },
          { id: job.id, after: OUTPUT_ROW },
        ])
        assert.deepEqual(pages.slice(0, 3), [
          { state: 'succeeded', rows: [{ name: THIRD.name, result: '"third"', resultVersion: 1 }] },
          { state: undefined, rows: [] },
          { state: 'processing', rows: [] },
        ])
        assert.deepEqual(namesOf(pages[3]?.rows), namesOf([FIRST, SECOND, THIRD]))
      }),
  },
  {
    name: 'the output of a transaction is stored if and only if its step is',
    run: (harness) =>
      withJobs(harness, async ({ jobs, claim }) => {
        const lease = await claim()
        for (const [output, end] of [
          [FIRST, 'committed'],
          [SECOND, 'exists'],
        ] as const) {
          const step = await jobs.openGuarded(lease, { idleTimeoutMs: LEASE_MS })
          assert.equal(await step.commit(stepOf('book', { output }), []), end)
          await step.rollback()
        }
        assert.deepEqual(namesOf((await jobs.output([{ id: lease.id, after: OUTPUT_ROW }]))[0]?.rows), [FIRST.name])
      }),
  },
]
