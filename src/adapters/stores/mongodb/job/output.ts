/**
 * Output: reads and merges the steps that are rows of output (../../../../contracts/store/job/output.ts).
 *
 * @module
 */

import type { NewStep } from '../../../../contracts/store/job/job-store.ts'
import { OUTPUT_END, OUTPUT_ROW, type OutputPage, type OutputRequest } from '../../../../contracts/store/job/output.ts'
import { firstRows } from '../../../../domain/stored/output-pages.ts'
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

/** The rows whose sizes one read lists, for all its requests. */
const LISTED_MAX = 20_000
const SNAPSHOT = { readConcern: { level: 'snapshot' } }

type Listed = Pick<StepDocument, '_id' | 'operation' | 'name'> & { readonly bytes: number }

/** The states are read first, so a finished operation comes with all its rows. Their sizes then decide which ones are fetched. */
export function readOutput(
  database: MongoDatabase,
  requests: readonly OutputRequest[],
  bytesMax: number,
): Promise<OutputPage[]> {
  const find = <T>(...pipeline: Document[]) => database.collection(STEPS).aggregate<T>(pipeline, SNAPSHOT).toArray()
  return database.run('reading output', async () => {
    const ids = { _id: { $in: requests.map(({ id }) => id) } }
    const jobs = await database
      .collection(JOBS)
      .find(ids, { projection: { state: 1 } })
      .toArray()
    const states = new Map(jobs.map(({ _id, state }) => [_id, state]))
    const firsts = await Promise.all(
      requests.map(async ({ id, after, isSeek }) => {
        // No name lies between a row's and this one.
        if (isSeek !== true) return `${after} `
        const before = { $match: between(id, OUTPUT_ROW, after) }
        const [row] = await find<Listed>(before, { $sort: { _id: -1 } }, { $limit: 1 }, { $project: { name: 1 } })
        return row?.name ?? after
      }),
    )
    const listed = await find<Listed>(
      { $match: { $or: requests.map(({ id }, at) => between(id, firsts[at] as string, OUTPUT_END)) } },
      { $sort: { _id: 1 } },
      { $limit: LISTED_MAX },
      { $project: { operation: 1, name: 1, bytes: { $strLenBytes: { $ifNull: ['$result', ''] } } } },
    )
    const byOperation = Map.groupBy(listed, ({ operation }) => operation)
    const pages = requests.map(({ id }, at) => {
      const following = (byOperation.get(id) ?? []).filter(({ name }) => name >= (firsts[at] as string))
      return { id, ...firstRows(following, ({ bytes }) => bytes, bytesMax) }
    })
    const $or = pages.flatMap(({ id, rows }) => (rows[0] ? [between(id, rows[0].name, rows.at(-1)?.name ?? '')] : []))
    const found = $or.length === 0 ? [] : await find<StepDocument>({ $match: { $or } })
    for (const row of found) refuseNewerFormat('A step', row, STEP_FORMAT)
    const byId = new Map(found.map((row) => [row._id, row]))
    return pages.map(({ id, rows, isCut }) => ({
      state: states.get(id),
      // A row that is gone since its listing was merged into a later one.
      rows: rows
        .flatMap(({ _id }) => byId.get(_id) ?? [])
        .map(({ name, result, resultVersion }) => ({ name, result, resultVersion })),
      isCut: isCut || listed.length === LISTED_MAX,
    }))
  })
}

export async function mergeOutput(database: MongoDatabase, id: string, first: string, row: NewStep): Promise<void> {
  const { name, result, resultVersion } = row
  const steps = database.collection(STEPS)
  await database.transaction('merging output', async (session) => {
    const unerased = { ...stepKey(id, name), result: { $ne: null } }
    const { matchedCount } = await steps.updateOne(unerased, { $set: { result, resultVersion } }, { session })
    if (matchedCount === 1) await steps.deleteMany({ ...between(id, first, name), name: { $ne: name } }, { session })
  })
}

function between(id: string, first: string, last: string): Document {
  return { operation: id, _id: { $gte: stepKey(id, first)._id, $lte: stepKey(id, last)._id } }
}
