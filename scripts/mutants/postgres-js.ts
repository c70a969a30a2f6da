/** Mutants of the adapter for postgres.js. */
import { inFile, type Mutant } from './mutant.ts'

const SOURCE = 'src/adapters/stores/postgres-js'
const INDEX = 'test/adapters/stores/postgres-js/index.test.ts'
const FAILURES = 'test/adapters/stores/postgres-js/failures.heavy.test.ts'

export const postgresJsMutants: readonly Mutant[] = [
  ...inFile(`${SOURCE}/guarded-sql.ts`, {
    'postgres-js-begin-beside-the-work': [
      'if (!this.#isInWork) return version.major',
      'if (true) return version.major',
      INDEX,
      'postgres.js 4 a failed work undoes a transaction that the application has committed in it',
    ],
  }),
  ...inFile(`${SOURCE}/version-3.ts`, {
    'postgres-js-query-on-the-next-session': [
      'this.#lose(error)',
      '',
      FAILURES,
      'postgres.js 3 after its connection died, a query on tx does not commit on the next session',
    ],
    'postgres-js-query-behind-idle': [
      'if (!this.#isIdle && !this.#hasBegun) break',
      '',
      'test/adapters/stores/postgres-js/poolers.heavy.test.ts',
      'postgres.js 3 sends nothing behind a statement that ends idle: listeners',
    ],
    'postgres-js-loss-noticed-late': [
      'if (error !== null) this.#noticeLoss(error)',
      '',
      FAILURES,
      'postgres.js 3 a session that is ended during its COMMIT costs no connection',
    ],
    'postgres-js-write-to-a-closed-socket': [
      'link.cut(error ?? undefined)',
      'link.cut()',
      FAILURES,
      'postgres.js 3 a caller that waits behind a plain query whose session is ended costs no connection',
    ],
    'postgres-js-query-again-after-rollback': [
      'Object.defineProperties(query, NEVER_AGAIN)',
      'query',
      FAILURES,
      'postgres.js 3 an outdated prepared query that is in flight at a rollback is not sent again after it',
    ],
  }),
  ...inFile('src/shared/with-overrides.ts', {
    'postgres-js-tx-bound-like-a-method': [
      " && name !== 'tx'",
      '',
      INDEX,
      'postgres.js 4 with encryption, tx keeps the members of a sql',
    ],
  }),
]
