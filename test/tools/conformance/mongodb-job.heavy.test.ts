import { describe } from 'vitest'
import { jobCases } from '../../contracts/store/job/all.cases.ts'
import { mongoHarness } from '../../support/harnesses/mongodb.ts'
import { sharedMongo } from '../../support/mongodb.ts'
import { runConformance } from './run.ts'

describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  runConformance(jobCases, { 'replica set': mongoHarness(sharedMongo) }, ['mongodb'])
})
