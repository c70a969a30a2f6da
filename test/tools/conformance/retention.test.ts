import { retentionCases } from '../../../tools/conformance/store/retention.cases.ts'
import { stores } from '../../support/harnesses/stores.ts'
import { runConformance } from './run.ts'

runConformance(retentionCases, stores('default pool'))
