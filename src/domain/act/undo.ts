/**
 * Undo: takes an operator's act on a job back, unless later work depends on it. It never takes back an outcome that a look-up has
 * returned, because that look-up has made the outcome final. (I1, I16)
 *
 * @module
 */

import { UNDO_MS, type UndoAnswer } from '../../contracts/store/admin/repair.ts'
import type { Act, PartAct } from '../../contracts/store/admin-act.ts'
import { type Changing, type Decision, type Write } from '../../contracts/store/job/job-changes.ts'
import type { UndoableJobAct, View } from '../../contracts/store/job/job-view.ts'
import { hasOutcome, liveJob } from './job-facts.ts'
import { audited, perform } from './perform.ts'

/**
 * Undoes the newest such act. Without `by` it only answers.
 *
 * @param subject - An id, or `ID/NAME` for `effect.resolve`.
 */
export function undoOnJob(jobs: Changing, act: UndoableJobAct, subject: string, by?: PartAct): Promise<UndoAnswer> {
  const [id, ...name] = subject.split('/')
  const query = { doing: 'undoing an act', id, steps: name.length === 0 ? [] : [name.join('/')], withActs: true }
  const how = { ifVersion: by?.seen?.version, dryRun: by === undefined }
  return perform(jobs, query, (view) => decideUndo(view, act, subject, by), how)
}

function decideUndo(view: View, act: UndoableJobAct, subject: string, by: Act | undefined): Decision<UndoAnswer> {
  const kept = view.acts.findLast((one) => one.act === act && one.atMs > view.nowMs - UNDO_MS)
  if (kept === undefined) return { answer: 'notFound' }
  const { ref, former } = kept
  const job = liveJob(view)
  // An owner may have read the proof that came during its lease.
  if (job === undefined || former?.fence !== job.owner.fence || former.wasHeld) return { answer: 'attempted' }
  if (hasOutcome(job) && !job.isProvisional) return { answer: 'outcomeRead' }
  if (former.hasListed) return { answer: 'callListed' }
  // Acts are undone newest first, so each `undone` cancels one later act.
  const hasLaterAct = former.laterEvents > 2 * former.laterUndos
  if (hasLaterAct || (former.token ?? job.owner.token) !== job.owner.token) return { answer: 'changed' }
  const writes: Write[] = [
    { do: 'restore', ref },
    { do: 'log', event: 'undone', detail: act },
  ]
  return { answer: 'undone', jobs: [{ id: job.id, writes }], audit: audited(by, `${act}.undo`, subject) }
}
