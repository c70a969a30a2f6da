import { describe, expect, test, vi } from 'vitest'
import { withOverrides } from '../../../../src/shared/with-overrides.ts'
import { memoryHarness } from '../../../support/harnesses/memory.ts'
import { callThenWrite, holdThenWrite, openerOf, turnCases, write } from './run-order.cases.ts'

const open = openerOf(() => memoryHarness.open())

describe('memory', () => turnCases(open))

test('jobs without `latest` do not ask for runs, whatever their ids', async () => {
  const plan = await open(write)
  const asked = plan.store.jobs.runs && vi.spyOn(plan.store.jobs.runs, 'ofKey')
  await plan.kind().startMany(Array.from({ length: 64 }, (_, n) => ({ scope: 'shop', key: `plan ${n}`, payload: 2 })))
  await plan.work()
  expect(plan.shop.done).toHaveLength(64)
  expect(asked).not.toHaveBeenCalled()
})

test.each([
  ['finishes', callThenWrite('keyed'), ['call 1', 'write 1', 'call 2', 'write 2']],
  ['compensates', holdThenWrite(), ['hold 1', 'free 1', 'hold 2', 'write 2']],
])('on a store that lists no runs, the previous run %s first', async (_, handler, done) => {
  const opened = await memoryHarness.open()
  const store = withOverrides(opened.store, { jobs: withOverrides(opened.store.jobs, { runs: undefined }) })
  const plan = await openerOf(async () => ({ ...opened, store }))(handler)
  await plan.change(1, 2)
  await plan.mend()
  expect(plan.shop.done).toEqual(done)
})
