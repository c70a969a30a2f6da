import { describe } from 'vitest'
import { operationCases } from '../../../tools/conformance/store/operation.cases.ts'
import { mongoHarness } from '../../support/harnesses/mongodb.ts'
import { sharedMongo } from '../../support/mongodb.ts'
import { runConformance } from './run.ts'

describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  runConformance(operationCases, { 'replica set': mongoHarness(sharedMongo) }, ['mongodb'])
})
