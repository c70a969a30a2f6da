/**
 * A signal, in a transaction that may be the caller's. It writes the job's document, so it conflicts with a time-out, a cancel
 * and an outcome.
 *
 * @module
 */

import { REJECTION_STEP } from '../../../../contracts/store/job/job-store.ts'
import type { Signal, Signalled } from '../../../../contracts/store/job/signal.ts'
import { answerToSignal, isKnownLate, signalRow } from '../../../../contracts/store/rules/signal-answer.ts'
import { signalName } from '../../../../contracts/store/rules/wait-names.ts'
import type { MongoSession } from '../driver-types.ts'
import { audit } from '../schema/audit-log-documents.ts'
import type { JobRecords } from './document-access.ts'
import { LATEST, STEPS } from './documents.ts'
import { awaitedBy, hasChanged, holdsKey, isUnfinished, stepDocumentOf, stepKey, stepRowOf } from './rows.ts'
import { hasLeftCall } from './uncompensated-steps.ts'
import { dueIn, happened, jobFields } from './update-expressions.ts'

/** Throws the driver's errors. */
export async function signalIn(records: JobRecords, session: MongoSession, signal: Signal): Promise<Signalled> {
  const answer = await storeSignal(records, session, signal)
  const isListed = answer === 'ended' && signal.isPayment === true && (await hasLeftCall(records, session, signal.id))
  return isListed ? 'listed' : answer
}

async function storeSignal(records: JobRecords, session: MongoSession, signal: Signal): Promise<Signalled> {
  const { database } = records
  const { id, kind, name, act } = signal
  const end = signalName(name)
  const found = await records.read(id, session)
  const newestRun = (await database.collection(LATEST).findOne({ _id: id }, { session }))?.job ?? id
  if (!holdsKey(found) || found.job?.kind !== kind) return answerToSignal(signal, undefined, newestRun)
  if (hasChanged(found, act)) return 'busy'
  const { job, state, now } = found
  const filter = { operation: id, _id: { $in: [name, end, REJECTION_STEP].map((step) => stepKey(id, step)._id) } }
  const rows = await database.collection(STEPS).find(filter, { session }).toArray()
  const steps = new Map(rows.map((row) => [row.name, stepRowOf(row)]))
  const answer = answerToSignal(signal, { ...job, state, steps }, newestRun)
  if (signal.dryRun === true || typeof answer !== 'string') return answer
  // The sender acts on an operator's outcome, so no undo may follow.
  if (!isUnfinished(found) && found.provisional === true)
    await records.updateIn(session, id, { provisional: '$$REMOVE' })
  if (answer === 'ended' && isUnfinished(found) && !isKnownLate(name, job))
    await records.updateIn(session, id, jobFields({ lateSignals: [...(job.lateSignals ?? []), name] }))
  if (answer !== 'delivered' && answer !== 'early') return answer
  await records.updateIn(session, id, {
    ...jobFields({
      signals: (job.signals ?? 0) + 1,
      hasLeft: true,
      steppedAt: now,
      isResolved: job.leaseUntil !== null,
    }),
    ...(awaitedBy(job) === end && dueIn(0)),
    ...happened('resolved', end),
  })
  await database.collection(STEPS).insertOne(stepDocumentOf(id, signalRow(signal, BigInt(job.fence))), { session })
  if (act === undefined) return answer
  const { actor, reason } = act
  await audit(database, session, [{ act: 'operation.signal', subject: `${id}/${name}`, actor, reason }])
  return answer
}
