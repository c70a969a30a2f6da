import { operationCases } from '../../../tools/conformance/store/operation.cases.ts'
import { stores } from '../../support/harnesses/stores.ts'
import { runConformance } from './run.ts'

runConformance(operationCases, stores('default pool', 'pool of a driver that takes no batches'))
