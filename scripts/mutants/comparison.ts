/** Mutants of the rules by which a statement decides a call. */
import { inFile, type Mutant } from './mutant.ts'

const MATCHING = 'test/admin/comparison/matching.test.ts'

export const comparisonMutants: readonly Mutant[] = [
  ...inFile('src/admin/comparison/statement-coverage.ts', {
    'not-applied-beyond-the-rows': ['isBetweenRows && ', '', MATCHING, 'gets no advice'],
    'missing-beyond-the-rows': [
      'if (!this.#hasDates) return true',
      'if (this.#hasRows) return true',
      'test/domain/books-balance.heavy.test.ts',
      'on PostgreSQL',
    ],
  }),
]
