import { describe } from 'vitest'
import { userTextCases } from '../../../domain/user-text.cases.ts'
import { mongoHarness } from '../../../support/harnesses/mongodb.ts'
import { sharedMongo } from '../../../support/mongodb.ts'

describe.skipIf(sharedMongo === undefined)('text of users', () => userTextCases('MongoDB', mongoHarness(sharedMongo)))
