import type { StoreCase } from '../../../tools/conformance/store/suite.ts'
import {
  inboxCases,
  inboxWaitingCases,
  operationCases,
  outboxCases,
  progressCases,
  retentionCases,
} from '../../../tools/testing/index.ts'
import { eraseCases } from '../../contracts/store/erase.cases.ts'
import { jobCases } from '../../contracts/store/job/all.cases.ts'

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
