/** The forms of the module systems check that need further packages. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

async function check(flag: string): Promise<string> {
  const args = ['--import', 'tsx', 'scripts/check/module-systems.ts', flag]
  return (await promisify(execFile)(process.execPath, args)).stdout
}

test('the last commit, installed from its git URL, migrates a database and runs an application', async () => {
  expect(await check('--git')).toContain('the package works with a git URL')
})

test('the tarball works with Jest, Rollup, NestJS 10 and webpack', async () => {
  expect(await check('--others')).toMatch(/the package works with jest, .*rollup, NestJS 10 .*webpack/)
})
