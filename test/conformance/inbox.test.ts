import { inboxCases } from '../../src/contracts/store/conformance/inbox.cases.ts'
import { inboxWaitingCases } from '../../src/contracts/store/conformance/inbox-waiting.cases.ts'
import { runConformance } from './run.ts'
import { stores } from './stores.ts'

runConformance([...inboxCases, ...inboxWaitingCases], stores('stock pool'))
