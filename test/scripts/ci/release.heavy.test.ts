import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const RELEASE = fileURLToPath(new URL('../../../scripts/ci/release.ts', import.meta.url))

const dryRun = (...args: readonly string[]) =>
  spawnSync(process.execPath, ['--import=tsx', RELEASE, '--dry-run', ...args], { encoding: 'utf8' })

test('an area has its release tests and its mutants, unless --no-mutants is given', () => {
  const stepsWith = (...flags: readonly string[]) => dryRun('probe', '--all', ...flags).stdout.match(/(?<=^== ).*/gm)
  expect(stepsWith()).toEqual(['release tests with every window', 'mutants'])
  expect(stepsWith('--no-mutants')).toEqual(['release tests with every window'])
})

test('an unknown area is refused', () => {
  expect(dryRun('mongo')).toMatchObject({ status: 2, stderr: expect.stringContaining('no such area: mongo') })
})
