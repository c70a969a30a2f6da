/**
 * The entry of a refused job, as operators see it and act on it.
 *
 * Earlier releases listed a job as able to run again although a compensation had undone what no step of it did. Their rows do not say which
 * step a compensation belongs to, so such a job counts as half done unless each of its compensating steps has a step to undo.
 *
 * @module
 */

import type { RefusedEntry } from '../../contracts/store/effect/refused-work.ts'
import type { JobStore } from '../../contracts/store/job/job-store.ts'
import { REJECTION_POSITION, REJECTION_STEP } from '../../contracts/store/job/step-formats.ts'

type Jobs = Pick<JobStore<unknown>, 'refused' | 'steps'>

/** @param withRuns - As in `RefusedWork.find`. */
export async function refusedEntry(jobs: Jobs, id: string, withRuns?: boolean): Promise<RefusedEntry | undefined> {
  const entry = await jobs.refused.find(id, withRuns)
  if (entry === undefined || entry.state === 'half-done') return entry
  const steps = await jobs.steps(entry.id, { mayBeStale: true, mayLeaveOut: true })
  // Today's owners give the rejection that verdict if all its works belong to steps.
  if (!steps.some(({ name, verdict }) => name === REJECTION_STEP && verdict !== 'settled')) return entry
  const done = steps.filter(({ type, state }) => type !== 'memo' && state === 'done')
  const own = done.filter(({ position }) => position < REJECTION_POSITION).length
  return own > 0 && done.length - own <= own ? entry : { ...entry, state: 'half-done' }
}
