import { postgresHarness } from '../../support/harnesses/postgres.ts'
import { batchTests } from './batch.cases.ts'

batchTests(postgresHarness({}))
