/** The suites of the store on a database whose settings are all unusual. */
import { inboxCases } from '../../../tools/conformance/store/inbox.cases.ts'
import { inboxWaitingCases } from '../../../tools/conformance/store/inbox-waiting.cases.ts'
import { operationCases } from '../../../tools/conformance/store/operation.cases.ts'
import { outboxCases } from '../../../tools/conformance/store/outbox.cases.ts'
import { progressCases } from '../../../tools/conformance/store/progress.cases.ts'
import { retentionCases } from '../../../tools/conformance/store/retention.cases.ts'
import { jobCases } from '../../contracts/store/job/all.cases.ts'
import { postgresHarness } from '../../support/harnesses/postgres.ts'
import { UNUSUAL_SETTINGS } from '../../support/unusual-settings.ts'
import { runConformance } from './run.ts'

runConformance(
  [operationCases, inboxCases, inboxWaitingCases, outboxCases, jobCases, progressCases, retentionCases].flat(),
  { 'postgres, unusual settings': postgresHarness({ pipeline: true, options: UNUSUAL_SETTINGS }) },
)
