/** CI runs these cases on a replica set. */
import { describe } from 'vitest'
import { inboxCases } from '../../../tools/conformance/store/inbox.cases.ts'
import { inboxWaitingCases } from '../../../tools/conformance/store/inbox-waiting.cases.ts'
import { operationCases } from '../../../tools/conformance/store/operation.cases.ts'
import { outboxCases } from '../../../tools/conformance/store/outbox.cases.ts'
import { progressCases } from '../../../tools/conformance/store/progress.cases.ts'
import { retentionCases } from '../../../tools/conformance/store/retention.cases.ts'
import { eraseCases } from '../../contracts/store/erase.cases.ts'
import { jobCases } from '../../contracts/store/job/all.cases.ts'
import { jobRepairCases } from '../../contracts/store/job/repair.cases.ts'
import { mongoHarness } from '../../support/harnesses/mongodb.ts'
import { sharedShards } from '../../support/mongodb.ts'
import { runConformance } from './run.ts'

const PARTS = {
  operations: operationCases,
  outbox: outboxCases,
  inbox: [...inboxCases, ...inboxWaitingCases, ...progressCases],
  jobs: jobCases,
  admin: [...eraseCases, ...jobRepairCases, ...retentionCases],
}

describe.skipIf(sharedShards === undefined).each(Object.entries(PARTS))('%s on MongoDB', (_part, cases) => {
  runConformance(cases, { 'two shards': mongoHarness(sharedShards) }, ['mongodb'])
})
