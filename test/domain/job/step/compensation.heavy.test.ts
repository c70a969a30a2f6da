import { afterAll, beforeAll, describe } from 'vitest'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { migrate } from '../../../../src/adapters/stores/postgres/schema/migrate.ts'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { pglitePool } from '../../../support/harnesses/pglite.ts'
import { type JobSetup, openJobs } from '../../../support/scenes/jobs.ts'
import { compensationCases } from './compensation.cases.ts'
import { Booking } from './failures.cases.ts'

let setup: JobSetup

beforeAll(async () => {
  setup = await openJobs()
})

afterAll(() => setup.close())

describe.each([false, true])('postgres, encrypted: %s', (isEncrypted) => {
  compensationCases(() => new Booking(postgres(setup.admin) as Store<unknown>, isEncrypted))
})

describe('PGlite', () => {
  const pool = pglitePool({ pipeline: false })
  beforeAll(async () => void (await migrate(pool)), 120_000)
  afterAll(() => pool.end())
  compensationCases(() => new Booking(postgres(pool) as Store<unknown>))
})
