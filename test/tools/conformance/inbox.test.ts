import { inboxCases } from '../../../tools/conformance/store/inbox.cases.ts'
import { inboxWaitingCases } from '../../../tools/conformance/store/inbox-waiting.cases.ts'
import { stores } from '../../support/harnesses/stores.ts'
import { runConformance } from './run.ts'

runConformance([...inboxCases, ...inboxWaitingCases], stores('default pool'))
