import { describe, expect, test, vi } from 'vitest'
import { memoryHarness } from '../../../support/harnesses/memory.ts'
import { openerOf, turnCases, write } from './run-order.cases.ts'

const open = openerOf(() => memoryHarness.open())

describe('memory', () => turnCases(open))

test('jobs without `latest` do not ask for runs, whatever their ids', async () => {
  const plan = await open(write)
  const asked = vi.spyOn(plan.store.jobs.runs, 'ofKey')
  await plan.kind().startMany(Array.from({ length: 64 }, (_, n) => ({ scope: 'shop', key: `plan ${n}`, payload: 2 })))
  await plan.work()
  expect(plan.shop.done).toHaveLength(64)
  expect(asked).not.toHaveBeenCalled()
})
