/**
 * Merge: a job writes a row for each moment of its output. After its outcome, its owner joins them into full rows.
 *
 * @module
 */

import type { OutputRow } from '../../../contracts/store/job/output.ts'
import type { EffectPort } from '../../effect/step-writes.ts'
import { pagesOf } from '../../stored/output-pages.ts'
import { batchesOf, contentOf, firstIdOf, outputRow, ROW_LENGTH_MAX } from '../../stored/output-rows.ts'

/** Fewer rows are not worth two more statements. */
const ROWS_MIN = 4

export function isWorthMerging(rows: number, bytes: number): boolean {
  return rows >= ROWS_MIN + (2 * bytes) / ROW_LENGTH_MAX
}

/** @throws The errors of the store. The output is then whole, and merged in part. */
export async function mergeRows({ store, operationId: id }: EffectPort): Promise<void> {
  let run: OutputRow[] = []
  let length = 0
  const endRun = async () => {
    const [first, last] = [run[0], run.at(-1)]
    if (first !== undefined && last !== undefined && first !== last) {
      const earlier = run.flatMap((row) => batchesOf(row, contentOf(row))).slice(0, -1)
      await store.mergeOutput(
        id,
        first.name,
        outputRow(firstIdOf(last), JSON.stringify({ ...contentOf(last), earlier })),
      )
    }
    run = []
    length = 0
  }
  for await (const { rows } of pagesOf(store, id)) {
    for (const row of rows) {
      const added = JSON.stringify(batchesOf(row, contentOf(row))).length
      if (length + added > ROW_LENGTH_MAX) await endRun()
      run.push(row)
      length += added
    }
  }
  await endRun()
}
