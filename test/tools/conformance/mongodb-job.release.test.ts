import { describe } from 'vitest'
import { jobCases } from '../../../tools/conformance/store/job.cases.ts'
import { mongoHarness } from '../../support/harnesses/mongodb.ts'
import { sharedShards } from '../../support/mongodb.ts'
import { runConformance } from './run.ts'

describe.skipIf(sharedShards === undefined)('MongoDB', () => {
  runConformance(jobCases, { 'two shards': mongoHarness(sharedShards) })
})
