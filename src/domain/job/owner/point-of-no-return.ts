/**
 * Point of no return: what happens in place of a compensation, after a final step of the operation or of a job below it.
 *
 * Every compensation asks here first. By then its replay has settled each call in doubt, so a final step is either done or not applied.
 *
 * @module
 */

import { REJECTION_STEP } from '../../../contracts/store/job/step-formats.ts'
import { OnceError } from '../../../shared/errors.ts'
import {
  AFTER_FINAL_CHILD,
  AFTER_FINAL_STEP,
  AFTER_LOST_COMMITS,
  isLostCommitsReason,
} from '../../../shared/final-step-reasons.ts'
import { cancelJob, voidCancel } from '../../act/cancel.ts'
import { EffectRefused } from '../../effect/refused-error.ts'
import { readStep, untilAnswered } from '../../effect/step-writes.ts'
import { isCancelled } from '../../stored/cancel-flag.ts'
import { hasFinalSteps } from '../../stored/kind-notes.ts'
import { BELOW_MARK, FINAL_MARK, hasMark, PASSED_MARK } from '../../stored/marks.ts'
import type { OwnerStore } from '../encryption/owner-engine.ts'
import { jobWithMarks, unlessBusy } from '../family/marks-of-job.ts'
import { outcomeOfCancelledJob } from '../step/cancelled-outcome.ts'
import { hasPassedFinalStep } from '../step/final-step.ts'
import type { OpRun } from '../step/op-run.ts'
import { EndingPostponed } from './ending-postponed.ts'
import { releaseAfterRefusal } from './provider-refusal.ts'
import { reportVoidCancel } from './warnings.ts'

/** How soon a parent looks again at a child that settles its final step, milliseconds. */
const CHILD_LOOK_MS = 2_000
/** Each look at a child takes a connection. */
const LOOKS_MAX = 4

/** `open`: it has begun a final step, and only its own replay can tell the result. `early`: it is unfinished, and has begun none. */
type ChildState = 'clear' | 'early' | 'open' | 'final'

/**
 * @param rejection - `outside`: by a cancel, or by an earlier attempt that has given up. The operation can then still go on.
 * @throws {EndingPostponed} {OnceError} STEP_CHANGED.
 */
export async function refuseReturn<Tx>(run: OpRun<Tx>, rejection: 'own' | 'outside' | 'stored'): Promise<void> {
  const { port, settings, uncaught } = run
  if (hasPassedFinalStep(port.held)) {
    if (rejection === 'outside') throw await goingOn(run)
    // With this reason, a redrive sends the refused call again.
    const refusal = uncaught instanceof EffectRefused ? releaseAfterRefusal(uncaught, settings, port.held) : undefined
    throw new EndingPostponed(refusal?.reason ?? AFTER_FINAL_STEP, null)
  }
  const { notes } = port.held
  if (rejection !== 'stored') {
    if (notes.hasMark(FINAL_MARK) && !notes.knowsFinalStep) await refuseFormerCode(run)
    if (port.held.lostWindow !== undefined) await refuseAfterLostCommits(run)
  }
  // A fail-over may have lost the mark, while the child has restored its own steps.
  if (notes.hasMark(BELOW_MARK) || (run.children.length > 0 && (await isOfFinalKind(run))))
    await refuseAfterChildren(run)
}

/** During the deploy that adds `final`, a worker with the former code takes that step for an ordinary one. */
async function refuseFormerCode<Tx>({ port }: OpRun<Tx>): Promise<void> {
  const name = (await readStep(port, FINAL_MARK))?.result
  if (typeof name === 'string' && (await readStep(port, JSON.parse(name) as string)) === undefined) return
  throw new OnceError('STEP_CHANGED', 'a final step has begun, but the code ended without one')
}

function isOfFinalKind<Tx>({ engine, port, settings }: OpRun<Tx>): Promise<boolean> {
  return untilAnswered(port, () => hasFinalSteps(engine.store.jobs.controls, settings.kind))
}

/**
 * The lost run may have gone further than this one, for example with an approval that is lost too. A replay cannot see a final step
 * beyond its end, so the kind's earlier jobs tell whether there is one. A redrive is a person's word that it was not taken.
 */
async function refuseAfterLostCommits<Tx>(run: OpRun<Tx>): Promise<void> {
  const { engine, port } = run
  if (!port.held.notes.knowsFinalStep && !(await isOfFinalKind(run))) return
  const history = await untilAnswered(port, () => engine.store.jobs.history(port.operationId))
  const parkedAt = history.findIndex(({ detail }) => isLostCommitsReason(detail))
  if (parkedAt < 0 || !history.slice(parkedAt).some(({ event }) => event === 'redriven'))
    throw new EndingPostponed(AFTER_LOST_COMMITS, null)
}

/** A child may have begun its final step after this attempt read its marks. None can after the rejection is stored. */
export async function refuseAfterLateChild<Tx>(run: OpRun<Tx>): Promise<void> {
  if (run.children.length > 0 && (await readStep(run.port, BELOW_MARK)) !== undefined) await refuseAfterChildren(run)
}

/** Takes a cancel back. The next attempt goes forward, because this one may have halted its handler. */
export async function goingOn<Tx>({ engine, port, claimed }: OpRun<Tx>): Promise<EndingPostponed> {
  if (!isCancelled(claimed.job)) return new EndingPostponed('its final step is done, so it goes on', 0)
  await untilAnswered(port, async () => unlessBusy(await voidCancel(engine.store.jobs, port.operationId)))
  reportVoidCancel(engine.reporter, port.operationId)
  return new EndingPostponed('its final step is done, so its cancel is void', 0)
}

async function refuseAfterChildren<Tx>({ engine, port, children }: OpRun<Tx>): Promise<void> {
  const { jobs } = engine.store
  const found: Record<ChildState, string[]> = { clear: [], early: [], open: [], final: [] }
  for (const started of children) {
    for await (const runs of started.runs()) {
      for (let from = 0; from < runs.length; from += LOOKS_MAX) {
        const ids = runs.slice(from, from + LOOKS_MAX).map((child) => child?.id)
        const states = await untilAnswered(port, () => Promise.all(ids.map((id) => stateOfChild(jobs, id))))
        for (const [at, state] of states.entries()) found[state].push(ids[at] ?? '')
      }
    }
  }
  if (found.open.length + found.final.length === 0) return
  // No compensation stops the other children while the parent waits or is parked, so they would go on to pay.
  for (const id of [...found.open, ...found.early])
    await cancelJob(jobs, { id, withRuns: false, outcome: outcomeOfCancelledJob(port.retentionMs) })
  if (found.final.length > 0) throw new EndingPostponed(AFTER_FINAL_CHILD, null)
  throw new EndingPostponed('it waits for a child that has begun a final step', CHILD_LOOK_MS)
}

/** A child that is gone, or whose doubt stays, counts as final. */
async function stateOfChild<Tx>(jobs: OwnerStore<Tx>['jobs'], id: string | undefined): Promise<ChildState> {
  const child = id === undefined ? undefined : await jobWithMarks(jobs, id)
  if (child === undefined || hasMark(child.steps, PASSED_MARK)) return 'final'
  const { state, steps } = child
  const hasBelow = hasMark(steps, BELOW_MARK)
  const isUndone = state === 'rejected' || (hasMark(steps, REJECTION_STEP) && !hasBelow)
  if (isUndone) return 'clear'
  if (!hasBelow && !hasMark(steps, FINAL_MARK)) return state === 'succeeded' ? 'clear' : 'early'
  if (state !== 'succeeded') {
    // An `unknown` child that is due still asks its provider.
    const needsPerson = isCancelled(child) && state !== 'processing' && (await jobs.find(child.id))?.dueInMs === null
    return needsPerson ? 'final' : 'open'
  }
  // Its handler has gone on after the step had failed, unless an operator has stored that success.
  const history = await jobs.history(child.id)
  return hasBelow || history.some(({ event, detail }) => event === 'resolved' && detail === state) ? 'final' : 'clear'
}
