/**
 * Outcomes: `kind.outcomes`. It reads the records of the jobs, so it sees every ending, also a cancel or that of an operator.
 *
 * @module
 */

import { inOwnWords } from '../../../shared/error-name.ts'
import { OnceError } from '../../../shared/errors.ts'
import type { Engine } from '../../operation/engine.ts'
import { identify } from '../../operation/identity.ts'
import { causeSourceAround, refuseNesting } from '../../transaction/current-work.ts'
import { idsOfLatestRuns, isChildOf, type Parent } from '../family/newest-runs.ts'
import type { JobReference, Naming } from '../naming/naming.ts'
import type { LeaseSettings } from '../options.ts'
import type { JobOutcome } from '../step/child-options.ts'
import { readOutcomes } from '../step/read-outcomes.ts'
import type { ParentRun } from '../step/started-children.ts'

export async function outcomesOf<Tx, Result>(
  { store }: Engine<Tx>,
  settings: LeaseSettings,
  naming: Naming,
  jobs: readonly JobReference[],
): Promise<JobOutcome<Result>[] | undefined> {
  const { kind = '' } = settings
  // It would wait for a second connection.
  refuseNesting(`${kind}.outcomes`)
  if (!Array.isArray(jobs)) throw inOwnWords(new TypeError(`${kind}.outcomes takes a list of jobs`))
  const parent = parentAround()
  const outcomes = await readOutcomes<JobReference, Result>(store, settings, jobs, {
    idOf(job) {
      const { scope, key } = naming.ofReference(job)
      return identify(scope, key).id
    },
    async runsOf(ids) {
      // A parent reads the very jobs that it has started.
      const others = ids.filter((id) => parent?.hasStarted(id) !== true)
      const runs = await idsOfLatestRuns(store.jobs.families, others)
      return ids.map((id) => runs[others.indexOf(id)] ?? id)
    },
    parent,
    onGone(id) {
      throw notStored(kind, id)
    },
  })
  return outcomes as JobOutcome<Result>[] | undefined
}

/** The job whose step has called `outcomes`. It must not take a later job with the key of its child for that child. */
function parentAround(): (Parent & { hasStarted(id: string): boolean }) | undefined {
  const { port, children } = (causeSourceAround() ?? {}) as Partial<ParentRun<unknown>>
  if (port === undefined || children === undefined) return undefined
  const id = port.operationId
  const hasStarted = (child: string) => children.some((started) => started.has(child))
  return { id, hasStarted, hasLost: (job) => !isChildOf(job, id) && hasStarted(job.id) }
}

export function notStored(kind: string, id: string): OnceError {
  return new OnceError('RESULT_UNAVAILABLE', `The job ${id} of "${kind}" was never started, or is past its retention`, {
    hint: 'Check its scope and key. Unless it is a child whose key is not used again, its kind needs a retentionMs above the time for which another job waits for it. If a child is gone, cancel its parent.',
  })
}
