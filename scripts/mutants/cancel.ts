/** Mutants of cancelling. */
import { inFile, type Mutant } from './mutant.ts'

const CANCEL = 'test/domain/job/cancel/cancel.test.ts'
const SUITE = 'test/tools/conformance/job.test.ts'

export const cancelMutants: readonly Mutant[] = [
  ...inFile('src/domain/job/cancel/cancel.ts', {
    'cancel-leaves-handler-running': [
      'await checkLeasesOf(engine.store.jobs, cancel.id)',
      '{}',
      CANCEL,
      'is aborted at once',
    ],
    'cancel-reported-as-lost-lease': ["entry.event === 'cancelled'", 'false', CANCEL, 'is aborted at once'],
  }),
  ...inFile('src/domain/effect/next-action.ts', {
    'cancel-sends-before-it-asks': ['isHalted === true && doubt', 'false', CANCEL, 'does not send its call again'],
  }),
  ...inFile('src/domain/job/owner/cancelled-replay.ts', {
    'cancelled-job-not-compensated': [
      '!isUnbegun || ending instanceof Rejection',
      'ending instanceof Rejection',
      CANCEL,
      'a parked job is refunded although its handler still throws',
    ],
  }),
  ...inFile('src/domain/act/cancel.ts', {
    'cancel-ends-job-with-steps': [
      ' && !mayCompensate(job)',
      '',
      SUITE,
      'postgres, pipelined pool I5: a cancelled job with steps is claimed only under its negated version',
    ],
  }),
  ...inFile('src/domain/job/cancel/kind-method.ts', {
    'cancel-survives-rollback': ['own?.open === true', 'false', CANCEL, 'commits and rolls back'],
  }),
]
