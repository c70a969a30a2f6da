import { describe } from 'vitest'
import type { StoreHarness } from '../../../../tools/conformance/store/harness.ts'
import { memoryHarness } from '../../../support/harnesses/memory.ts'
import { sharedMongo } from '../../../support/mongodb.ts'
import { searchedStores } from '../search/stores.ts'
import { boundCases, jobsCases } from './jobs.cases.ts'

describe.each(searchedStores(sharedMongo))('on %s', (_, harness) => jobsCases(harness))

boundCases(memoryHarness as StoreHarness)
