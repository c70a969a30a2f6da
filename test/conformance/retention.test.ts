import { retentionCases } from '../../src/contracts/store/conformance/retention.cases.ts'
import { runConformance } from './run.ts'
import { stores } from './stores.ts'

runConformance(retentionCases, stores('stock pool'))
