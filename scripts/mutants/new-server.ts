/** Mutants of the check of a new server for lost commits. */
import { inFile, type Mutant } from './mutant.ts'

const SUITE = 'test/adapters/stores/postgres/lost-commits/new-server.heavy.test.ts'
const LOST_INTENT = 'a call whose intent a standby lacks is not made again'

export const newServerMutants: readonly Mutant[] = [
  ...inFile('src/adapters/stores/postgres/job/claims.sql', {
    'claim-skips-the-check': [':schema.server_is_checked()', 'true', SUITE, 'after a restore to a point in time'],
  }),
  ...inFile('src/adapters/stores/postgres/job/store.ts', {
    'witness-forgets-its-calls': [
      'if (step.effect === undefined) return writing',
      'return writing',
      SUITE,
      LOST_INTENT,
    ],
  }),
  ...inFile('src/adapters/stores/postgres/job/claims.ts', {
    'worker-forgets-its-jobs': [
      'for (const row of leased)',
      'for (const row of leased.slice(0, 0))',
      'test/adapters/stores/postgres/lost-commits/slow-worker.heavy.test.ts',
      'a worker that comes after the check',
    ],
  }),
  ...inFile('src/domain/job/owner/restore-lost-steps.ts', {
    'lost-request-not-stored-again': ['start === undefined ||', 'true ||', SUITE, 'a request that loses its operation'],
  }),
]
