import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { PARTS } from '../../../scripts/versions/parts.ts'

const dryRun = (...args: readonly string[]) =>
  spawnSync('bash', ['.ci/release', '--dry-run', ...args], { encoding: 'utf8' })
const stepsWith = (...args: readonly string[]) => dryRun(...args).stdout.match(/(?<=^== )[\w-]+/gm) ?? []

test('named steps run alone, and the others are listed as left out', () => {
  expect(stepsWith('zoo', 'tests')).toEqual(['tests', 'zoo'])
  expect(dryRun('zoo', 'tests').stdout).toMatch(/^left out: versions-oldest, .*, mutants$/m)
  expect(dryRun().stdout).not.toContain('left out')
})

test('--from resumes at a step, and --no-mutants leaves out the mutants', () => {
  expect(stepsWith('--from', 'zoo')).toEqual(['zoo', 'mutants'])
  expect(stepsWith('--from', 'zoo', '--no-mutants')).toEqual(['zoo'])
})

test('other versions get only their usual parts, and with --all every part', () => {
  const partsWith = (...args: readonly string[]) => stepsWith(...args).filter((name) => name.startsWith('versions-'))
  expect(partsWith()).toEqual(['versions-oldest', 'versions-previous'])
  expect(partsWith('--all')).toHaveLength(Object.keys(PARTS).length)
})

test.for([
  [['mongo'], 'no such step: mongo'],
  [['--from', 'mongo'], 'no such step: mongo'],
  [['mutants', '--no-mutants'], 'these arguments leave no step'],
] as const)('the arguments %j are refused', ([args, message]) => {
  expect(dryRun(...args)).toMatchObject({ status: 2, stderr: expect.stringContaining(message) })
})
