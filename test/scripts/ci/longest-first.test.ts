import { relative } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createVitest } from 'vitest/node'
import { evenShares, readTimes } from '../../../scripts/ci/file-times.ts'
import { LONGEST } from '../../../scripts/ci/longest-first.ts'

async function orderOf(project: string): Promise<readonly string[]> {
  const vitest = await createVitest('test', { project: [project], watch: false, cache: false })
  onTestFinished(() => vitest.close())
  const files = await vitest.globTestSpecifications()
  const sorted = await new vitest.config.sequence.sequencer(vitest).sort(files)
  expect(sorted).toHaveLength(files.length)
  return sorted.map(({ moduleId }) => relative('.', moduleId))
}

test('without a cache, the release tests start with the longest one', async () => {
  expect((await orderOf('release'))[0]).toBe(LONGEST)
})

test('the heavy tests start in the order of their recorded times', async () => {
  const seconds = (await orderOf('heavy')).map(readTimes())
  expect(seconds).toEqual(seconds.toSorted((one, other) => other - one))
  expect(new Set(seconds).size).toBeGreaterThan(10)
})

test('three machines run each heavy file once, and have about the same work', async () => {
  const [files, secondsOf] = [await orderOf('heavy'), readTimes()]
  const shares = evenShares(files, 3, secondsOf)
  const sums = shares.map((share) => share.reduce((sum, file) => sum + secondsOf(file), 0))
  expect(shares.flat().sort()).toEqual(files.toSorted())
  expect(evenShares(files.toReversed(), 3, secondsOf)).toEqual(shares)
  expect(Math.max(...sums) / Math.min(...sums)).toBeLessThan(1.05)
})
