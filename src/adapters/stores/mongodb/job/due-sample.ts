/**
 * Due sample: `KindControls.due`, for the gauges.
 *
 * @module
 */

import type { DueSample, KindControls } from '../../../../contracts/store/job/limits.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import type { Document } from '../driver-types.ts'
import { JOBS } from './documents.ts'

const DOING = 'reading the backlogs'
/** Each page begins with a further scope, so that one backlog does not fill the sample. */
const PAGES = 10

export async function dueSample(
  database: MongoDatabase,
  ...[{ kind, version }, limit, beside]: Parameters<KindControls['due']>
): Promise<DueSample[]> {
  const now = await database.now()
  const find = <Row>(filter: Document, options: Document) =>
    database.run(DOING, () => database.collection(JOBS).find<Row & Document>(filter, options).toArray())
  const due = { 'job.kind': kind, 'job.version': version, 'job.dueAt': { $type: 'date', $lte: now } }
  const projection = { scope: 1, dueAt: '$job.dueAt', behind: '$job.behind' }
  const page = (filter: Document, options: Document) =>
    find<{ scope: string; dueAt: Date; behind?: string }>({ ...due, ...filter }, { projection, ...options })
  const jobs = beside === undefined ? await page({}, { hint: 'due', sort: { 'job.dueAt': 1 }, limit }) : []
  const inLine = { hint: 'line', sort: { 'job.line': 1, 'job.dueAt': 1 }, limit: Math.ceil(limit / PAGES) }
  for (let pages = 0; beside !== undefined && pages < PAGES; pages++) {
    const found = await page({ 'job.line': { $type: 'string', $gt: jobs.at(-1)?.scope ?? '', $nin: beside } }, inLine)
    jobs.push(...found)
    if (found.length < inLine.limit) break
  }
  const $in = jobs.flatMap(({ behind }) => behind ?? [])
  const isRunning = { _id: { $in }, 'job.leaseUntil': { $gt: now } }
  const running =
    $in.length === 0 ? [] : await find<{ _id: string }>(isRunning, { projection: { _id: 1 }, hint: '_id_' })
  return jobs.map(({ scope, dueAt, behind }) => ({
    scope,
    overdueMs: now.getTime() - dueAt.getTime(),
    isBehind: running.some(({ _id }) => _id === behind),
  }))
}
