import { eraseCases } from '../../../tools/conformance/store/erase.cases.ts'
import { jobCases } from '../../../tools/conformance/store/job.cases.ts'
import type { StoreCase } from '../../../tools/conformance/store/suite.ts'
import {
  inboxCases,
  inboxWaitingCases,
  operationCases,
  outboxCases,
  progressCases,
  retentionCases,
} from '../../../tools/testing/index.ts'

/** All published suites of a store. */
export const storeCases: readonly StoreCase[] = [
  operationCases,
  inboxCases,
  inboxWaitingCases,
  outboxCases,
  retentionCases,
  progressCases,
  jobCases,
  eraseCases,
].flat()
