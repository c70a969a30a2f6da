import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

test('the last commit, installed from its git URL, migrates a database and runs an application', async () => {
  const check = ['--import', 'tsx', 'scripts/check/module-systems.ts', '--git']
  const { stdout } = await promisify(execFile)(process.execPath, check)
  expect(stdout).toContain('the package works with a git URL')
})
