/**
 * State before repair: the former state, which an operator's act keeps for `undo`. The functions throw the driver's errors.
 *
 * @module
 */

import type { WriteOf } from '../../../../contracts/store/job/job-changes.ts'
import type { UndoableJobAct } from '../../../../contracts/store/job/job-view.ts'
import { changedCallRow } from '../../../../domain/stored/step-rows.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { literals } from '../connection/expressions.ts'
import type { Document, MongoSession } from '../driver-types.ts'
import { UNDO, type UndoDocument, undoDocument } from '../schema/undo-documents.ts'
import { type FormerJob, STEPS, type StepDocument } from './documents.ts'
import { isHeld, isUnfinished, type ReadJob, type ReadLeased, stepDocumentOf, stepKey, stepRowOf } from './rows.ts'
import { unlistLeft } from './uncompensated-steps.ts'
import { jobFields } from './update-expressions.ts'

const OUTCOME = ['provisional', 'notApplied', 'outcomeVersion', 'outcome', 'finishedAt', 'expiresAt', 'purgeAt']
const WITHOUT_OUTCOME = Object.fromEntries(OUTCOME.map((name) => [name, '$$REMOVE']))

/** @param call - Set for `effect.resolve`: the effect before the act, and who acts. */
export async function remember(
  database: MongoDatabase,
  session: MongoSession,
  act: UndoableJobAct,
  found: ReadJob,
  call?: { readonly step: StepDocument; readonly actor: string },
): Promise<void> {
  const { events: _events, payload, ...job } = found.job
  const { token, state } = found
  const wasHeld = isHeld(found)
  const former: FormerJob =
    call === undefined
      ? { token, state, wasHeld, job: { ...job, payload }, actor: null }
      : { token, state, wasHeld, job, step: withoutRequest(call.step), actor: wasHeld ? null : call.actor }
  const document = undoDocument(act, call?.step._id ?? found._id, former, found.now, found._id)
  await database.collection(UNDO).insertOne(document, { session })
}

export async function amend(
  database: MongoDatabase,
  session: MongoSession,
  { ref: _id, makesDue, call }: WriteOf<'amend'>,
  now: Date,
): Promise<void> {
  const { job, step } = await formerOf(database, session, _id)
  const due = {
    'former.state': 'processing',
    'former.job.leaseUntil': null,
    'former.job.dueAt': job.kind === null ? null : now,
  }
  const proven = step && call && stepDocumentOf(step.operation, changedCallRow(stepRowOf(step), call, now.getTime()))
  const $set = { ...(makesDue && due), ...(proven && { 'former.actor': null, 'former.step': proven }) }
  if (Object.keys($set).length > 0) await database.collection(UNDO).updateOne({ _id }, { $set }, { session })
}

/**
 * Returns the fields of the job's document. A claim and a look-up that makes an outcome final write it too, so both conflict with the
 * undo. (I1)
 */
export async function restore(
  database: MongoDatabase,
  session: MongoSession,
  _id: string,
  found: ReadLeased,
): Promise<Document> {
  const { token, state, step, job } = await formerOf(database, session, _id)
  const { kind, payload, claims, failures, reason, leaseUntil, dueAt, signals } = job
  await database.collection(UNDO).deleteOne({ _id }, { session })
  if (!isUnfinished(found)) await unlistLeft(database, session, found._id, found.job.createdAt)
  if (step?.effect !== undefined) {
    const [steps, key] = [database.collection(STEPS), stepKey(found._id, step.name)]
    const request = (await steps.findOne(key, { session }))?.effect?.request ?? 'null'
    await steps.replaceOne(key, { ...step, effect: { ...step.effect, request } }, { session })
  }
  return {
    ...WITHOUT_OUTCOME,
    ...literals({ token, state }),
    ...jobFields({ kind, claims, failures, reason, leaseUntil, dueAt, ...(payload !== undefined && { payload }) }),
    ...(signals !== undefined && jobFields({ signals })),
  }
}

async function formerOf(database: MongoDatabase, session: MongoSession, _id: string): Promise<FormerJob> {
  return ((await database.collection(UNDO).findOne({ _id }, { session })) as UndoDocument<FormerJob>).former
}

function withoutRequest(step: StepDocument): StepDocument {
  return { ...step, effect: step.effect && { ...step.effect, request: 'null' } }
}
