import { existsSync } from 'node:fs'
import { expect, test } from 'vitest'
import { AREAS } from '../../../scripts/ci/areas.ts'
import { LONGEST } from '../../../scripts/ci/longest-first.ts'
import { PROOFS, type Selection, stepsOf } from '../../../scripts/ci/select.ts'
import { PARTS } from '../../../scripts/versions/parts.ts'

const MUTANT = { id: 'm', file: 'src/kafka/a.ts', find: 'a', replace: 'b', test: { file: 'test/a.test.ts', name: 'a' } }
const steps = (selection: Partial<Selection>) =>
  stepsOf({ areas: AREAS, isAll: false, releaseTests: [LONGEST], mutants: [MUTANT], ...selection })
const names = (selection: Partial<Selection>) => steps(selection).map(({ name }) => name)

test('other versions get only their usual parts, and with --all every part', () => {
  expect(names({ areas: ['versions'] })).toEqual(['versions oldest', 'versions previous'])
  expect(names({ areas: ['versions'], isAll: true })).toHaveLength(Object.keys(PARTS).length)
})

test('a pass with fewer windows does not count for --all', () => {
  const [usual, all] = [false, true].map((isAll) => steps({ areas: ['checkout'], isAll })[0])
  expect([usual?.env, all?.env]).toEqual([{}, { CHECKOUT_WINDOWS: 'all', SEEDED_CASES: 'all' }])
  expect(usual?.name).not.toBe(all?.name)
})

test('an area has its own steps and mutants, and `mutants` has the mutants alone', () => {
  expect(names({ areas: ['kafka'] })).toEqual(['soak --broker kafka --kills 100', 'mutants'])
  expect(names({ areas: ['aws'] })).toEqual(['soak --broker sqs --kills 30'])
  expect(names({ areas: ['aws'], isAll: true })).toEqual(['soak --broker sqs --kills 100'])
  const [only, ...others] = steps({ areas: ['mutants'] })
  expect(others).toEqual([])
  expect(only?.command(only.units.map(({ name }) => name)).slice(-2)).toEqual(['--only', 'm'])
})

test.for([
  ['src/shared/errors.ts', ['soak --kills 300', 'soak --failovers 30', 'windows']],
  ['src/kafka/a.ts', ['soak --broker kafka --kills 100', 'mutants']],
  ['scripts/windows/main.ts', ['windows', 'drill:zoo --untimed']],
  ['examples/starters/checkout/shop.ts', ['release tests']],
  [LONGEST, ['release tests']],
  ['test/adapters/stores/mongodb/atlas.release.test.ts', []],
  ['test/released/3ea1344/data/mongodb.jsonl', []],
  ['CHANGELOG.md', []],
] as const)('a change of %s repeats %j', ([path, repeated]) => {
  const all = steps({ areas: AREAS.filter((area) => area !== 'versions') })
  expect(all.filter(({ units }) => units.some((unit) => unit.dependsOn(path))).map(({ name }) => name)).toEqual(
    repeated,
  )
})

test('a frozen release repeats the tests of releases in every area', () => {
  const [step] = steps({ releaseTests: ['test/released/mongodb-hot-document.release.test.ts'] })
  expect(step?.units.map((unit) => unit.dependsOn('test/released/3ea1344/data/rows.sql'))).toEqual([true])
})

test('the folder of each command exists', () => {
  expect(PROOFS.filter(({ folder }) => !existsSync(folder))).toEqual([])
})
