/**
 * Output: reads the steps that are rows of output (../../../../contracts/store/job/output.ts).
 *
 * @module
 */

import { OUTPUT_END, OUTPUT_ROW, type OutputPage, type OutputRequest } from '../../../../contracts/store/job/output.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { refuseNewerFormat } from '../connection/errors.ts'
import type { Document } from '../driver-types.ts'
import { JOBS, STEP_FORMAT, STEPS, type StepDocument } from './documents.ts'
import { stepKey } from './rows.ts'

const NAMES = { $gt: OUTPUT_ROW, $lte: OUTPUT_END }

export const IS_OUTPUT: Document = { name: NAMES }
export const NO_OUTPUT: Document = { name: { $not: NAMES } }

export const HAS_OUTPUT_NAME: Document = { $eq: [{ $indexOfBytes: ['$name', OUTPUT_ROW] }, 0] }

/** Stages that drop all rows of output but the last of each operation. */
export const LAST_OUTPUT: readonly Document[] = [
  { $sort: { name: -1 } },
  {
    $group: {
      _id: { $cond: [HAS_OUTPUT_NAME, '$operation', '$_id'] },
      step: { $first: '$$ROOT' },
    },
  },
  { $replaceWith: '$step' },
]

/** The states are read first, so a finished operation comes with all its rows. */
export function readOutput(database: MongoDatabase, requests: readonly OutputRequest[]): Promise<OutputPage[]> {
  return database.run('reading output', async () => {
    const ids = { _id: { $in: requests.map(({ id }) => id) } }
    const jobs = await database
      .collection(JOBS)
      .find(ids, { projection: { state: 1 } })
      .toArray()
    const states = new Map(jobs.map(({ _id, state }) => [_id, state]))
    const $or = requests.map(({ id, after }) => ({
      operation: id,
      _id: { $gt: stepKey(id, after)._id, $lte: stepKey(id, OUTPUT_END)._id },
    }))
    const pipeline = [{ $match: { $or } }, { $sort: { _id: 1 } }]
    const options = { readConcern: { level: 'snapshot' } }
    const found = await database.collection(STEPS).aggregate<StepDocument>(pipeline, options).toArray()
    for (const row of found) refuseNewerFormat('A step', row, STEP_FORMAT)
    const rows = Map.groupBy(found, ({ operation }) => operation)
    return requests.map(({ id, after }) => ({
      state: states.get(id),
      rows: (rows.get(id) ?? [])
        .filter(({ name }) => name > after)
        .map(({ name, result, resultVersion }) => ({ name, result, resultVersion })),
    }))
  })
}
