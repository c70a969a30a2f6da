/**
 * Early compensation: an `op.onRejected` before the first step, which undoes what the starter of the job has done.
 *
 * It cannot run by default. A handler may register a refund ahead of its charge, which would then refund nothing that was paid.
 *
 * With `whenCancelled: 'compensate'`, the replay of a job without steps ends inside that call, because the code after it may do the
 * job's work without a step. A second such call would never be reached, so every attempt refuses it.
 *
 * @module
 */

import type { JobRecord } from '../../../contracts/store/job/job-store.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import type { Reporter } from '../../../shared/reporter.ts'
import type { LeaseSettings } from '../options.ts'

/** The parts of ./op-run.ts that these rules need. */
export interface EarlyRun {
  readonly settings: LeaseSettings
  readonly claimed: { readonly job?: JobRecord | undefined }
  readonly history: { readonly startedCount: number; readonly unreached: string | undefined }
  readonly admission: { readonly halt: Error | undefined; suspended: Error | undefined }
  readonly compensation: { readonly names: readonly string[] }
  readonly port: { readonly reporter: Reporter }
}

/** The handler has called `op.onRejected`. Throws if it must go no further. */
export function afterRegistering(run: EarlyRun): void {
  if (run.history.startedCount > 0) return
  const { kind, whenCancelled, finishes } = run.settings
  if (!compensatesEarly(run)) {
    if (kind !== undefined && whenCancelled === undefined && finishes !== true) reportSkipped(run.port.reporter, kind)
    return
  }
  if (run.compensation.names.length > 1) {
    const rule = "with whenCancelled: 'compensate', a handler calls op.onRejected only once before its first step"
    throw inOwnWords(new TypeError(`${rule}. Give that work several steps`))
  }
  if (isEarlyReplay(run)) throw run.admission.halt as Error
}

/** A replay ignores the handler's error if no stored step is left. Here that would end the job without its compensation. */
export function afterError(run: EarlyRun, error: unknown): void {
  if (isEarlyReplay(run) && run.compensation.names.length === 0) run.admission.suspended ??= error as Error
}

/** The job has no step, and its handler runs only to register the compensation. */
export function isEarlyReplay(run: EarlyRun): boolean {
  const { history, admission } = run
  const hasSteps = history.startedCount > 0 || history.unreached !== undefined
  return admission.halt !== undefined && !hasSteps && compensatesEarly(run)
}

/** The option of the job's start counts, as it does for a cancel. `kind.run` has no record of a job that it has just started. */
function compensatesEarly({ claimed: { job }, settings }: EarlyRun): boolean {
  return job === undefined ? settings.whenCancelled === 'compensate' : job.run?.compensatesEarly === true
}

function reportSkipped(reporter: Reporter, kind: string): void {
  const cause = `The handler of "${kind}" calls op.onRejected before its first step. That work does not run if a job is cancelled before it has stored a step`
  const next =
    "If it undoes something that the job's starter has done, give the kind whenCancelled: 'compensate'. Otherwise give it 'end'"
  reporter.report('early-compensation', `${cause}. ${next}`, kind, { kind })
}
