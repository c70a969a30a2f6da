/**
 * Head starts: the due jobs that have one of their own (../../../../domain/claim/head-starts.ts).
 *
 * An index cannot hold a rank that is computed, so the index `headStart` has the oldest jobs of each head start, the longest one first.
 *
 * @module
 */

import type { ClaimableKind } from '../../../../contracts/store/job/job-store.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import type { Document } from '../driver-types.ts'
import { HAS_HEAD_START, JOBS } from './documents.ts'

const DOING = 'looking for jobs that are due'
/** For one claim. Jobs with shorter head starts are found after those with longer ones have left, or among the oldest jobs. */
const PAGES_MAX = 10
/** A worker that has found no such job asks again after the first time. One that has found one reads them for the second. */
const UNUSED_MS = 250
const USED_MS = 60_000

export interface QueuedJob {
  readonly _id: string
  readonly kind: string
  readonly version: number
  readonly scope: string
  readonly line?: string | undefined
  readonly dueAt: Date
  readonly headStartMs?: number | undefined
  readonly fence: number
}

export const QUEUED_JOB: Document = {
  kind: '$job.kind',
  version: '$job.version',
  scope: 1,
  line: '$job.line',
  dueAt: '$job.dueAt',
  headStartMs: '$job.headStartMs',
  fence: '$job.fence',
}

export async function hasHeadStarts(database: MongoDatabase): Promise<boolean> {
  const options = { projection: { _id: 1 }, hint: 'headStart' }
  return (await database.run(DOING, () => database.collection(JOBS).findOne(HAS_HEAD_START, options))) !== null
}

export class MongoHeadStarts {
  readonly #database: MongoDatabase
  #look = { isUsed: false, untilMs: 0 }

  constructor(database: MongoDatabase) {
    this.#database = database
  }

  /**
   * Includes the first `count` by rank.
   *
   * @param lines - Scopes, or null for kinds without turns. Each has its own `count`.
   */
  async due(
    kinds: readonly ClaimableKind[],
    lines: readonly (string | null)[],
    count: number,
    now: Date,
    more: Document,
  ): Promise<QueuedJob[]> {
    if (lines.length === 0 || !(await this.#isUsed())) return []
    return (await Promise.all(lines.map((line) => this.#ofLine(kinds, line, count, now, more)))).flat()
  }

  async #isUsed(): Promise<boolean> {
    if (performance.now() >= this.#look.untilMs) {
      const isUsed = await hasHeadStarts(this.#database)
      this.#look = { isUsed, untilMs: performance.now() + (isUsed ? USED_MS : UNUSED_MS) }
    }
    return this.#look.isUsed
  }

  async #ofLine(
    kinds: readonly ClaimableKind[],
    line: string | null,
    limit: number,
    now: Date,
    more: Document,
  ): Promise<QueuedJob[]> {
    const database = this.#database
    const options = {
      sort: { 'job.headStartMs': -1, 'job.dueAt': 1 },
      limit,
      projection: QUEUED_JOB,
      hint: 'headStart',
    }
    const jobs: QueuedJob[] = []
    for (let pages = 0; pages < PAGES_MAX && jobs.length === pages * limit; pages++) {
      const $lt = jobs.at(-1)?.headStartMs ?? Number.POSITIVE_INFINITY
      const due = { 'job.line': line, 'job.headStartMs': { $gt: 0, $lt }, 'job.dueAt': { $type: 'date', $lte: now } }
      const $or = kinds.map(({ kind, version }) => ({ 'job.kind': kind, 'job.version': version, ...due }))
      const find = () =>
        database
          .collection(JOBS)
          .find<QueuedJob>({ $or, ...more }, options)
          .toArray()
      jobs.push(...(await database.run(DOING, find)))
    }
    return jobs
  }
}
