import { expect, test } from 'vitest'
import { slowestFiles } from '../../../scripts/ci/slowest.ts'

const taking = (...seconds: readonly number[]) => ({
  testResults: seconds.map((each) => ({
    name: `/clone/test/${each}.test.ts`,
    startTime: 500,
    endTime: 500 + each * 1_000,
  })),
})

test('the twenty slowest files of all reports are listed, the slowest first', () => {
  const lines = slowestFiles({ test: taking(...Array(30).keys()), 'test:heavy': taking(1, 100), missing: undefined })
  expect(lines.slice(0, 2)).toEqual(['  100 s  test/100.test.ts (test:heavy)', '   29 s  test/29.test.ts (test)'])
  expect(lines).toHaveLength(20)
})
