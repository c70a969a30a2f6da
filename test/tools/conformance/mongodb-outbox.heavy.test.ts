import { describe } from 'vitest'
import { outboxCases } from '../../../tools/conformance/store/outbox.cases.ts'
import { mongoHarness } from '../../support/harnesses/mongodb.ts'
import { sharedMongo } from '../../support/mongodb.ts'
import { runConformance } from './run.ts'

describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  runConformance(outboxCases, { 'replica set': mongoHarness(sharedMongo) }, ['mongodb'])
})
