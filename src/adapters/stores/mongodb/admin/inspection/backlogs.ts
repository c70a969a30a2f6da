/**
 * Backlogs: the first document of each state and a count with a limit, both from one index.
 *
 * @module
 */

import type { Backlog, BacklogName, LaneState } from '../../../../../contracts/store/admin/inspector.ts'
import { controlName } from '../../../../../domain/claim/limits.ts'
import type { MongoDatabase } from '../../connection/call-runner.ts'
import { mongoControls } from '../../control/store.ts'
import type { Document } from '../../driver-types.ts'
import { QUARANTINE, WAITING } from '../../inbox/documents.ts'
import { HAS_DUE_TIME, JOBS, UNACCOUNTED } from '../../job/documents.ts'
import { BY, MESSAGES } from '../../outbox/documents.ts'
import { MongoLanes } from '../../outbox/lanes.ts'
import { OutboxCalls } from '../../outbox/snapshot-calls.ts'
import type { CollectionDeclaration } from '../../schema/collection-declaration.ts'

/** A range of the index `hint`, in which `order` is the next field. */
interface Range {
  readonly filter: Document
  readonly hint: string
  readonly order: string
  /** The field with the instant. Default: `order`. */
  readonly since?: string
}

export async function backlogs(database: MongoDatabase, countMax: number): Promise<Record<BacklogName, Backlog>> {
  const now = await database.now()
  const read = async (declaration: CollectionDeclaration, ...ranges: readonly Range[]): Promise<Backlog> => {
    const backlog = { oldestMs: 0, count: 0 }
    for (const { filter, hint, order, since = order } of ranges) {
      await database.run('reading the backlogs', async () => {
        const collection = database.collection(declaration)
        const options = { hint, sort: { [order]: 1 }, projection: { since: `$${since}` } }
        const first = await collection.findOne<{ since: Date }>(filter, options)
        if (first === null) return
        backlog.oldestMs = Math.max(backlog.oldestMs, now.getTime() - first.since.getTime())
        const limit = countMax - backlog.count
        if (limit > 0) backlog.count += await collection.countDocuments(filter, { hint, limit })
      })
    }
    return backlog
  }
  const lanes = await new MongoLanes(new OutboxCalls(database)).list()
  const inLanes = (state: string) =>
    lanes.map(({ lane }) => ({ filter: { lane, state }, hint: BY.place, order: 'seq', since: 'createdAt' }))
  const isDue = { $and: [HAS_DUE_TIME, { 'job.dueAt': { $lte: now } }] }
  const due = (kind: Document) => ({ filter: { ...kind, ...isDue }, hint: 'due', order: 'job.dueAt' })
  const unfinished = (state: string) => ({ filter: { state }, hint: 'unfinished', order: 'job.createdAt' })
  const quarantined = { filter: { state: 'quarantined' }, hint: BY.quarantined, order: 'quarantinedAt' }
  const pauses = await mongoControls(database).pauses()
  const paused = (part: string) => pauses.filter((pause) => pause.part === part).map(({ name }) => name)
  const isServed = (kind: Document) => !paused('kind').includes(controlName(String(kind['job.kind'])))
  const served = paused('consumer').length === 0 ? {} : { consumer: { $nin: paused('consumer') } }
  return {
    'operations.due': await read(JOBS, ...(await kindsWithDueTime(database)).filter(isServed).map(due)),
    'operations.unknown': await read(JOBS, unfinished('unknown')),
    'operations.parked': await read(JOBS, unfinished('parked')),
    'effects.unaccounted': await read(UNACCOUNTED, { filter: { accountedAt: null }, hint: 'open', order: 'foundAt' }),
    'outbox.pending': await read(MESSAGES, ...inLanes('pending')),
    'outbox.parked': await read(MESSAGES, ...inLanes('parked')),
    'outbox.quarantined': await read(MESSAGES, quarantined),
    'inbox.waiting': await read(WAITING, {
      filter: { ...served, reason: { $ne: 'quarantined' } },
      hint: 'oldest',
      order: 'seq',
      since: 'receivedAt',
    }),
    'inbox.quarantined': await read(QUARANTINE, { filter: {}, hint: '_id_', order: '_id', since: 'quarantinedAt' }),
  }
}

export async function laneStates(database: MongoDatabase): Promise<LaneState[]> {
  const now = await database.now()
  const options = { hint: BY.place, sort: { seq: 1 }, projection: { createdAt: 1 } }
  const states: LaneState[] = []
  for (const { lane, owner, leaseLeftMs } of await new MongoLanes(new OutboxCalls(database)).list()) {
    const first = await database.run('reading the lanes', () =>
      database.collection(MESSAGES).findOne({ lane, state: 'pending' }, options),
    )
    const oldestMs = first && Math.max(0, now.getTime() - first.createdAt.getTime())
    states.push({ lane, leaseLeftMs: owner === null ? null : leaseLeftMs, oldestMs })
  }
  return states
}

/** A filter for each kind and version. Jumps through the index from one to the next. */
export async function kindsWithDueTime(database: MongoDatabase): Promise<Document[]> {
  const projection = { kind: '$job.kind', version: '$job.version' }
  const options = { hint: 'due', sort: { 'job.kind': 1, 'job.version': 1 }, projection }
  const next = (filter: Document) =>
    database.run('reading the backlogs', () =>
      database.collection(JOBS).findOne<{ kind: string; version: number }>({ ...filter, ...HAS_DUE_TIME }, options),
    )
  const kinds: Document[] = []
  for (let found = await next({}); found !== null;) {
    const { kind, version } = found
    kinds.push({ 'job.kind': kind, 'job.version': version })
    found =
      (await next({ 'job.kind': kind, 'job.version': { $gt: version } })) ?? (await next({ 'job.kind': { $gt: kind } }))
  }
  return kinds
}
