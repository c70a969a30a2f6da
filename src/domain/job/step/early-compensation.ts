/**
 * Early compensation: an `op.onRejected` before the first step, which undoes what the starter of the job has done.
 *
 * Only `whenCancelled` can say whether it runs for a job without steps. It may release a hold, which would otherwise stay. Or it may be a
 * refund that is registered ahead of its charge, which would refund nothing that was paid.
 *
 * With `whenCancelled: 'compensate'`, the replay of a job without steps ends inside that call, because the code after it may do the
 * job's work without a step. A second such call would never be reached, so every attempt refuses it.
 *
 * @module
 */

import type { JobRecord } from '../../../contracts/store/job/job-store.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import { MissingDeclaration } from '../../../shared/missing-declaration.ts'
import type { Registry } from '../../../shared/running-parts.ts'
import type { LeaseSettings } from '../options.ts'
import type { StepHistory } from './history.ts'

/** The parts of ./op-run.ts that these rules need. */
export interface EarlyRun {
  readonly settings: LeaseSettings
  readonly claimed: { readonly job?: JobRecord | undefined }
  readonly history: Pick<StepHistory, 'startedCount' | 'hasStoredSteps' | 'unreached'>
  readonly admission: { readonly halt: Error | undefined; suspend(error: unknown): Error }
  readonly compensation: { readonly names: readonly string[] }
  readonly engine: { readonly registry: Pick<Registry, 'compensatingEarly'> }
  readonly op: { readonly version: number }
}

/** The handler has called `op.onRejected`. Throws if it must go no further. */
export function afterRegistering(run: EarlyRun): void {
  if (run.history.startedCount > 0) return
  const { kind, whenCancelled, finishes } = run.settings
  const isUndeclared = kind !== undefined && whenCancelled === undefined && finishes !== true && !wasStartedSo(run)
  // No early cancel can reach a job with steps any more.
  if (isUndeclared && !run.history.hasStoredSteps) {
    run.engine.registry.compensatingEarly.set(kind, run.op.version)
    throw run.admission.suspend(missingWhenCancelled(kind))
  }
  if (wasStartedSo(run) && run.compensation.names.length > 1) {
    const rule = "with whenCancelled: 'compensate', a handler calls op.onRejected only once before its first step"
    throw inOwnWords(new TypeError(`${rule}. Give that work several steps`))
  }
  if (isEarlyReplay(run)) throw run.admission.halt as Error
}

/** A replay ignores the handler's error if no stored step is left. Here that would end the job without its compensation. */
export function afterError(run: EarlyRun, error: unknown): void {
  if (isEarlyReplay(run) && run.compensation.names.length === 0) run.admission.suspend(error)
}

/** The job has no step, and its handler runs only to register the compensation. */
export function isEarlyReplay(run: EarlyRun): boolean {
  const { history, admission } = run
  const hasSteps = history.startedCount > 0 || history.hasStoredSteps
  return admission.halt !== undefined && !hasSteps && (wasStartedSo(run) || run.settings.whenCancelled === 'compensate')
}

/** The job is cancelled without a step, and its kind has declared that nothing is to be undone then. */
export function endsWithoutHandler(run: EarlyRun): boolean {
  return run.settings.whenCancelled === 'end' && !run.history.hasStoredSteps && !wasStartedSo(run)
}

/** Whether the job was started with `compensate`. `kind.run` has no record of a job that it has just started. */
function wasStartedSo({ claimed: { job }, settings }: EarlyRun): boolean {
  return job === undefined ? settings.whenCancelled === 'compensate' : job.run?.compensatesEarly === true
}

function missingWhenCancelled(kind: string): MissingDeclaration {
  const cause = `the handler of "${kind}" calls op.onRejected before its first step, so its kind needs whenCancelled`
  return new MissingDeclaration(
    `${cause}: 'compensate' if that undoes what the job's starter has done, otherwise 'end'`,
  )
}
