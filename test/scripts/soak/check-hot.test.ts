import { expect, test } from 'vitest'
import { checkHot } from '../../../scripts/soak/check-hot.ts'

test.each([
  ['nothing if each number has one row', [2, 3, 1], []],
  ['a sale that was counted twice', [1, 3], ['I1']],
  ['an update that overwrote another', [1, 2, 2, 3], ['I2']],
  ['a row whose update is gone', [1, 2, 3, 4], ['I2']],
  ['two faults that leave the total right', [1, 1, 3], ['I2', 'I1']],
])('the check of the hot document finds %s', (_what, sales, guarantees) => {
  expect(checkHot({ sold: 3, sales }).map((one) => one.split(':')[0])).toEqual(guarantees)
})
