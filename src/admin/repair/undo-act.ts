/**
 * Undo act: sends the undo of an act to the code that decides about its subject.
 *
 * @module
 */

import type { UndoAnswer, UndoableMessageAct } from '../../contracts/store/admin/repair.ts'
import type { PartAct } from '../../contracts/store/admin-act.ts'
import type { UndoableJobAct } from '../../contracts/store/job/job-view.ts'
import type { Store } from '../../contracts/store/store.ts'
import { undoAccount } from '../../domain/act/account.ts'
import { undoOnJob } from '../../domain/act/undo.ts'

/** The subject of `effect.account` is the provider's key. */
export type UndoableAct = UndoableJobAct | UndoableMessageAct | 'effect.account'

/** Without `by` it changes nothing, and only gives the answer. */
export async function undoAct(
  store: Store<unknown>,
  act: UndoableAct,
  subject: string,
  by?: PartAct,
): Promise<UndoAnswer> {
  const { jobs, repairs } = store
  if (isOnMessage(act)) return (await repairs?.undo(act, subject, by)) ?? 'notFound'
  return await (act === 'effect.account' ? undoAccount(jobs, subject, by) : undoOnJob(jobs, act, subject, by))
}

function isOnMessage(act: UndoableAct): act is UndoableMessageAct {
  return act.startsWith('outbox.') || act.startsWith('inbox.')
}
