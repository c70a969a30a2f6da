import { expect, test } from 'vitest'
import { verdict } from '../../../scripts/ci/verdict.ts'
import { joined } from '../../../scripts/versions/reports.ts'

const reportOf = (file: string) => ({
  testResults: [{ name: `/copy/${file}`, status: 'passed', assertionResults: [{ status: 'passed', fullName: 't' }] }],
})

test('the report of a part has the tests of all its runs, and a file without a result fails', () => {
  const files = ['test/a.test.ts', 'test/b.heavy.test.ts']
  expect(verdict({ part: joined(files.map(reportOf), files) }, [])).toEqual({ lines: ['2 passed, 0 failed'], ok: true })
  expect(verdict({ part: joined([reportOf('test/a.test.ts'), undefined], files) }, [])).toEqual({
    lines: ['failed before its tests ran: test/b.heavy.test.ts has no result', '1 passed, 1 failed'],
    ok: false,
  })
})
