import { outboxCases } from '../../src/contracts/store/conformance/outbox.cases.ts'
import { runConformance } from './run.ts'
import { stores } from './stores.ts'

runConformance(outboxCases, stores())
