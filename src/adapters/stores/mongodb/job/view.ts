/**
 * Job view on MongoDB, from the snapshot of one transaction. Throws the driver's errors.
 *
 * Every step sets `steppedAt` before it commits, so it either is seen here or conflicts with the act's write.
 *
 * @module
 */

import type {
  FormerView,
  JobQuery,
  JobView,
  KeptAct,
  ListedCall,
  RefusedView,
  StepView,
  UndoableJobAct,
  View,
} from '../../../../contracts/store/job/job-view.ts'
import { isRunOf, runIdsOf } from '../../../../domain/stored/runs-per-key.ts'
import { stepViewOf } from '../../../../domain/stored/step-rows.ts'
import { refuseNewerFormat } from '../connection/errors.ts'
import type { MongoSession } from '../driver-types.ts'
import { UNDO, UNDO_FORMAT, type UndoDocument } from '../schema/undo-documents.ts'
import type { JobRecords } from './document-access.ts'
import { type FormerJob, LATEST, STEPS, type StepDocument, UNFINISHED } from './documents.ts'
import { hasNewerRun } from './refused-work-list.ts'
import { holdsKey, isHeld, isUnfinished, type ReadOperation, stepKey, stepRowOf, versionOf } from './rows.ts'
import { entriesOf, readEntries } from './unaccounted-provider-calls.ts'

export interface Reading {
  readonly records: JobRecords
  readonly session: MongoSession
}

const NO_JOB = { kind: null, version: 0, fence: 0, claims: 0, failures: 0, steppedAt: null, dueAt: null } as const

/** Also returns the documents of the view's jobs. */
export async function readView(
  reading: Reading,
  query: JobQuery,
): Promise<{ readonly view: View; readonly documents: readonly ReadOperation[] }> {
  const { records, session } = reading
  const { id, withRuns = false, providerKey } = query
  const newestRun = id !== undefined && (withRuns || query.withNewestRun) ? await newestRunOf(reading, id) : null
  const all = id === undefined ? [] : await readJobs(reading, id, withRuns ? newestRun : null)
  const own = all.find(({ _id }) => _id === id)
  const documents = all.filter((one) => !withRuns || one._id === newestRun || isUnfinished(one))
  const jobs: JobView[] = []
  for (const one of documents) jobs.push(await jobViewOf(reading, one, query))
  const ofJob = query.withListed === true && own?.job !== undefined ? entriesOf(own.job.life) : undefined
  const filter = providerKey === undefined ? ofJob : { providerKey }
  const entries = filter === undefined ? [] : await readEntries(records.database, filter, { session })
  const listed = entries.map(
    ({ _id: ref, operation, effect, providerKey: key, applied, cause = null, accountedAt }): ListedCall => {
      return {
        ref,
        id: operation,
        effect,
        providerKey: key,
        applied,
        cause,
        accountedAtMs: accountedAt?.getTime() ?? null,
      }
    },
  )
  const acts = query.withActs === true && id !== undefined ? await readActs(reading, id, query.steps ?? [], own) : []
  // A view without a document has no instant to compare, unless it has an act whose job is gone.
  const now = all[0]?.now ?? entries[0]?.now ?? (acts.length > 0 ? await records.database.now() : new Date(0))
  const version = own === undefined ? null : versionOf(own)
  return { view: { jobs, newestRun, version, listed, acts, nowMs: now.getTime() }, documents }
}

async function newestRunOf({ records, session }: Reading, id: string): Promise<string> {
  return (await records.database.collection(LATEST).findOne({ _id: id }, { session }))?.job ?? id
}

async function readJobs({ records, session }: Reading, id: string, newestRun: string | null): Promise<ReadOperation[]> {
  if (newestRun === null) return await records.readAll({ _id: id }, [], { session })
  const [$gte, $lte] = runIdsOf(id)
  const filter = { $or: [{ _id: { $in: [id, newestRun] } }, { _id: { $gte, $lte }, state: { $in: UNFINISHED } }] }
  return (await records.readAll(filter, [{ $sort: { _id: 1 } }], { session })).filter(({ _id }) => isRunOf(_id, id))
}

async function jobViewOf(reading: Reading, found: ReadOperation, query: JobQuery): Promise<JobView> {
  const { _id: id, token, state, job, now } = found
  const { kind, version, fence, claims, failures, steppedAt, dueAt } = job ?? NO_JOB
  const isDue = dueAt !== null && dueAt <= now
  return {
    id,
    kind,
    version,
    state,
    isProvisional: !isUnfinished(found) && found.provisional === true,
    isExpired: !holdsKey(found),
    isPrefetched: false,
    startedAtMs: job?.createdAt.getTime() ?? 0,
    owner: { token, fence, claims, failures, isHeld: isUnfinished(found) && isHeld(found), isDue },
    mayHaveSteps: steppedAt !== null,
    compensatesEarly: job?.compensatesEarly === true || job?.compensates === true,
    steps: job === undefined ? [] : await readSteps(reading, id, query),
    refused: await refusedViewOf(reading, found),
    rerun: job?.rerun ?? null,
    signals: { count: job?.signals ?? 0, late: job?.lateSignals ?? [] },
  }
}

async function readSteps({ records, session }: Reading, operation: string, query: JobQuery): Promise<StepView[]> {
  const { steps = [], withCalls = false } = query
  if (steps.length === 0 && !withCalls) return []
  const named = { _id: { $in: steps.map((name) => stepKey(operation, name)._id) } }
  const pipeline = [
    { $match: { operation, ...(withCalls ? { $or: [named, { type: 'effect' }] } : named) } },
    { $set: { result: { $cond: [{ $eq: ['$type', 'memo'] }, '$result', null] } } },
    { $unset: 'effect.request' },
    { $sort: { position: 1 } },
  ]
  const found = await records.database.collection(STEPS).aggregate<StepDocument>(pipeline, { session }).toArray()
  return found.map((step) => stepViewOf(stepRowOf(step)))
}

async function refusedViewOf({ records, session }: Reading, found: ReadOperation): Promise<RefusedView | null> {
  const { _id: id, job } = found
  if (job?.refused === undefined) return null
  return {
    state: job.refused.state,
    hasPayload: job.payload !== null,
    hasNewerRun: await hasNewerRun(records, session, { ...found, job }),
    keyId: (await records.database.collection(LATEST).findOne({ job: id }, { session }))?._id ?? id,
  }
}

async function readActs(
  { records, session }: Reading,
  id: string,
  steps: readonly string[],
  found: ReadOperation | undefined,
): Promise<KeptAct[]> {
  const filter = { subject: { $in: [id, ...steps.map((name) => stepKey(id, name)._id)] }, operation: id }
  const acts = records.database.collection(UNDO)
  const kept = await acts.find<UndoDocument<FormerJob | null>>(filter, { session, sort: { at: 1 } }).toArray()
  return kept.map((one) => {
    refuseNewerFormat('The state before the act', one, UNDO_FORMAT)
    return { ref: one._id, act: one.act as UndoableJobAct, atMs: one.at.getTime(), former: formerViewOf(one, found) }
  })
}

function formerViewOf(
  { act, former }: UndoDocument<FormerJob | null>,
  found: ReadOperation | undefined,
): FormerView | null {
  const job = found?.job
  if (former === null || job?.life !== former.job.life) return null
  // This includes the act's own entry, and those that the history has dropped.
  const count = job.eventCount - former.job.eventCount
  const events = job.events.slice(-count).map(({ event }) => event)
  return {
    fence: former.job.fence,
    token: act === 'operation.resolve' ? null : former.token,
    wasHeld: former.wasHeld,
    wasParked: former.state === 'parked',
    actor: former.actor,
    laterEvents: count - 1,
    laterUndos: events.filter((event) => event === 'undone').length,
    hasListed: events.includes('unaccounted'),
  }
}
