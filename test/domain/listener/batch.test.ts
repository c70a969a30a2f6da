import { memoryHarness } from '../../support/harnesses/memory.ts'
import { batchTests } from './batch.cases.ts'

batchTests(memoryHarness)
