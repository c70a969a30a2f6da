/** Mutants of `explore`: each would let it pass a job that it has not tried. */
import { inFile, type Mutant } from './mutant.ts'

const MISTAKES = 'test/tools/explore/mistakes.release.test.ts'
const NO_PASS = 'test/tools/explore/no-pass.heavy.test.ts'

export const exploreMutants: readonly Mutant[] = [
  ...inFile('tools/explore/activities.ts', {
    'explore-passes-unseen-call': [
      "result === 'succeeded' &&",
      'false &&',
      NO_PASS,
      'an effect whose call it cannot see',
    ],
  }),
  ...inFile('tools/explore/verdict.ts', {
    'explore-passes-listed-job': ['if (open.size > 0)', 'if (false)', NO_PASS, 'an unknown call needs a person'],
    'explore-passes-lost-refund': [
      'isBeyondRepair && listed.length > 0',
      'isBeyondRepair',
      MISTAKES,
      'a refused refund passes only if it is listed',
    ],
  }),
  ...inFile('tools/explore/failing-statements.ts', {
    'explore-fails-no-statement': [
      '!fails(last.text)',
      'true',
      'test/tools/explore/statements.heavy.test.ts',
      'each statement fails in one schedule',
    ],
  }),
  ...inFile('tools/explore/process.ts', {
    'explore-spares-events': ["this.runs === 'event' || ", '', MISTAKES, 'a crash inside an outside event'],
  }),
]
