/**
 * State before repair: the former state, which an operator's act keeps for `undo`.
 *
 * @module
 */

import type { UndoableAct } from '../../../../contracts/store/admin/repair.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import type { MongoSession } from '../driver-types.ts'
import { UNDO, undoDocument } from '../schema/undo-documents.ts'
import type { FormerJob, StepDocument } from './documents.ts'
import { isHeld, type ReadJob } from './rows.ts'

/** @param call - Set for `effect.resolve`: the effect before the act, and who acts. */
export async function remember(
  database: MongoDatabase,
  session: MongoSession,
  act: UndoableAct,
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

export function withoutRequest(step: StepDocument): StepDocument {
  return { ...step, effect: step.effect && { ...step.effect, request: 'null' } }
}
