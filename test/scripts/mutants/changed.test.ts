import { expect, test } from 'vitest'
import { changedMutants } from '../../../scripts/mutants/changed.ts'
import type { Mutant } from '../../../scripts/mutants/mutant.ts'
import { Repository } from '../ci/repository.ts'

const mutant = (id: string): Mutant => ({
  id,
  file: `src/${id}.ts`,
  find: `text_${id}`,
  replace: '',
  test: { file: `test/${id}.test.ts`, name: id },
})
const OLD = ['same', 'source', 'test', 'definition', 'moved'].map(mutant)

const open = () =>
  new Repository({
    'scripts/mutants/all.ts': `export const mutants = ${JSON.stringify(OLD)}`,
    ...Object.fromEntries(OLD.flatMap(({ file, find, test }) => [file, test.file].map((path) => [path, find]))),
    'src/moved.ts': '',
    'tools/elsewhere.ts': 'text_moved',
    'sql/0001.sql': '',
  })

test('a mutant is due if it is new, or if its definition, its test or the file with its text has changed', async () => {
  const repository = open()
  expect(await changedMutants(repository.root, OLD, 'HEAD')).toEqual([])
  repository.write({ 'src/source.ts': 'text_source;', 'src/unrelated.ts': '' })
  repository.commit()
  repository.write({ 'test/test.test.ts': '', 'tools/elsewhere.ts': 'text_moved;' })
  const edited = OLD.map((one) => (one.id === 'definition' ? { ...one, replace: 'other' } : one))
  const due = await changedMutants(repository.root, [...edited, { ...mutant('same'), id: 'new' }], 'HEAD~')
  expect(due?.map(({ id }) => id)).toEqual(['source', 'test', 'definition', 'moved', 'new'])
})

test('the due mutants are unknown in a clone that lacks the commit', async () => {
  expect(await changedMutants(open().root, OLD, '1'.repeat(40))).toBeUndefined()
})
