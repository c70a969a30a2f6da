import { expect, test } from 'vitest'
import { verdictOf } from '../../../scripts/soak/verdict.ts'

test.each([
  ['0 violations', 0, []],
  ['0 violations, 2 not finished', 3, ['I12: a has no outcome', 'not reached: pauses']],
  ['1 violations, 1 not finished', 1, ['I12: a has no outcome', 'I1: b took effect 2 times']],
  ['failed before its checks', 1, undefined],
])('a run that ends with "%s" exits with %i', (summary, exitCode, findings) => {
  expect(verdictOf(findings)).toMatchObject({ summary, exitCode })
})
