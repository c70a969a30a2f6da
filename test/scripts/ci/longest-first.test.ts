import { relative } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createVitest } from 'vitest/node'
import { LONGEST } from '../../../scripts/ci/longest-first.ts'

test('without a cache, the release tests start with the longest one', async () => {
  const vitest = await createVitest('test', { project: ['release'], watch: false, cache: false })
  onTestFinished(() => vitest.close())
  const files = await vitest.globTestSpecifications()
  await vitest.cache.stats.populateStats(vitest.config.root, files)
  const sorted = await new vitest.config.sequence.sequencer(vitest).sort(files)
  expect(relative('.', sorted[0]?.moduleId ?? '')).toBe(LONGEST)
  expect(sorted).toHaveLength(files.length)
})
