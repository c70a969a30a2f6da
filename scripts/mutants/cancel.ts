/** Mutants of cancelling. */
import { inFile, type Mutant } from './mutant.ts'

const CANCEL = 'test/domain/job/cancel/cancel.test.ts'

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
  ...inFile('src/domain/job/cancel/of-kind.ts', {
    'cancel-survives-rollback': ['around?.open === true', 'false', CANCEL, 'commits and rolls back'],
  }),
]
