import { describe, expect, test } from 'vitest'
import { verdict } from '../../../scripts/ci/verdict.ts'

const of = (...statuses: string[]) => ({
  testResults: [
    {
      name: 'a.test.ts',
      status: statuses.includes('failed') ? 'failed' : 'passed',
      assertionResults: statuses.map((status, index) => ({ status, fullName: `t${index}` })),
    },
  ],
})

describe('CI verdict', () => {
  test('all passed is ok, and the last line has the counts of all reports alone', () => {
    const reports = { test: of('passed', 'passed'), 'test:heavy': of('passed') }
    expect(verdict(reports, [])).toEqual({ lines: ['3 passed, 0 failed'], ok: true })
  })

  test('a failed, skipped or todo test and an error outside of a test each fail the run', () => {
    for (const status of ['failed', 'skipped', 'pending', 'todo']) {
      expect(verdict({ test: of('passed'), 'test:heavy': of('passed', status) }, []).ok).toBe(false)
    }
    expect(verdict({ test: of('passed', 'skipped') }, []).lines).toEqual([
      'skipped, which fails CI: t1',
      '1 passed, 0 failed',
    ])
    const outside = verdict({ test: of('passed'), 'test:heavy': of('passed') }, ['test:heavy'])
    expect(outside).toMatchObject({ ok: false })
    expect(outside.lines.at(-1)).toBe('2 passed, 1 failed')
  })

  test('a script whose report names the failed tests counts no failure of its own', () => {
    expect(verdict({ test: of('passed', 'failed', 'failed') }, ['test']).lines.at(-1)).toBe('1 passed, 2 failed')
  })

  test('a failed test is named with the start of its error', () => {
    const assertionResults = [{ status: 'failed', fullName: 't', failureMessages: ['Error: no\n at a\n at b\n at c'] }]
    const { lines } = verdict({ test: { testResults: [{ name: 'a', status: 'failed', assertionResults }] } }, ['test'])
    expect(lines.slice(0, 5)).toEqual(['failed: t', '  Error: no', '  at a', '  at b', 'the step test: no test passed'])
  })

  test('each other step that failed counts as one failure, with and without a report', () => {
    expect(verdict({ test: of('passed', 'passed') }, ['check', 'soak'])).toEqual({
      lines: ['the step check failed', 'the step soak failed', '2 passed, 2 failed'],
      ok: false,
    })
    expect(verdict({ test: undefined }, ['test', 'check', 'soak']).lines.at(-1)).toBe('0 passed, 3 failed')
  })

  test('a file that broke before its tests, an empty run and a missing report fail the run', () => {
    const broken = { testResults: [{ name: 'b.test.ts', status: 'failed', message: 'no', assertionResults: [] }] }
    expect(verdict({ test: broken }, ['test']).lines.at(-1)).toBe('0 passed, 1 failed')
    expect(verdict({ test: of('passed'), 'test:heavy': of() }, []).ok).toBe(false)
    expect(verdict({ test: undefined }, [])).toEqual({
      lines: ['the step test left no report', '0 passed, 1 failed'],
      ok: false,
    })
  })
})
