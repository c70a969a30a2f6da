import type { StoreCase } from '../../../tools/conformance/store/suite.ts'
import {
  eraseCases,
  inboxCases,
  inboxWaitingCases,
  jobCases,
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
