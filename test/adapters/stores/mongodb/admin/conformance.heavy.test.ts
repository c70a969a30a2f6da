import { describe } from 'vitest'
import { retentionCases } from '../../../../../tools/conformance/store/retention.cases.ts'
import { eraseCases } from '../../../../contracts/store/erase.cases.ts'
import { jobRepairCases } from '../../../../contracts/store/job/repair.cases.ts'
import { mongoHarness } from '../../../../support/harnesses/mongodb.ts'
import { sharedMongo } from '../../../../support/mongodb.ts'
import { runConformance } from '../../../../tools/conformance/run.ts'

describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  runConformance([...eraseCases, ...jobRepairCases, ...retentionCases], { 'replica set': mongoHarness(sharedMongo) }, [
    'mongodb',
  ])
})
