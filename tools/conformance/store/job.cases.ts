/**
 * The cases that every store of leased operations must pass.
 *
 * @module
 */

import { jobCallCases } from './job-call.cases.ts'
import { jobCancelCases } from './job-cancel.cases.ts'
import { jobClaimCases } from './job-claim.cases.ts'
import { jobDueCases } from './job-due.cases.ts'
import { jobEffectCases } from './job-effect.cases.ts'
import { jobFormerKeyCases } from './job-former-key.cases.ts'
import { jobHandOverCases } from './job-hand-over.cases.ts'
import { jobLimitCases } from './job-limit.cases.ts'
import { jobOperatorCases } from './job-operator.cases.ts'
import { jobOutputCases } from './job-output.cases.ts'
import { jobParkCases } from './job-park.cases.ts'
import { jobPrefetchCases } from './job-prefetch.cases.ts'
import { jobRepairCases } from './job-repair.cases.ts'
import { jobReplaceCases } from './job-replace.cases.ts'
import { jobShareCases } from './job-share.cases.ts'
import { jobSignalCases } from './job-signal.cases.ts'
import { jobStepCases } from './job-step.cases.ts'
import { jobTogetherCases } from './job-together.cases.ts'
import { jobTurnCases } from './job-turn.cases.ts'
import { jobDigestCases } from './member-digests.cases.ts'
import { type StoreCase, suite } from './suite.ts'

const cases: readonly StoreCase[] = [
  ...jobClaimCases,
  ...jobStepCases,
  ...jobEffectCases,
  ...jobTogetherCases,
  ...jobDueCases,
  ...jobPrefetchCases,
  ...jobLimitCases,
  ...jobShareCases,
  ...jobTurnCases,
  ...jobCancelCases,
  ...jobHandOverCases,
  ...jobParkCases,
  ...jobSignalCases,
  ...jobReplaceCases,
  ...jobFormerKeyCases,
  ...jobCallCases,
  ...jobOutputCases,
  ...jobOperatorCases,
  ...jobRepairCases,
  ...jobDigestCases,
]

/** A store's conformance cases for jobs and their leases. */
export const jobCases: readonly StoreCase[] = suite(['jobs'], cases)
