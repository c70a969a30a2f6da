/**
 * Document access: reads and writes of an operation's document.
 *
 * A write outside a transaction is answered after a majority has it, also if it changes nothing. So a refusal, too, rests on
 * data that no fail-over undoes.
 *
 * @module
 */

import type { PartAct } from '../../../../contracts/store/admin-act.ts'
import { randomUUID } from '../../../../shared/crypto.ts'
import { isOnceError } from '../../../../shared/errors.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { codeOf, isDriverError } from '../connection/classify.ts'
import { refuseNewerFormat } from '../connection/errors.ts'
import { NOW } from '../connection/expressions.ts'
import type { Document, MongoSession } from '../driver-types.ts'
import { OPERATION_FORMAT } from '../operation/documents.ts'
import { JOBS, STEPS } from './documents.ts'
import { type ReadJob, type ReadOperation, versionOf } from './rows.ts'
import { isLocked } from './write-lock-probe.ts'

/** `locked`: an open transaction has the document. */
export type Written = 'written' | 'refused' | 'locked' | 'unresolved'

/** How long a write waits for an open transaction. A much shorter time makes a busy server answer probes instead of writes. */
const LOCK_WAIT_MS = 2_000

/** A server that is only slow gets this many times longer at each repeat. */
export const WAIT_GROWTH = 4

const MAX_TIME_EXPIRED = 50

export class JobRecords {
  readonly database: MongoDatabase

  constructor(database: MongoDatabase) {
    this.database = database
  }

  /** Throws the driver's errors. Includes expired records. */
  async read(id: string, session?: MongoSession): Promise<ReadOperation | undefined> {
    return (await this.readAll({ _id: id }, [], { session }))[0]
  }

  /** Throws the driver's errors. */
  async readAll(filter: Document, stages: readonly Document[] = [], options: Document = {}): Promise<ReadOperation[]> {
    const pipeline = [
      { $match: { state: { $exists: true }, ...filter } },
      ...stages,
      { $unset: ['outcome', 'response'] },
      { $set: { now: NOW } },
    ]
    const found = await this.database.collection(JOBS).aggregate<ReadOperation>(pipeline, options).toArray()
    for (const one of found) refuseNewerFormat('The record', one, OPERATION_FORMAT)
    return found
  }

  /** Whether the operator saw another version. A later change of the act's subject is a conflict of its transaction. */
  async isStale(session: MongoSession, seen: PartAct['seen']): Promise<boolean> {
    if (seen === undefined) return false
    const found = await this.read(seen.id, session)
    return found === undefined || versionOf(found) !== seen.version
  }

  /**
   * Changes the document in a transaction, and throws the driver's errors. False if the filter does not match.
   *
   * @param fields - Each of a list sees the ones before it.
   */
  async updateIn(
    session: MongoSession,
    id: string,
    fields: Document | Document[],
    filter: Document = {},
  ): Promise<boolean> {
    const revision = randomUUID()
    const update = [fields].flat().map((stage: Document) => ({ $set: { ...stage, 'job.revision': revision } }))
    const updated = await this.database.collection(JOBS).updateOne({ _id: id, ...filter }, update, { session })
    return updated.matchedCount === 1
  }

  /**
   * Changes the document without a transaction, if the filter matches. The server gives up after `LOCK_WAIT_MS`. That time also
   * covers the wait for a majority, so a probe distinguishes a lock from a slow server.
   */
  async update(doing: string, id: string, filter: Document, fields: Document): Promise<Written> {
    const { database } = this
    await database.checked()
    const jobs = database.collection(JOBS)
    const revision = randomUUID()
    const once = { _id: id, ...filter, $nor: [{ 'job.revision': revision }] }
    const update = [{ $set: { ...fields, 'job.revision': revision } }]
    const onPrimary = { projection: { _id: 1 }, readConcern: { level: 'local' } }
    const isApplied = async () =>
      (await database.run(doing, () => jobs.findOne({ _id: id, 'job.revision': revision }, onPrimary))) !== null
    let isRepeat = false
    for (let maxTimeMS = LOCK_WAIT_MS; ; maxTimeMS *= WAIT_GROWTH) {
      try {
        const updated = await database
          .run(doing, () => jobs.updateOne(once, update, { maxTimeMS }))
          .catch(unlessExpired)
        if (updated !== undefined) {
          return updated.matchedCount > 0 || (isRepeat && (await isApplied())) ? 'written' : 'refused'
        }
        isRepeat = true
        if ((await this.isLocked(id)) && !(await isApplied())) return 'locked'
        if (maxTimeMS >= database.answerTimeoutMs) return 'unresolved'
      } catch (error) {
        if (isOnceError(error, 'STORE_UNAVAILABLE') && (isRepeat || !wasNotSent(error.cause))) return 'unresolved'
        throw error
      }
    }
  }

  isLocked(id: string): Promise<boolean> {
    return isLocked(this.database, JOBS, { _id: id })
  }

  /**
   * Whether a step that has passed the fence may still commit. After `false`, a read of the steps shows each that has.
   * The answer holds until the document changes.
   */
  async isCommitting({ _id: operation, job }: ReadJob): Promise<boolean> {
    if (job.committing.length === 0) return false
    const { database } = this
    const doing = 'looking for a step that commits'
    const steps = database.collection(STEPS)
    const filter = { operation, _id: { $in: job.committing } }
    const stored = await database.run(doing, () => steps.find(filter, { projection: { _id: 1 } }).toArray())
    const open = job.committing.filter((id) => !stored.some(({ _id }) => _id === id))
    for (const _id of open) if (await isLocked(database, STEPS, { _id, operation })) return true
    // The step may have committed on the primary alone. A write that changes nothing waits for the majority.
    if (open.length > 0)
      await database.run(doing, () => steps.updateOne({ operation, _id: '' }, { $unset: { probe: '' } }))
    return false
  }
}

/** Swallows the error of a call that has used up its `maxTimeMS`, also in its wait for a majority, which is a write concern error. */
export function unlessExpired(error: unknown): undefined {
  if (codeOf(isOnceError(error) ? error.cause : error) !== MAX_TIME_EXPIRED) throw error
}

/** If the driver's own repeat finds no server, it throws the error of the first send. */
function wasNotSent(cause: unknown): boolean {
  return isDriverError(cause) && /ServerSelection|WaitQueueTimeout|NotConnected/.test(cause.name)
}
