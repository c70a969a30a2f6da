/** Mutants of the rules for work that a provider has refused. */
import { inFile, type Mutant } from './mutant.ts'

const REFUSED = 'test/admin/refused/refused.test.ts'

export const refusedMutants: readonly Mutant[] = [
  ...inFile('src/domain/job/owner/provider-refusal.ts', {
    'rerun-repeats-steps': ['!isUndone || ', '', REFUSED, 'an earlier step that stays'],
    'cancelled-job-can-run-again': [' || isCancelled(job)', '', REFUSED, 'ends after a cancel'],
  }),
  ...inFile('src/domain/payment/decline.ts', {
    'category-hides-refusal': ['codes.find(', 'codes.findLast(', REFUSED, 'a decline is not listed'],
  }),
  ...inFile('src/domain/effect/reopen-refused.ts', {
    'reopened-call-keeps-its-key': ['effect.keyGeneration + 1', 'effect.keyGeneration', REFUSED, 'parks at once'],
  }),
  ...inFile('tools/console/acts/bulk.ts', {
    'console-closes-unseen-entries': [
      'given.marks === undefined && versions',
      'versions',
      'test/tools/console/accounting.test.ts',
      'after its dry run',
    ],
  }),
]
