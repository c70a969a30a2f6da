import { spawnSync } from 'node:child_process'
import { readFileSync, symlinkSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { expect, test } from 'vitest'
import { REPORT } from '../../../scripts/mutants/reporter.ts'
import { Folder } from '../ci/folder.ts'

test('a test that meets a time limit of any kind is not reported as failed', () => {
  const { root } = new Folder({
    'vitest.config.mjs': `import { MutantReporter } from '${resolve('scripts/mutants/reporter.ts')}'
      export default { test: { globals: true, reporters: [new MutantReporter()], setupFiles: ['mark-waits.ts'] } }`,
    'mark-waits.ts': readFileSync(new URL('../../../scripts/mutants/mark-waits.ts', import.meta.url), 'utf8'),
    'a.test.js': `import { eventually } from '${resolve('test/support/eventually.ts')}'
      const never = () => new Promise(() => {})
      describe('a suite', () => test('passes', () => vi.waitFor(() => {})))
      test('asserts', () => expect('Test timed out in 1ms').toBe(''))
      test('hangs', never, 1)
      describe('a hook', () => { beforeEach(never, 1); test('hangs', () => {}) })
      test('polls', () => expect.poll(() => 1, { timeout: 1 }).toBe(2).then())
      test('waits', () => vi.waitFor(() => expect(1).toBe(2), 1))
      test('looks', () => eventually('never', () => false, 1))`,
  })
  symlinkSync(resolve('node_modules'), join(root, 'node_modules'))
  spawnSync(process.execPath, ['node_modules/vitest/vitest.mjs', 'run', '--no-cache'], { cwd: root })
  expect(JSON.parse(readFileSync(join(root, REPORT), 'utf8'))).toEqual({
    passed: ['a suite passes'],
    failed: ['asserts'],
    timedOut: ['hangs', 'a hook hangs', 'polls', 'waits', 'looks'],
  })
})
