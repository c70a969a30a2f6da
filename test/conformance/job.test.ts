import { jobCases } from '../../src/contracts/store/conformance/job.cases.ts'
import { runConformance } from './run.ts'
import { stores } from './stores.ts'

runConformance(jobCases, stores('stock pool', 'pool of a driver that takes no batches'))
