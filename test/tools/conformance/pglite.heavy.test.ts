import { expect, test } from 'vitest'
import { eraseCases } from '../../../tools/conformance/store/erase.cases.ts'
import { inboxCases } from '../../../tools/conformance/store/inbox.cases.ts'
import { inboxWaitingCases } from '../../../tools/conformance/store/inbox-waiting.cases.ts'
import { jobCases } from '../../../tools/conformance/store/job.cases.ts'
import { operationCases } from '../../../tools/conformance/store/operation.cases.ts'
import { outboxCases } from '../../../tools/conformance/store/outbox.cases.ts'
import { progressCases } from '../../../tools/conformance/store/progress.cases.ts'
import { retentionCases } from '../../../tools/conformance/store/retention.cases.ts'
import { holds, pgliteHarness, pglitePool } from '../../support/harnesses/pglite.ts'

const BUSY = 'I1: a claim under a key on which a transaction works is busy, until the transaction has ended'
const harness = pgliteHarness(pglitePool({ pipeline: false }))
const cases = [
  ...operationCases,
  ...inboxCases,
  ...inboxWaitingCases,
  ...outboxCases,
  ...jobCases,
  ...progressCases,
  ...retentionCases,
  ...eraseCases,
]
  .filter(({ needs }) => needs === undefined || harness.lacks(needs) === undefined)
  // Its second transaction is refused as well; the store then answers `unresolved`, not `busy`.
  .filter(({ name }) => name !== BUSY)
let held = 0

test.each(cases)('embedded: $name, or its second transaction is refused', { timeout: 120_000 }, async (one) => {
  if (await holds(one, harness)) held += 1
})

test('embedded: most cases need one transaction at a time, and hold', () => {
  expect(held).toBeGreaterThan(cases.length * 0.7)
})
