/** Mutants of the guard around an existing application, and of the reports after lost commits. */
import { inFile, type Mutant } from './mutant.ts'

const LATE = 'test/adapters/stores/postgres/guarded/late-queries.test.ts'
const REPORTS = 'test/adapters/stores/postgres/lost-commits/reports.heavy.test.ts'
const ONLY_RUN = 'only work that has run is in doubt'

export const guardAndReportMutants: readonly Mutant[] = [
  ...inFile('src/domain/transaction/refused-write.ts', {
    'caught-refusal-commits': [
      'work.refusedWrite ??= error',
      '',
      'test/adapters/stores/postgres/guarded/unwrapped-pool.test.ts',
      'a route that catches the refusal',
    ],
  }),
  ...inFile('src/domain/transaction/late-writes.ts', {
    'timer-writes-after-a-500': ['work.isFinal === true && ', '', LATE, 'a timer stays refused and is reported'],
  }),
  ...inFile('src/http/response/replay.ts', {
    'replay-to-other-credentials': [
      ' && stored.credentials === credentialsOf(record.id, sender)',
      '',
      'test/http/late-authentication.test.ts',
      'only the same credentials get the response',
    ],
  }),
  ...inFile('src/adapters/stores/postgres/job/claims.ts', {
    'worker-forgets-the-starter': ["row['started_by'] as string | null", 'null', REPORTS, ONLY_RUN],
  }),
  ...inFile('src/domain/effect/open-effect.ts', {
    'due-payout-is-spared': [" && (delivery === 'keyed' || !showsMoney(stored.facts))", '', REPORTS, ONLY_RUN],
  }),
]
