/** The long form of the package check. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

test('attw accepts the tarball, and its types compile with each compiler in each resolution', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, ['scripts/check/package.ts', '--all'])
  expect(stdout).toContain('attw has no complaint')
})
