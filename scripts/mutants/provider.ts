/** Mutants of waits for a provider, and of its answers beside a proof. */
import { inFile, type Mutant } from './mutant.ts'

const FAILURES = 'test/domain/effect/provider-failures.test.ts'

export const providerMutants: readonly Mutant[] = [
  ...inFile('src/domain/job/owner/failure-count.ts', {
    'outage-parks-job': ['!isWait || waitedMs === null', 'true', FAILURES, 'a job is listed during an outage'],
  }),
  ...inFile('src/domain/effect/store-answer.ts', {
    'proof-beats-decline': ['failure === undefined ||', 'true ||', FAILURES, 'yields to a decline'],
    'search-replaces-another-charge': [
      'isSameKey && this.',
      '!isFound && isSameKey && this.',
      FAILURES,
      'reconcile finds',
    ],
  }),
  ...inFile('src/domain/act/proof-verdict.ts', {
    'late-answer-beside-a-proof': [' && facts.answeredAttempt !== null', '', FAILURES, 'count as one extra charge'],
  }),
]
