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
import { cosmosHarness } from '../../support/harnesses/cosmos.ts'
import { runConformance } from './run.ts'

runConformance(
  [
    operationCases,
    inboxCases,
    inboxWaitingCases,
    outboxCases,
    retentionCases,
    progressCases,
    jobCases,
    eraseCases,
  ].flat(),
  { cosmos: cosmosHarness },
)
