import { expect, onTestFinished, test, vi } from 'vitest'
import { sampleOf } from '../../../scripts/ci/sample.ts'

const ITEMS = Array.from({ length: 30 }, (_, index) => `item ${index}`)
const sample = (commit: string, size = '5', items: readonly string[] = ITEMS) => sampleOf(items, String, size, commit)

test('a commit gets the same sample on every day and for every order of the items', () => {
  const today = sample('a')
  expect(today).toHaveLength(5)
  onTestFinished(() => void vi.useRealTimers())
  vi.setSystemTime(Date.now() + 86_400_000)
  expect(sample('a', '5', ITEMS.toReversed())).toEqual(today.toReversed())
})

test('the samples of many commits cover every item', () => {
  const drawn = Array.from({ length: 60 }, (_, commit) => sample(`commit ${commit}`)).flat()
  expect(new Set(drawn)).toEqual(new Set(ITEMS))
})

test('all items are taken without a size, or with a size above their number', () => {
  expect(sampleOf(ITEMS, String, undefined)).toEqual(ITEMS)
  expect(sample('a', '31')).toEqual(ITEMS)
})

test.for(['0', '-1', '1.5', 'third', ''])('the size "%s" is refused', (size) => {
  expect(() => sample('a', size)).toThrow('--sample takes a whole number above 0')
})
