/**
 * Undo of the acts on operations and calls, and the purge of the data that they kept.
 *
 * @module
 */

import { literals } from '../../connection/expressions.ts'
import { dependentDocuments } from '../../job/dependent-documents.ts'
import { JobRecords } from '../../job/document-access.ts'
import { type FormerCalls, type FormerJob, JOBS, STEPS, UNACCOUNTED } from '../../job/documents.ts'
import { holdsKey, isUnfinished, stepKey, stepRowOf } from '../../job/rows.ts'
import { unlistLeft } from '../../job/uncompensated-steps.ts'
import { happened, jobFields } from '../../job/update-expressions.ts'
import { UNDO, type UndoDocument } from '../../schema/undo-documents.ts'
import type { UndoDecision, Undoing } from './undo-checks.ts'

const OUTCOME = ['provisional', 'notApplied', 'outcomeVersion', 'outcome', 'finishedAt', 'expiresAt', 'purgeAt']
const WITHOUT_OUTCOME = Object.fromEntries(OUTCOME.map((name) => [name, '$$REMOVE']))

/** A claim and a look-up that makes an outcome final write the operation's document, so both conflict with the undo. (I1) */
export async function undoOnOperation(
  { database, session }: Undoing,
  kept: UndoDocument<FormerJob>,
): Promise<UndoDecision> {
  const { act, former } = kept
  const records = new JobRecords(database)
  const found = await records.read(kept.operation ?? '', session)
  const job = found?.job
  if (!holdsKey(found) || job?.life !== former.job.life || job.fence !== former.job.fence || former.wasHeld)
    return 'attempted'
  if (!isUnfinished(found) && found.provisional !== true) return 'outcomeRead'
  const count = job.eventCount - former.job.eventCount
  const events = job.events.slice(-count).map(({ event }) => event)
  if (events.includes('unaccounted')) return 'callListed'
  // The first entry is the act's own. Acts are undone newest first, so each `undone` cancels one later act.
  const later = count - 1 - 2 * events.filter((event) => event === 'undone').length
  if (later > 0 || (act !== 'operation.resolve' && found.token !== former.token)) return 'changed'
  return async () => {
    const { token, state, step } = former
    const { kind, payload, claims, failures, reason, leaseUntil, dueAt, signals } = former.job
    await records.updateIn(session, found._id, {
      ...WITHOUT_OUTCOME,
      ...literals({ token, state }),
      ...jobFields({ kind, claims, failures, reason, leaseUntil, dueAt, ...(payload !== undefined && { payload }) }),
      ...(signals !== undefined && jobFields({ signals })),
      ...happened('undone', act),
    })
    if (act === 'operation.resolve') await unlistLeft(database, session, found._id, job.createdAt)
    if (step?.effect === undefined) return
    const [steps, key] = [database.collection(STEPS), stepKey(found._id, step.name)]
    const present = await steps.findOne(key, { session })
    const request = (present && stepRowOf(present).effect?.request) ?? 'null'
    await steps.replaceOne(key, { ...step, effect: { ...step.effect, request } }, { session })
  }
}

export async function undoAccount(
  { database, session }: Undoing,
  { former }: UndoDocument<FormerCalls>,
): Promise<UndoDecision> {
  const calls = { _id: { $in: former.calls } }
  return () => database.collection(UNACCOUNTED).updateMany(calls, { $set: { accountedAt: null } }, { session })
}

/** After acts on these operations were purged: an outcome without an undo is final, and a finished call needs no request. */
export async function settleOperations({ database, session }: Undoing, ids: readonly string[]): Promise<void> {
  const records = database.collection(JOBS)
  const kept = await database
    .collection(UNDO)
    .find({ operation: { $in: ids } }, { session, projection: { subject: 1 } })
    .toArray()
  const subjects = kept.map(({ subject }) => subject)
  await records.updateMany(
    { _id: { $in: ids, $nin: subjects }, provisional: true },
    { $unset: { provisional: '' } },
    { session },
  )
  const isFinal = { _id: { $in: ids }, state: { $in: ['succeeded', 'rejected'] }, provisional: { $ne: true } }
  const final = await records.find(isFinal, { session, projection: { _id: 1 } }).toArray()
  await dependentDocuments(database).forgetRequests(
    final.map(({ _id }) => _id),
    session,
  )
  const done = { operation: { $in: ids }, _id: { $nin: subjects }, type: 'effect', state: 'done' }
  await database.collection(STEPS).updateMany(done, { $set: { 'effect.request': 'null' } }, { session })
}
