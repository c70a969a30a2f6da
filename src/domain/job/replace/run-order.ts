/**
 * Run order: a run of `latest` begins after all older runs of its key have ended, so the newest payload is applied last. (SC52)
 *
 * The end of a job sends no statement to wake its successor. The waiting run is due when the older one is, and the store does
 * not hand it out while that one is held. An operator or a webhook can act at any time, so it also looks at growing intervals.
 *
 * @module
 */

import type { JobRecord, JobStore } from '../../../contracts/store/job/job-store.ts'
import { RESTORED_STEP } from '../../../contracts/store/job/lost-window.ts'
import type { RunWait } from '../../../contracts/store/job/runs-per-key.ts'
import type { Store } from '../../../contracts/store/store.ts'
import { identify } from '../../operation/identity.ts'
import { isCancelled } from '../../stored/cancel-flag.ts'
import { mayBeLaterRun } from '../../stored/runs-per-key.ts'
import { cancelSuperseded, endSuperseded, type OfKind } from './superseded.ts'

/** `outdated`: the run itself was ended or cancelled. */
export type RunDecision = 'begin' | 'outdated' | RunWait

/** A waiting run looks again after half of its age, within these bounds. */
const LOOK = { minMs: 500, maxMs: 30_000 }

/** The id of the job's key, if the job is a run of `latest` that has to ask for its turn. Needs no statement. */
export function keyIdOfRun(job: JobRecord, key: string): string | undefined {
  if (isCancelled(job)) return undefined
  if (job.run?.hasRuns === true) return job.id
  const isBehind = typeof job.behind === 'string'
  if (key === '' || !(isBehind || mayBeLaterRun(job.id))) return undefined
  const { id } = identify(JSON.parse(job.scope) as string[], key)
  return isBehind || id !== job.id ? id : undefined
}

/** Ends or cancels the older runs, unless they have to finish. */
export async function takeTurn<Tx>(
  store: Store<Tx>,
  ofKind: OfKind,
  job: JobRecord,
  keyId: string,
): Promise<RunDecision> {
  const ids = await store.jobs.runs.ofKey(keyId)
  const place = ids.indexOf(job.id)
  const [older, newer] = place < 0 ? [[], []] : [ids.slice(0, place), ids.slice(place + 1)]
  // Release 0.2.0 gave its runs random ids.
  if (typeof job.behind === 'string' && !ids.includes(job.behind)) older.push(job.behind)
  for (const by of newer) {
    if (await hasOvertaken(store, by)) return await giveWay(store.jobs, ofKind, job, by)
  }
  const left: JobRecord[] = []
  for (const id of older) {
    const kept = await endOlder(store, ofKind, id, job)
    if (kept !== undefined) left.push(kept)
  }
  const awaited = left.find(({ leaseLeftMs }) => leaseLeftMs !== null) ?? left[0]
  return awaited === undefined ? 'begin' : waitFor(awaited, job)
}

/** @returns the older run if it is still unfinished. */
async function endOlder<Tx>(
  { jobs, operations }: Store<Tx>,
  ofKind: OfKind,
  id: string,
  newer: JobRecord,
): Promise<JobRecord | undefined> {
  const find = async () => {
    const found = await jobs.find(id)
    if (found !== undefined) return found
    // The look-up makes an operator's outcome final. Otherwise an undo would let the older run continue.
    await operations.lookup(id)
    return await jobs.find(id)
  }
  const job = await find()
  // Another kind may have taken the key after its first run has expired.
  if (job?.kind !== newer.kind) return undefined
  if (job.leaseLeftMs !== null) return job
  const superseded = { job, steps: await jobs.steps(id, { mayLeaveOut: true }) }
  await endSuperseded(jobs, ofKind, superseded, { by: newer.id, mayFinish: true, ifToken: job.token })
  return await find()
}

/** Release 0.3.0 may have begun a run although older ones were left. */
async function hasOvertaken<Tx>({ jobs, operations }: Store<Tx>, id: string): Promise<boolean> {
  const hasSteps = (await jobs.steps(id, { mayLeaveOut: true })).some(({ name }) => name !== RESTORED_STEP)
  return hasSteps || (await operations.lookup(id))?.state === 'succeeded'
}

/** An overtaken run must take no new step. Only its compensation may continue. */
async function giveWay<Tx>(jobs: JobStore<Tx>, ofKind: OfKind, job: JobRecord, by: string): Promise<RunDecision> {
  const superseded = { job, steps: await jobs.steps(job.id, { mayLeaveOut: true }) }
  const answer = await endSuperseded(jobs, ofKind, superseded, { by, mayFinish: false })
  if (answer === 'kept') await cancelSuperseded(jobs, ofKind, job.id)
  return 'outdated'
}

function waitFor({ id, leaseLeftMs, dueInMs }: JobRecord, { ageMs, reason }: JobRecord): RunWait {
  const next = { behind: id, dueInMs: 0, reason: `next after the older run ${id}` }
  // If a due run is still not claimed at the second look, it is locked or has no worker.
  if (leaseLeftMs !== null || (dueInMs === 0 && reason !== next.reason)) return next
  const lookInMs = Math.min(Math.max(ageMs / 2, LOOK.minMs), LOOK.maxMs)
  const waitMs = dueInMs === null || dueInMs === 0 ? lookInMs : Math.min(lookInMs, dueInMs)
  return { behind: id, dueInMs: Math.ceil(waitMs), reason: `waits for the older run ${id}` }
}
