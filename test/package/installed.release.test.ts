/** The forms of the module systems check that need further packages. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

async function check(flag: string): Promise<string> {
  // It installs packages, and the tests run without the certificates that the registry may need.
  const env = { ...process.env, NODE_EXTRA_CA_CERTS: process.env['EO_INSTALL_CA_CERTS'] }
  return (await promisify(execFile)(process.execPath, ['scripts/check/module-systems.ts', flag], { env })).stdout
}

test('the last commit, installed from its git URL, migrates a database and runs an application', async () => {
  expect(await check('--git')).toContain('the package works with a git URL')
})

test('the tarball works with Jest, Rollup, NestJS 10 and webpack', async () => {
  expect(await check('--others')).toMatch(/the package works with jest, .*rollup, NestJS 10 .*webpack/)
})
