import { operationCases } from '../../src/contracts/store/conformance/operation.cases.ts'
import { runConformance } from './run.ts'
import { stores } from './stores.ts'

runConformance(operationCases, stores('stock pool', 'pool of a driver that takes no batches'))
