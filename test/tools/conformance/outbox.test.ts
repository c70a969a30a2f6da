import { outboxCases } from '../../../tools/conformance/store/outbox.cases.ts'
import { stores } from '../../support/harnesses/stores.ts'
import { runConformance } from './run.ts'

runConformance(outboxCases, stores())
