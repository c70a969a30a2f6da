/** The claims of ./cancel/cancel.heavy.test.ts and ./wait/wait.heavy.test.ts again, on a guarded pool and with encryption. */
import pg from 'pg'
import { afterAll, beforeAll, describe } from 'vitest'
import { guardedPool, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { type JobSetup, openJobs } from '../../support/scenes/jobs.ts'
import { providerFailureCases } from '../effect/provider-failures.cases.ts'
import { callCases } from './cancel/calls.cases.ts'
import { cancelCases, Shop } from './cancel/cancel.cases.ts'
import { storeCases } from './wait/store.cases.ts'

describe.each([
  { name: 'cancels', suites: [cancelCases, callCases, providerFailureCases] },
  { name: 'waits', suites: [storeCases] },
])('$name on a guarded pool, encrypted', ({ suites }) => {
  let setup: JobSetup
  let pool: pg.Pool

  beforeAll(async () => {
    setup = await openJobs()
    pool = new pg.Pool({ connectionString: setup.url, max: 10 })
  })
  afterAll(async () => {
    await pool.end()
    await setup.close()
  })

  for (const cases of suites) cases(() => new Shop(postgres(guardedPool(pool)) as Store<unknown>, true))
})
