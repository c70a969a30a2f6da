import { progressCases } from '../../src/contracts/store/conformance/progress.cases.ts'
import { runConformance } from './run.ts'
import { stores } from './stores.ts'

runConformance(progressCases, stores('stock pool'))
