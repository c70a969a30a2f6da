import { progressCases } from '../../../tools/conformance/store/progress.cases.ts'
import { stores } from '../../support/harnesses/stores.ts'
import { runConformance } from './run.ts'

runConformance(progressCases, stores('default pool'))
