/**
 * Turns: the next jobs of a kind with `limit.perScope` (../../../../domain/claim/turns.ts). They come from the index `line`.
 *
 * A claim takes its job out of line, and a later claim puts it back when it is due again. A job that release 0.4.0 has
 * claimed is still in line, where its due time hides it.
 *
 * @module
 */

import type { ClaimableKind } from '../../../../contracts/store/job/job-store.ts'
import { rankOf } from '../../../../domain/claim/head-starts.ts'
import { needsTurn, withinRates } from '../../../../domain/claim/tenant-rates.ts'
import { countByScope, inTurns } from '../../../../domain/claim/turns.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import type { Document } from '../driver-types.ts'
import { unlessExpired } from './document-access.ts'
import { HAS_BEGUN, JOBS } from './documents.ts'
import { type MongoHeadStarts, QUEUED_JOB, type QueuedJob } from './head-starts.ts'
import { heldScopes } from './holds.ts'
import type { LimitUse } from './limits.ts'

const DOING = 'looking for jobs that are due'
/** Jobs that one claim puts in line. */
const LINED_MAX = 500
/** A job without a line may be stored later than it is due, so the search for such jobs stays this far behind. */
const COMMIT_MS = 5_000
/** Jobs without a line are also found among this many of the oldest ones. */
const OLDEST = 10
const LOCK_WAIT_MS = 500
/** The jobs in one read under the rates of scopes, and the reads that one claim may spend on scopes that wait for theirs. */
const RATED_PAGE = 50
const PAGES_PASSED_MAX = 20

/** The jobs that open transactions hold (./due.ts). */
interface Locked {
  readonly ids: ReadonlySet<string>
  note(ids: readonly string[]): Promise<void>
}

export class MongoTurns {
  readonly #database: MongoDatabase
  readonly #locked: Locked
  readonly #headStarts: MongoHeadStarts
  /** By kind. This process has put all jobs in line that were due before. */
  readonly #linedUntil = new Map<string, Date>()
  /** By kind, the scopes that waited for their rate at the last claim. The next one reads their turns together, and skips their jobs. */
  readonly #waiting = new Map<string, ReadonlySet<string>>()

  constructor(database: MongoDatabase, locked: Locked, headStarts: MongoHeadStarts) {
    this.#headStarts = headStarts
    this.#database = database
    this.#locked = locked
  }

  /** `hasMore`: further due jobs may have to be put in line, or further scopes looked at. */
  async next(
    kinds: readonly ClaimableKind[],
    use: LimitUse,
    count: number,
  ): Promise<{ readonly jobs: QueuedJob[]; readonly hasMore: boolean }> {
    const { limit, control, tenants } = use
    const { now, running = [], lastScope = '' } = control
    const counts = countByScope(running)
    const known = [...(this.#waiting.get(limit.name) ?? [])]
    const [hasMore, held] = await Promise.all([
      this.#lineUp(kinds, limit.name, now),
      heldScopes(this.#database, limit.name),
      tenants.read([...counts.keys(), ...known]),
    ])
    for (const scope of known) if (tenants.turnInMs(scope) > 0) tenants.waiting.add(scope)
    this.#waiting.set(limit.name, tenants.waiting)
    const roomOf = (scope: string) => tenants.of(scope).concurrency - (counts.get(scope) ?? 0)
    const closed = [...held, ...[...counts.keys()].filter((scope) => roomOf(scope) <= 0)]
    const mayBegin = { 'job.behind': { $nin: running.map(({ id }) => id) } }
    const { heads, isCut } = await this.#heads(kinds, 'line', use, count, [...closed, ...tenants.waiting], mayBegin)
    const scopes = [...countByScope(heads).keys()].slice(0, count)
    heads.push(...(await this.#headStarts.due(kinds, scopes, count, now, { ...mayBegin, ...this.#unlocked })))
    if (tenants.waiting.size > 0) {
      const cancelled = kinds.filter(({ version }) => version < 0)
      heads.push(...(await this.#heads(kinds, 'begun', use, count, closed, { ...mayBegin, ...HAS_BEGUN })).heads)
      if (cancelled.length > 0)
        heads.push(...(await this.#heads(cancelled, 'line', use, count, closed, mayBegin)).heads)
    }
    const rank = ({ dueAt, headStartMs }: QueuedJob) => rankOf(Number(dueAt), headStartMs)
    const due = [...new Map(heads.map((job) => [job._id, job])).values()].sort((one, other) => rank(one) - rank(other))
    const jobs = inTurns(withinRates(due, tenants.of, Number(now)), lastScope, roomOf).slice(0, count)
    return { jobs, hasMore: hasMore || isCut }
  }

  /** The oldest jobs of the next `count` scopes outside `$nin`. It notes the scopes that wait for their rate, and passes them. */
  async #heads(
    kinds: readonly ClaimableKind[],
    hint: 'line' | 'begun',
    { control: { now, lastScope = '' }, tenants }: LimitUse,
    count: number,
    $nin: readonly string[],
    more: Document,
  ): Promise<{ readonly heads: QueuedJob[]; readonly isCut: boolean }> {
    const heads: QueuedJob[] = []
    const size = tenants.isUsed ? Math.max(count, RATED_PAGE) : count
    let pagesLeft = count + PAGES_PASSED_MAX
    for (const lap of [{ $gt: lastScope }, { $gt: '', $lte: lastScope }]) {
      for (let { $gt } = lap; countByScope(heads).size < count && pagesLeft-- > 0;) {
        const page = await this.#find(kinds, hint, size, { $lte: now }, { ...lap, $gt, $nin }, more)
        await tenants.read(page.map(({ scope }) => scope))
        for (const job of page) {
          if (needsTurn(job) && tenants.turnInMs(job.scope) > 0) tenants.waiting.add(job.scope)
          else heads.push(job)
        }
        if (page.length < size) break
        $gt = page.at(-1)?.scope ?? ''
      }
    }
    return { heads, isCut: pagesLeft < 0 }
  }

  get #unlocked(): Document {
    return this.#locked.ids.size === 0 ? {} : { _id: { $nin: [...this.#locked.ids] } }
  }

  /** Also takes the jobs that were started without the option. No index has those, so it reads each job once that has waited. */
  async #lineUp(kinds: readonly ClaimableKind[], name: string, now: Date): Promise<boolean> {
    const until = new Date(now.getTime() - COMMIT_MS)
    const [due, oldest, unread] = await Promise.all([
      this.#find(kinds, 'line', LINED_MAX, { $lte: now }, { $eq: '' }),
      this.#find(kinds, 'due', OLDEST, { $lte: now }),
      this.#unread(kinds, this.#linedUntil.get(name) ?? new Date(0), until),
    ])
    const ids = [...due, ...oldest, ...unread].flatMap(({ _id, line }) => (line ? [] : _id))
    const isCut = unread.length >= LINED_MAX
    if (ids.length > 0 && !(await this.#putInLine(ids, now))) return true
    this.#linedUntil.set(name, (isCut && unread.at(-1)?.dueAt) || until)
    return isCut || due.length === LINED_MAX
  }

  /** One millisecond has many jobs, so a page ends with all jobs of its last one. */
  async #unread(kinds: readonly ClaimableKind[], after: Date, until: Date): Promise<QueuedJob[]> {
    const page = await this.#find(kinds, 'due', LINED_MAX, { $gt: after, $lte: until })
    const last = page[LINED_MAX - 1]
    return last === undefined ? page : [...page, ...(await this.#find(kinds, 'due', 0, { $eq: last.dueAt }))]
  }

  /** False if the write had to wait, which it does for a job that an open transaction holds. */
  async #putInLine(ids: readonly string[], now: Date): Promise<boolean> {
    const database = this.#database
    const filter = { _id: { $in: ids }, 'job.dueAt': { $lte: now } }
    const options = { maxTimeMS: LOCK_WAIT_MS, hint: '_id_' }
    const written = await database
      .run(DOING, () => database.collection(JOBS).updateMany(filter, [{ $set: { 'job.line': '$scope' } }], options))
      .catch(unlessExpired)
    if (written === undefined) await this.#locked.note(ids)
    return written !== undefined
  }

  /** @param limit - 0 for all. */
  #find(
    kinds: readonly ClaimableKind[],
    hint: 'due' | 'line' | 'begun',
    limit: number,
    dueAt: Document,
    line?: Document,
    more?: Document,
  ): Promise<QueuedJob[]> {
    const database = this.#database
    const when = { 'job.dueAt': { $type: 'date', ...dueAt }, ...(line && { 'job.line': { $type: 'string', ...line } }) }
    const $or = kinds.map(({ kind, version }) => ({ 'job.kind': kind, 'job.version': version, ...when }))
    const filter = { $or, ...more, ...this.#unlocked }
    const sort = { ...(line && { 'job.line': 1 }), 'job.dueAt': 1 }
    return database.run(DOING, () =>
      database.collection(JOBS).find<QueuedJob>(filter, { sort, limit, projection: QUEUED_JOB, hint }).toArray(),
    )
  }
}
