/**
 * Doubt: the work that may have run in a window that a restore has lost, and how it passes that on. ../admin/restored.ts begins it.
 *
 * An operation has the window as a memo (../../../../contracts/store/job/lost-window.ts). Messages and ticks have it in `DOUBTS`, which
 * needs no index and no migration: the first write creates it. Functions that take a session throw the driver's errors.
 *
 * @module
 */

import {
  type LostWindow,
  RESTORED_STEP,
  RESTORED_VERSION,
  type Slept,
} from '../../../../contracts/store/job/lost-window.ts'
import type { OutboxRow } from '../../../../contracts/store/outbox/outbox-store.ts'
import { hash } from '../../../../shared/crypto.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { NOW } from '../connection/expressions.ts'
import type { MongoSession } from '../driver-types.ts'
import { MESSAGES } from '../outbox/documents.ts'
import { type CollectionDeclaration, PREFIX } from '../schema/collection-declaration.ts'
import type { JobRecords } from './document-access.ts'
import { type JobFields, STEPS } from './documents.ts'
import { isUnfinished, stepDocumentOf, stepKey } from './rows.ts'

/** `_id` is a hash, because the id of a message may be personal data. */
export const DOUBTS: CollectionDeclaration<LostWindow & { readonly _id: string; readonly format: 1 }> = {
  name: `${PREFIX}doubt`,
  indexes: [],
}

/** For so long a process relies on having found `DOUBTS` empty. `restored` refuses if another one has been at work since. */
export const LOOK_MS = 5_000

let foundEmptyAt = /* @__PURE__ */ new WeakMap<MongoDatabase, number>()

/** @param names - Messages as in `startedBy`, or `tick ` and the id of a job. After a second restore, the window spans both. */
export async function doubtStarters(
  database: MongoDatabase,
  session: MongoSession | undefined,
  names: readonly string[],
  { fromMs, toMs, hadOtherId = false }: LostWindow,
): Promise<void> {
  const update = { $min: { fromMs }, $max: { toMs }, $setOnInsert: { format: 1, hadOtherId } }
  const writes = names.map((name) => ({ updateOne: { filter: { _id: idOf(name) }, update, upsert: true } }))
  if (writes.length > 0) await database.collection(DOUBTS).bulkWrite(writes, { session })
  foundEmptyAt = new WeakMap()
}

/** The operation then counts as begun, because the first owner of a job does not read its steps. */
export async function doubtOperation(
  records: JobRecords,
  session: MongoSession,
  id: string,
  lost: LostWindow,
): Promise<void> {
  const { database } = records
  const known = (await windowOf(database, session, id)) ?? lost
  const result = JSON.stringify({
    fromMs: Math.min(known.fromMs, lost.fromMs),
    toMs: Math.max(known.toMs, lost.toMs),
    hadOtherId: known.hadOtherId === true || lost.hadOtherId === true,
  })
  const memo = { name: RESTORED_STEP, position: -2, type: 'memo', state: 'done', fence: 1n } as const
  const document = stepDocumentOf(id, { ...memo, result, resultVersion: RESTORED_VERSION })
  await database.collection(STEPS).replaceOne(stepKey(id, RESTORED_STEP), document, { session, upsert: true })
  await records.updateIn(session, id, {
    'job.fence': { $max: ['$job.fence', 1] },
    'job.steppedAt': { $ifNull: ['$job.steppedAt', NOW] },
  })
}

/** Puts a job that was just stored or replaced in doubt if its starter is, or if it is a tick of the window. */
export async function inheritDoubt(
  records: JobRecords,
  session: MongoSession,
  id: string,
  starter: string | undefined,
): Promise<void> {
  const { database } = records
  if (starter === undefined || !(await wasRestored(database))) return
  const isMessage = starter.startsWith('"')
  const listed = await database
    .collection(DOUBTS)
    .findOne({ _id: idOf(isMessage ? starter : `tick ${id}`) }, { session })
  const lost = listed ?? (isMessage ? undefined : await windowOf(database, session, starter))
  const found = lost && (await records.read(id, session))
  if (lost === undefined || !isUnfinished(found) || !mayHaveRun(found.job, lost)) return
  // The payload holds the job's key. An encrypted one may hold anything.
  const payload = found.job.payload ?? ''
  const mayHold = (text: string) => !/^[[{]/.test(payload) || payload.includes(text)
  const hadOtherId = isMessage
    ? lost.hadOtherId === true && mayHold(starter.slice(1, -1))
    : lost.hadOtherId === true ||
      (mayHold('ey":"child:') && hasNewChildKeys((await records.read(starter, session))?.job, lost))
  await doubtOperation(records, session, id, { fromMs: lost.fromMs, toMs: lost.toMs, hadOtherId })
}

/** The events of a step in doubt may have been handled under other ids. Call it before `rows` are inserted. */
export async function doubtEvents(
  database: MongoDatabase,
  session: MongoSession,
  id: string,
  links: string | undefined,
  rows: readonly OutboxRow[],
): Promise<void> {
  const lost = links !== undefined && (await wasRestored(database)) && (await windowOf(database, session, id))
  if (!lost) return
  const [, linked, omitted] = JSON.parse(links) as [unknown, [id: string][], number]
  // The links name only the first events that `once.in` has inserted. Their ids begin like that of the operation.
  const inserted = { lane: { $gte: 0 }, state: 'pending', id: { $regex: `^${id.slice(0, 4)}` } }
  const further =
    omitted > 0
      ? await database
          .collection(MESSAGES)
          .find(inserted, { session, projection: { id: 1 } })
          .toArray()
      : []
  const ids = new Set([...linked.map(([event]) => event), ...[...rows, ...further].map((event) => event.id)])
  await doubtStarters(
    database,
    session,
    [...ids].map((event) => JSON.stringify(event)),
    { ...lost, hadOtherId: true },
  )
}

/** Ends the doubt unless the lost run may have woken from this sleep. */
export async function endDoubt(
  records: JobRecords,
  session: MongoSession,
  id: string,
  { name, untilAgeMs }: Slept,
): Promise<'ended' | 'kept'> {
  const { database } = records
  const [lost, job] = [await windowOf(database, session, id), (await records.read(id, session))?.job]
  if (lost === undefined || job === undefined) return 'ended'
  const began = (await database.collection(STEPS).findOne(stepKey(id, name), { session }))?.storedAt
  if (began === undefined || !outlasts(Number(began), Number(job.createdAt) + untilAgeMs, lost)) return 'kept'
  await database.collection(STEPS).deleteOne(stepKey(id, RESTORED_STEP), { session })
  return 'ended'
}

/** Of the unfinished operations, only a new job that was due after the window has not. */
export function mayHaveRun(
  { fence, createdAt, dueAt }: Pick<JobFields, 'fence' | 'createdAt' | 'dueAt'>,
  lost: LostWindow,
): boolean {
  return fence > 0 || dueAt === null || !outlasts(Number(createdAt), Number(dueAt), lost)
}

/** Whether a delay cannot have ended in the window. One that began later may also have begun with the window. */
function outlasts(startMs: number, endMs: number, { fromMs, toMs }: LostWindow): boolean {
  return endMs - Math.max(startMs - fromMs, 0) > toMs
}

/** They depend on when the parent was started, unless it is a child or a tick (../../../../domain/job/step/child-keys.ts). */
function hasNewChildKeys(parent: JobFields | undefined, { fromMs }: LostWindow): boolean {
  return Number(parent?.createdAt) > fromMs && !/[kK]ey":"(child:|[^"]*@[0-9-]{10}T)/.test(parent?.payload ?? '')
}

export async function windowOf(
  database: MongoDatabase,
  session: MongoSession,
  id: string,
): Promise<LostWindow | undefined> {
  const memo = await database.collection(STEPS).findOne(stepKey(id, RESTORED_STEP), { session })
  return memo?.result ? (JSON.parse(memo.result) as LostWindow) : undefined
}

/** Spares a database that was never restored a read for each start. Outside the transaction, which would get a further shard. */
async function wasRestored(database: MongoDatabase): Promise<boolean> {
  const [looks, nowMs] = [foundEmptyAt, performance.now()]
  if (nowMs - (looks.get(database) ?? -LOOK_MS) < LOOK_MS) return false
  const isEmpty = (await database.collection(DOUBTS).findOne({})) === null
  if (isEmpty) looks.set(database, nowMs)
  return !isEmpty
}

function idOf(name: string): string {
  return hash('sha256', name, 'hex')
}
