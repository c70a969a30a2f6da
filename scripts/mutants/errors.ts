/** Mutants of the rules for the application's own errors. */
import { inFile, type Mutant } from './mutant.ts'

const PLACES = 'test/admin/inspection/failure-locations.test.ts'

export const errorMutants: readonly Mutant[] = [
  ...inFile('src/domain/encrypted/error-text.ts', {
    'lists-show-error-details': ['summaryIn(stored)', 'stored', PLACES, 'are in no list'],
  }),
  ...inFile('src/domain/job/owner/failure-detail.ts', {
    'error-details-by-default': ['hasDetails ? ', 'true ? ', PLACES, 'stores no message'],
  }),
]
