/**
 * The cases that every store of leased operations must pass.
 *
 * @module
 */

import { type StoreCase, suite } from '../../../../tools/conformance/store/suite.ts'
import { jobCallCases } from './call.cases.ts'
import { jobCancelCases } from './cancel.cases.ts'
import { jobClaimCases } from './claim.cases.ts'
import { jobDueCases } from './due.cases.ts'
import { jobEffectCases } from './effect.cases.ts'
import { jobFormerKeyCases } from './former-key.cases.ts'
import { jobHandOverCases } from './hand-over.cases.ts'
import { jobLimitCases } from './limit.cases.ts'
import { jobDigestCases } from './member-digests.cases.ts'
import { jobOperatorCases } from './operator.cases.ts'
import { jobOutputCases } from './output.cases.ts'
import { jobParkCases } from './park.cases.ts'
import { jobPrefetchCases } from './prefetch.cases.ts'
import { jobRepairCases } from './repair.cases.ts'
import { jobReplaceCases } from './replace.cases.ts'
import { jobShareCases } from './share.cases.ts'
import { jobSignalCases } from './signal.cases.ts'
import { jobStepCases } from './step.cases.ts'
import { jobTogetherCases } from './together.cases.ts'
import { jobTurnCases } from './turn.cases.ts'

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
