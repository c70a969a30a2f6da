import { describe } from 'vitest'
import { mongoHarness } from '../../support/harnesses/mongodb.ts'
import { sharedMongo } from '../../support/mongodb.ts'
import { stoppedKeyTests } from './stopped-keys.cases.ts'

describe.skipIf(sharedMongo === undefined)('on MongoDB', () => stoppedKeyTests(mongoHarness(sharedMongo)))
