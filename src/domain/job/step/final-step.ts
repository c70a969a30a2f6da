/**
 * Final step: the marks around a step with `final: true`. ../owner/point-of-no-return.ts acts on them.
 *
 * A child stores its own mark first, and then marks each job above it unless that one is being rejected. A parent stores its rejection
 * first, and then looks for that mark. So either the child does not take the step, or the parent learns of it.
 *
 * @module
 */

import type { Family } from '../../../contracts/store/job/family.ts'
import type { Decision } from '../../../contracts/store/job/job-changes.ts'
import type { View } from '../../../contracts/store/job/job-view.ts'
import { nextTurn } from '../../../shared/fake-timer-safe-waits.ts'
import { cancelJob } from '../../act/cancel.ts'
import { hasOutcome, isSurelyRejecting, liveJob } from '../../act/job-facts.ts'
import { type EffectPort, untilAnswered, writeStep } from '../../effect/step-writes.ts'
import type { HeldLease } from '../../lease/lease.ts'
import { isLivingParent } from '../../stored/causes.ts'
import { noteFinalSteps } from '../../stored/kind-notes.ts'
import { BELOW_MARK, FINAL_MARK, hasMark, markRow, PASSED_MARK } from '../../stored/marks.ts'
import type { OwnerEngine } from '../encryption/owner-engine.ts'
import { queryOfMarks, unlessBusy } from '../family/marks-of-job.ts'
import type { LeaseSettings } from '../options.ts'
import type { StepAdmission } from './admission.ts'
import { outcomeOfCancelledJob } from './cancelled-outcome.ts'

/** The parts of ./op-run.ts that a final step needs. */
interface Run<Tx> {
  readonly engine: OwnerEngine<Tx>
  readonly port: EffectPort
  readonly settings: LeaseSettings
  readonly admission: StepAdmission
  readonly history: { readonly isOfCompensation: boolean }
  readonly family: Family | undefined
}

export function hasPassedFinalStep({ notes }: HeldLease): boolean {
  return notes.hasMark(PASSED_MARK)
}

/** @returns whether the step is final. Call it before the step starts, because a replay may end there. */
export function noteFinal<Tx>({ history, port }: Run<Tx>, option: boolean | undefined): boolean {
  if (option !== true || history.isOfCompensation) return false
  port.held.notes.reachedFinalStep()
  return true
}

/** @param isHalted - The step only replays, or settles its doubt. */
export async function beginFinalStep<Tx>(run: Run<Tx>, name: string, isHalted: boolean): Promise<void> {
  const { engine, port, admission } = run
  if (hasPassedFinalStep(port.held)) return
  await storeMark(run, FINAL_MARK, JSON.stringify(name))
  try {
    await untilAnswered(port, () => noteFinalSteps(engine.store.jobs.controls, run.settings.kind))
    if (!(await untilAnswered(port, () => markAncestors(run))) && !isHalted)
      await cancelChild(engine, port.held, port.retentionMs)
  } catch (error) {
    throw admission.suspend(error)
  }
}

/** Call it before the handler gets the result. After a crash in between, the replay of the stored step comes here again. */
export function passFinalStep<Tx>(run: Run<Tx>): Promise<void> {
  return storeMark(run, PASSED_MARK)
}

export function watchIfFinal<T>(
  held: HeldLease,
  options: { readonly final?: unknown } | undefined,
  step: Promise<T>,
): Promise<T> {
  if (options?.final === true) held.notes.finalStepRuns(step)
  return step
}

/**
 * A replay after a cancel closes each call that was not applied. A final step in a parallel branch may still void that cancel, so
 * this waits for it, and halts the handler before the call if the operation goes on or stays in doubt.
 */
export async function awaitFinalSteps<Tx>({ port, admission }: Run<Tx>): Promise<void> {
  await nextTurn()
  await port.held.notes.finalStepsEnded()
  admission.check()
  if (hasPassedFinalStep(port.held)) throw admission.halt as Error
}

/** Ends the lease of a child whose parent does not go on, unless the child has passed a final step. @throws {OnceError} LEASE_LOST */
export async function cancelChild<Tx>({ store }: OwnerEngine<Tx>, held: HeldLease, retentionMs: number): Promise<void> {
  const cancel = { id: held.lease.id, withRuns: false, outcome: outcomeOfCancelledJob(retentionMs) }
  if (unlessBusy(await cancelJob(store.jobs, cancel)) === 'decided') return
  held.lose('its parent is cancelled')
  held.check()
}

async function storeMark<Tx>({ port, admission }: Run<Tx>, mark: string, result: string | null = null): Promise<void> {
  if (port.held.notes.hasMark(mark)) return
  // The handler must not take this error for a failure of its step.
  await writeStep(port, { ...markRow(mark), result }).catch((error: unknown) => {
    throw admission.suspend(error)
  })
  port.held.notes.marked(mark)
}

/** @returns false if a job above is being rejected. */
async function markAncestors<Tx>({ engine, family }: Run<Tx>): Promise<boolean> {
  const { jobs } = engine.store
  const seen = new Set<string>()
  for (let below = family; below?.parentStartMs !== undefined && !seen.has(below.parent ?? '');) {
    const [parent] = await jobs.families.members([below.parent ?? ''])
    if (parent === undefined || !isLivingParent(parent, below)) break
    const { found, kind } = unlessBusy(await jobs.change(queryOfMarks(parent.id), decideMark))
    if (kind !== undefined) await noteFinalSteps(jobs.controls, kind)
    if (found !== 'marked') return found === 'last'
    seen.add(parent.id)
    below = parent.family
  }
  return true
}

/** `kind` is set if the job has got its mark now. */
function decideMark(view: View): Decision<{ found: 'marked' | 'last' | 'rejecting'; kind?: string | null }> {
  const job = liveJob(view)
  if (job === undefined || hasOutcome(job) || hasMark(job.steps, PASSED_MARK)) return { answer: { found: 'last' } }
  if (isSurelyRejecting(job)) return { answer: { found: 'rejecting' } }
  // Its own final step has marked the jobs above it, and may void their cancel for its children too.
  const found = hasMark(job.steps, FINAL_MARK) ? 'last' : 'marked'
  if (hasMark(job.steps, BELOW_MARK)) return { answer: { found } }
  const { name, resultVersion } = markRow(BELOW_MARK)
  return { answer: { found, kind: job.kind }, jobs: [{ id: job.id, writes: [{ do: 'addMark', name, resultVersion }] }] }
}
