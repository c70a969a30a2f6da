/**
 * Restored on MongoDB: the plan after a restore, and the writes that carry it out. Loaded at its first use.
 *
 * One transaction cannot hold all unfinished work. So each write can be repeated, and the audit log gets the act after the last one.
 *
 * @module
 */

import type { Restore, RestorePlan } from '../../../../contracts/store/admin/after-database-move.ts'
import type { Act } from '../../../../contracts/store/admin-act.ts'
import type { LostWindow } from '../../../../contracts/store/job/lost-window.ts'
import type { OutboxStore } from '../../../../contracts/store/outbox/outbox-store.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { fromNow, NOW } from '../connection/expressions.ts'
import { heartbeats, ownProcess } from '../connection/heartbeat/documents.ts'
import type { Document, MongoSession } from '../driver-types.ts'
import { QUARANTINE, WAITING } from '../inbox/documents.ts'
import { JobRecords } from '../job/document-access.ts'
import { JOBS, type JobFields, STEPS, UNFINISHED } from '../job/documents.ts'
import { doubtOperation, doubtStarters, LOOK_MS, mayHaveRun, windowOf } from '../job/doubt.ts'
import { LANES, MESSAGES } from '../outbox/documents.ts'
import { audit } from '../schema/audit-log-documents.ts'
import type { CollectionDeclaration } from '../schema/collection-declaration.ts'
import { inBatches } from './batches.ts'

const DOING = 'preparing a restored database'
const IS_UNFINISHED = { state: { $in: UNFINISHED } }
const STARTERS_PER_WRITE = 1_000
const OPERATIONS_PER_TRANSACTION = 50

export async function restored(
  database: MongoDatabase,
  outbox: OutboxStore,
  act: Act,
  { window, tickIds, keepSequences, confirm }: Restore,
): Promise<RestorePlan> {
  if (keepSequences.length > 0 || window === undefined) throw new TypeError('MongoDB has no sequences to keep or skip')
  const projection = { 'job.kind': 1, 'job.fence': 1, 'job.createdAt': 1, 'job.dueAt': 1 }
  const unfinished = await all<{ _id: string; job: JobFields }>(database, JOBS, IS_UNFINISHED, projection)
  const doubted = unfinished.filter(({ job }) => mayHaveRun(job, window))
  const counts = new Map<string | null, number>()
  for (const { job } of doubted) counts.set(job.kind, (counts.get(job.kind) ?? 0) + 1)
  const messages = [
    ...(await all(database, MESSAGES, { state: { $ne: 'published' } }, { messageId: '$id' })),
    ...(await all(database, WAITING, {}, { messageId: 1 })),
    ...(await all(database, QUARANTINE, {}, { messageId: 1 })),
  ].map(({ messageId }) => JSON.stringify(messageId ?? null))
  const operations = [...counts]
    .map(([kind, count]) => ({ kind, count }))
    .sort((one, other) => String(one.kind).localeCompare(String(other.kind)))
  const plan = { operations, sequences: [], messages: messages.length, ticks: tickIds.length }
  if (await database.run(DOING, () => isInUse(database))) return { answer: 'inUse', ...plan }
  if (!confirm) return { answer: 'planned', ...plan }

  // The first name keeps the collection from being empty, which would mean that no work is in doubt.
  const starters = ['restore', ...messages, ...tickIds.map((id) => `tick ${id}`)]
  for (const some of partsOf(starters, STARTERS_PER_WRITE))
    await database.run(DOING, () => doubtStarters(database, undefined, some, window))
  const change = (ids: readonly string[], session: MongoSession) => doubt(database, session, ids, window)
  for (const some of partsOf(
    doubted.map(({ _id }) => _id),
    OPERATIONS_PER_TRANSACTION,
  ))
    if ((await inBatches(database, DOING, some, change)).held.length > 0) return { answer: 'busy', ...plan }
  await outbox.adoptCluster(act)
  const entry = {
    ...act,
    act: 'database.restored',
    subject: database.db.databaseName,
    detail: JSON.stringify({ ...window, ...plan }),
  }
  await database.transaction(DOING, (session) => audit(database, session, [entry]))
  return { answer: 'restored', ...plan }
}

async function doubt(
  database: MongoDatabase,
  session: MongoSession,
  some: readonly string[],
  window: LostWindow,
): Promise<[]> {
  const ids: string[] = []
  for (const id of some) {
    const known = await windowOf(database, session, id)
    if (known === undefined || known.fromMs > window.fromMs || known.toMs < window.toMs) ids.push(id)
  }
  for (const id of ids) await doubtOperation(new JobRecords(database), session, id, window)
  const [from, to] = [new Date(window.fromMs), new Date(window.toMs)]
  // Counts the attempt that may have been lost, which outdates all evidence. A negative `looks` says that the call was applied.
  const $set = {
    'effect.looks': { $min: ['$effect.looks', 0] },
    'effect.attempts': { $add: ['$effect.attempts', 1] },
    'effect.firstAttemptAt': { $cond: ['$effect.unused', from, { $min: ['$effect.firstAttemptAt', from] }] },
    'effect.lastAttemptAt': { $max: ['$effect.lastAttemptAt', to] },
    'effect.unused': false,
  }
  const open = { operation: { $in: ids }, effect: { $exists: true }, state: { $in: ['intended', 'unknown'] } }
  await database.collection(STEPS).updateMany(open, [{ $set }], { session })
  return []
}

/** A process without a lease has a heartbeat, if it has used a transaction lately. */
async function isInUse(database: MongoDatabase): Promise<boolean> {
  const beating = { process: { $ne: ownProcess() }, $expr: { $gt: ['$at', fromNow(-2 * LOOK_MS)] } }
  const found = await Promise.all([
    database.collection(LANES).findOne({ $expr: { $gt: ['$leaseUntil', NOW] } }),
    database.collection(JOBS).findOne({ ...IS_UNFINISHED, $expr: { $gt: ['$job.leaseUntil', NOW] } }),
    heartbeats(database.db).findOne(beating),
  ])
  return found.some((one) => one !== null)
}

function all<Row = Document>(
  database: MongoDatabase,
  of: CollectionDeclaration,
  filter: Document,
  projection: Document,
): Promise<Row[]> {
  return database.run(DOING, () => database.collection(of).find<Row>(filter, { projection }).toArray())
}

function* partsOf<T>(list: readonly T[], size: number): Iterable<readonly T[]> {
  for (let at = 0; at < list.length; at += size) yield list.slice(at, at + size)
}
