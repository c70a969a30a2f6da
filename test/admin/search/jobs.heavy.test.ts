import { describe } from 'vitest'
import { memoryHarness } from '../../support/harnesses/memory.ts'
import { sharedMongo } from '../../support/mongodb.ts'
import { boundCases, jobsCases } from './jobs.cases.ts'
import { searchedStores } from './stores.ts'

describe.each(searchedStores(sharedMongo))('on %s', (_, harness) => jobsCases(harness))

boundCases(memoryHarness)
