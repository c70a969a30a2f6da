import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { AREAS, areaOf, areasOfTest } from '../../../scripts/ci/areas.ts'
import { PROOFS } from '../../../scripts/ci/select.ts'

test.for([
  ['mongodb', 'test/tools/cli/doctor-mongodb.release.test.ts'],
  ['mongodb', 'src/domain/job/start/start.ts test/adapters/stores/mongodb/job/once.heavy.test.ts'],
  ['kafka', 'test/domain/outbox/debezium.release.test.ts'],
  ['checkout', 'examples/starters/checkout/shop.ts'],
  ['drill', 'examples/zoo/a.drill.ts'],
  ['docs', 'docs/guides/mongodb.md'],
  ['mutants', 'scripts/mutants/mongodb.ts'],
  ['core', 'src/shared/errors.ts'],
  ['core', 'test/a-new-folder/new.release.test.ts'],
] as const)('the area %s has %s', ([area, paths]) => {
  expect(areaOf(...paths.split(' '))).toBe(area)
})

test('a test that uses the shared MongoDB is in that area too', () => {
  expect(areasOfTest('test/admin/acts.test.ts', 'mongoHarness(sharedMongo)')).toEqual(['core', 'mongodb'])
})

test('the steps name only areas that exist, and the documents name each', () => {
  expect(AREAS).toEqual(expect.arrayContaining(PROOFS.flatMap(({ areas }) => areas)))
  const text = readFileSync('scripts/README.md', 'utf8')
  expect(AREAS.filter((area) => !text.includes(`\`${area}\``))).toEqual([])
})
