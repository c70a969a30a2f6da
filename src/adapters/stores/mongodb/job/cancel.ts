/**
 * Cancelling, in a transaction that may be the caller's.
 *
 * Every step sets `steppedAt` before it commits, so it either is seen here or conflicts. The next takeover waits for a step that
 * is still committing (./steps.ts).
 *
 * @module
 */

import type { Cancel, CancelAnswer } from '../../../../contracts/store/job/cancel.ts'
import { answerOfRuns, isCancelled, whileCancelling } from '../../../../contracts/store/rules/cancel.ts'
import { isRunOf, runIdsOf } from '../../../../contracts/store/rules/job-runs-per-key.ts'
import { withheldStepRows } from '../../../../contracts/store/rules/step-row-transitions.ts'
import { literal } from '../connection/expressions.ts'
import type { MongoSession } from '../driver-types.ts'
import { audit } from '../schema/audit-log-documents.ts'
import type { JobRecords } from './document-access.ts'
import { LATEST, STEPS, type StepDocument, UNFINISHED } from './documents.ts'
import { unlistRefused } from './refused-work-list.ts'
import {
  hasChanged,
  holdsKey,
  isHeld,
  isUnfinished,
  type ReadOperation,
  stepDocumentOf,
  stepKey,
  stepRowOf,
} from './rows.ts'
import { dueNow, finishedWith, happened, jobFields } from './update-expressions.ts'

/** Throws the driver's errors. */
export async function cancelIn(records: JobRecords, session: MongoSession, cancel: Cancel): Promise<CancelAnswer> {
  const answers: CancelAnswer[] = []
  const named = await namedBy(records, session, cancel)
  if (named.some((found) => found._id === cancel.id && hasChanged(found, cancel.act))) return 'busy'
  for (const found of named) {
    const { kind, refused, rerun } = found.job ?? {}
    if (cancel.onlyJobs === true && typeof kind !== 'string') continue
    if (rerun !== undefined) {
      const act = cancel.act && { ...cancel.act, ifVersion: undefined }
      answers.push(await cancelIn(records, session, { ...cancel, id: rerun, withRuns: false, act }))
    } else if (refused !== undefined || holdsKey(found)) answers.push(await cancelOne(records, session, found, cancel))
  }
  return answerOfRuns(answers)
}

/** The newest run, and the unfinished ones before it. */
async function namedBy(records: JobRecords, session: MongoSession, { id, withRuns }: Cancel): Promise<ReadOperation[]> {
  const latest = withRuns ? await records.database.collection(LATEST).findOne({ _id: id }, { session }) : null
  const newest = latest?.job ?? id
  const [$gte, $lte] = runIdsOf(id)
  const runs = withRuns ? [{ _id: { $gte, $lte }, state: { $in: UNFINISHED } }] : []
  const found = await records.readAll({ $or: [{ _id: newest }, ...runs] }, [], { session })
  return found.filter(({ _id }) => isRunOf(_id, id))
}

async function cancelOne(
  records: JobRecords,
  session: MongoSession,
  found: ReadOperation,
  { outcome, act, dryRun, withholds }: Cancel,
): Promise<CancelAnswer> {
  if (!isUnfinished(found)) {
    if (dryRun !== true) await unlistRefused(records, session, found, act)
    return isCancelled(found.job) && found.state === 'rejected' && found.provisional !== true ? 'cancelled' : 'decided'
  }
  const { _id: id, scope, fingerprint, state, job } = found
  if (withholds === true && dryRun !== true) {
    if (isCancelled(job) && isHeld(found)) return 'busy'
    await withhold(records, session, found, act)
  }
  if (isCancelled(job)) return whileCancelling(job)
  const answer = job.steppedAt === null ? 'cancelled' : whileCancelling(job)
  if (dryRun === true) return answer
  const next =
    answer === 'cancelled'
      ? finishedWith({ ...outcome, id, scope, fingerprint })
      : { ...dueNow(), token: literal(outcome.token), ...jobFields({ claims: 0, failures: 0, reason: null }) }
  await records.updateIn(session, id, { ...next, ...jobFields({ version: -job.version }), ...happened('cancelled') })
  if (act !== undefined) {
    const { actor, reason } = act
    const entry = { act: 'operation.cancel', subject: id, actor, reason, detail: JSON.stringify({ operation: state }) }
    await audit(records.database, session, [entry])
  }
  return answer
}

async function withhold(
  records: JobRecords,
  session: MongoSession,
  { _id: id, now }: ReadOperation,
  act: Cancel['act'],
): Promise<void> {
  const steps = records.database.collection(STEPS)
  const stored = await steps.find<StepDocument>({ operation: id }, { session }).toArray()
  // The new revision makes this transaction conflict with a claim.
  await records.updateIn(session, id, {})
  for (const step of withheldStepRows(stored.map(stepRowOf), now.getTime())) {
    const key = stepKey(id, step.name)
    await steps.replaceOne(key, stepDocumentOf(id, step), { session })
    if (act === undefined) continue
    await audit(records.database, session, [
      { act: 'effect.withhold', subject: key._id, actor: act.actor, reason: act.reason },
    ])
  }
}
