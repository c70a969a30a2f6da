import { relative } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createVitest } from 'vitest/node'
import { LONGEST } from '../../../scripts/ci/longest-first.ts'

async function orderOf(project: string): Promise<readonly string[]> {
  const vitest = await createVitest('test', { project: [project], watch: false, cache: false })
  onTestFinished(() => vitest.close())
  const files = await vitest.globTestSpecifications()
  await vitest.cache.stats.populateStats(vitest.config.root, files)
  const sorted = await new vitest.config.sequence.sequencer(vitest).sort(files)
  expect(sorted).toHaveLength(files.length)
  return sorted.map(({ moduleId }) => relative('.', moduleId))
}

test('without a cache, the release tests start with the longest one', async () => {
  expect((await orderOf('release'))[0]).toBe(LONGEST)
})

test('without a cache, a small file that registers a whole suite starts in the first quarter', async () => {
  const files = await orderOf('heavy')
  expect(files.slice(0, files.length / 4)).toContain('test/http/flows/scenarios.heavy.test.ts')
})
