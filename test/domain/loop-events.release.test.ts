import { describe } from 'vitest'
import { mongoHarness } from '../support/harnesses/mongodb.ts'
import { sharedMongo } from '../support/mongodb.ts'
import { countsAgree } from './loop-events.cases.ts'

describe.skipIf(sharedMongo === undefined)('MongoDB', () => countsAgree(mongoHarness(sharedMongo)))
