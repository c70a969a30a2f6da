import { afterAll, beforeAll, describe } from 'vitest'
import { mongoHarness } from '../../../support/harnesses/mongodb.ts'
import { pgliteHarness, pglitePool } from '../../../support/harnesses/pglite.ts'
import { postgresHarness } from '../../../support/harnesses/postgres.ts'
import { sharedMongo } from '../../../support/mongodb.ts'
import { nextWriteCases } from './next-write.cases.ts'

describe('postgres, encrypted', () => {
  const harness = postgresHarness({})
  nextWriteCases(() => harness.open(), true)
})

describe('PGlite', () => {
  const inProcess = pglitePool({ pipeline: false })
  const harness = pgliteHarness(inProcess)
  beforeAll(async () => await (await harness.open()).close(), 120_000)
  afterAll(() => inProcess.end())
  nextWriteCases(() => harness.open())
})

describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  const harness = mongoHarness(sharedMongo)
  nextWriteCases(() => harness.open(), true)
})
