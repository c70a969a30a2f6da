import { expect, test } from 'vitest'
import { withThird } from '../../../scripts/ci/third.ts'

test('a third without a number is the one of the day, and three days in a row have all of them', () => {
  const at = (day: number): readonly string[] => withThird(['--third', '--workers', '1'], new Date(2026, 5, day, 12))
  expect(new Set([1, 2, 3].map((day) => at(day)[1]))).toEqual(new Set(['0', '1', '2']))
  expect(at(1).slice(2)).toEqual(['--workers', '1'])
  expect(withThird(['--third', '1'])).toEqual(['--third', '1'])
})
