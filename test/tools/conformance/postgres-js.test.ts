/** The suites of the store through postgres.js. Version 3 renames the store's columns, so it gets the transforms in every run. */

import { inboxCases } from '../../../tools/conformance/store/inbox.cases.ts'
import { inboxWaitingCases } from '../../../tools/conformance/store/inbox-waiting.cases.ts'
import { operationCases } from '../../../tools/conformance/store/operation.cases.ts'
import { outboxCases } from '../../../tools/conformance/store/outbox.cases.ts'
import { progressCases } from '../../../tools/conformance/store/progress.cases.ts'
import { retentionCases } from '../../../tools/conformance/store/retention.cases.ts'
import { eraseCases } from '../../contracts/store/erase.cases.ts'
import { jobCases } from '../../contracts/store/job/all.cases.ts'
import { postgresJsHarness } from '../../support/harnesses/postgres-js.ts'
import { DRIVERS, unusual } from '../../support/postgres-js.ts'
import { everyNthInCi, sized } from '../../support/sized.ts'
import { runConformance } from './run.ts'

const suites = [
  operationCases,
  inboxCases,
  inboxWaitingCases,
  outboxCases,
  jobCases,
  progressCases,
  retentionCases,
  eraseCases,
]
const cases = sized(
  [operationCases, inboxCases, outboxCases, jobCases].flatMap((suite) => suite.slice(0, 1)),
  everyNthInCi(2, suites.flat()),
)
const usual = {
  'postgres.js 3, camelCase and own types': postgresJsHarness(DRIVERS[3], unusual(DRIVERS[3])),
  'postgres.js 4': postgresJsHarness(DRIVERS[4]),
}
const others = {
  'postgres.js 3, not prepared': postgresJsHarness(DRIVERS[3], { prepare: false, fetch_types: false }),
  'postgres.js 4, camelCase, not prepared': postgresJsHarness(DRIVERS[4], { ...unusual(DRIVERS[4]), prepare: false }),
}

runConformance(cases, sized(usual, usual, { ...usual, ...others }), ['postgres'])
