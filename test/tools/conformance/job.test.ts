import { jobCases } from '../../contracts/store/job/all.cases.ts'
import { stores } from '../../support/harnesses/stores.ts'
import { runConformance } from './run.ts'

runConformance(jobCases, stores('default pool', 'pool of a driver that takes no batches'))
