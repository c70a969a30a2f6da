import { expect, test } from 'vitest'
import type { JobsFilter } from '../../../../src/index.ts'
import type { StoreHarness } from '../../../../tools/conformance/store/harness.ts'
import { memoryHarness } from '../../../support/harnesses/memory.ts'
import { ANN } from '../orders.ts'
import { jobsCases, openShop } from './jobs.cases.ts'

const harness = memoryHarness as StoreHarness

jobsCases(harness)

test('a mistake in a filter is refused, and never widens it', async () => {
  const { admin } = (await openShop(harness)).once
  for (const filter of [
    { state: 'done' },
    { kind: '' },
    { scope: '' },
    { scope: [] },
    { after: '7' },
    { limit: 0 },
    { kinds: [] },
  ])
    await expect(admin.jobs(filter as JobsFilter)).rejects.toThrow(TypeError)
  await expect(admin.bulk('cancel', { of: 'operations', scope: '' }, ANN)).rejects.toThrow('scope')
  await expect(admin.bulk('discard', { of: 'inbox', scope: 'acme' }, ANN)).rejects.toThrow('scope')
})
