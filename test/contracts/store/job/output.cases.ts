/**
 * Rows of output are steps that only their readers see.
 *
 * @module
 */

import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { OUTPUT_ROW } from '../../../../src/contracts/store/job/output.ts'
import { nameOfRow, outputRow } from '../../../../src/domain/stored/output-rows.ts'
import type { StoreCase } from '../../../../tools/conformance/store/suite.ts'
import { jobOf, LEASE_MS, recordOf, stepOf, withJobs } from './setup.ts'

const [FIRST, SECOND, THIRD] = [outputRow(9, '"first"'), outputRow(10, '"second"'), outputRow(1_100, '"third"')]
const BYTES_MAX = 1_000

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
        const pages = await jobs.output(
          [
            { id: job.id, after: SECOND.name },
            { id: randomUUID(), after: OUTPUT_ROW },
            { id: silent.id, after: OUTPUT_ROW },
            { id: job.id, after: OUTPUT_ROW },
          ],
          BYTES_MAX,
        )
        assert.deepEqual(pages.slice(0, 3), [
          { state: 'succeeded', rows: [{ name: THIRD.name, result: '"third"', resultVersion: 1 }], isCut: false },
          { state: undefined, rows: [], isCut: false },
          { state: 'processing', rows: [], isCut: false },
        ])
        assert.deepEqual(namesOf(pages[3]?.rows), namesOf([FIRST, SECOND, THIRD]))
      }),
  },
  {
    name: 'a page ends with the row that reaches its size, and a seek begins with the row that holds an id',
    run: (harness) =>
      withJobs(harness, async ({ jobs, claim }) => {
        const lease = await claim()
        for (const row of [FIRST, SECOND, THIRD]) await jobs.writeStep(lease, row)
        const { id } = lease
        const seeks = [8, 10, 1_099, 5_000].map((entry) => ({ id, after: nameOfRow(entry), isSeek: true }))
        const pages = await jobs.output([{ id, after: OUTPUT_ROW }, ...seeks], '"first"'.length + 1)
        assert.deepEqual(
          pages.map(({ rows, isCut }) => [namesOf(rows), isCut]),
          [
            [namesOf([FIRST, SECOND]), true],
            [namesOf([FIRST, SECOND]), true],
            [namesOf([SECOND]), true],
            [namesOf([SECOND]), true],
            [namesOf([THIRD]), false],
          ],
        )
      }),
  },
  {
    name: 'a merge replaces a range of rows after the outcome, and does nothing if its last row is gone',
    run: (harness) =>
      withJobs(harness, async ({ jobs, claim }) => {
        const job = jobOf()
        const lease = await claim(job)
        for (const row of [FIRST, SECOND, stepOf('out5', { type: 'memo' }), THIRD]) await jobs.writeStep(lease, row)
        await jobs.complete(lease, recordOf(job, lease.token))
        await jobs.mergeOutput(job.id, FIRST.name, outputRow(500, '"gone"'))
        await jobs.mergeOutput(job.id, SECOND.name, outputRow(1_100, '"merged"'))
        const [page] = await jobs.output([{ id: job.id, after: OUTPUT_ROW }], BYTES_MAX)
        assert.deepEqual(
          page?.rows.map(({ result }) => result),
          ['"first"', '"merged"'],
        )
        assert.deepEqual(namesOf(await jobs.steps(job.id)), ['out5'])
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
        assert.deepEqual(namesOf((await jobs.output([{ id: lease.id, after: OUTPUT_ROW }], BYTES_MAX))[0]?.rows), [
          FIRST.name,
        ])
      }),
  },
]
