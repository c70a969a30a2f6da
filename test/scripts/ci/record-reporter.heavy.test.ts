import { spawnSync } from 'node:child_process'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { entriesOf, envOf } from '../../../scripts/ci/record.ts'
import { Folder } from './repository.ts'

const REPORTER = fileURLToPath(new URL('../../../scripts/ci/record-reporter.ts', import.meta.url))

/** Runs Vitest on these files, the largest first. Returns the latest result of each. */
function recorded(files: Readonly<Record<string, string>>) {
  const { root } = new Folder(files)
  const path = join(root, 'record')
  const flags = ['--globals', '--maxWorkers=1', `--reporter=${REPORTER}`]
  const env = { ...process.env, ...envOf({ path, run: { step: 'tests', source: 'tree', beganAt: 0 } }) }
  spawnSync(process.execPath, [resolve('node_modules/vitest/vitest.mjs'), 'run', ...flags], { cwd: root, env })
  return Object.fromEntries(entriesOf(path, 'tests').map(({ unit, passed, problems }) => [unit, problems[0] ?? passed]))
}

const PASSES = `test('one', () => {}); test('two', () => {});`

test('a pass is noted only for a file in which everything ran and passed', () => {
  expect(
    recorded({
      'passes.test.js': PASSES,
      'fails.test.js': `${PASSES} test('three', () => { throw new Error('wrong') })`,
      'skips.test.js': `${PASSES} test.skip('three', () => {})`,
      'hook.test.js': `describe('suite', () => { ${PASSES} afterAll(() => { throw new Error('in a hook') }) })`,
      'broken.test.js': `throw new Error('on import')`,
      'empty.test.js': '',
      'unhandled.test.js': `test('one', async () => { Promise.reject(new Error('lost')); await new Promise(setImmediate) })`,
    }),
  ).toEqual({
    'passes.test.js': 2,
    'fails.test.js': 'three: wrong',
    'skips.test.js': 'skipped, which is a failure: three',
    'hook.test.js': 'in a hook',
    'broken.test.js': 'on import',
    'empty.test.js': expect.stringContaining('No test suite'),
    'unhandled.test.js': 'an error outside of a test: lost',
  })
})

test('a file that has passed is in the record if Vitest is killed during the next one', () => {
  const kills = `test('one', () => { process.kill(process.ppid, 'SIGKILL'); process.kill(process.pid, 'SIGKILL') })`
  expect(recorded({ 'first.test.js': PASSES.padEnd(1_000), 'second.test.js': kills })).toEqual({ 'first.test.js': 2 })
})
