/** CI runs only a sample of the mutants, so a stale one would otherwise fail long after the change that caused it. */
import { existsSync } from 'node:fs'
import { expect, test } from 'vitest'
import { mutants } from '../../../scripts/mutants/all.ts'
import { brokenFile, readSources } from '../../../scripts/mutants/locate.ts'
import { withoutTest } from '../../../scripts/mutants/unnamed.ts'

test('each mutant finds its text exactly once, and its test file exists', () => {
  const sources = readSources('.')
  const stale = mutants.flatMap((mutant) => {
    try {
      brokenFile(mutant, sources)
      return existsSync(mutant.test.file) ? [] : [`${mutant.id}: no test file`]
    } catch (error) {
      return [`${mutant.id}: ${String(error)}`]
    }
  })
  expect(stale).toEqual([])
})

const MUTANT = { file: 'src/a.ts', find: 'check(token, fence)', replace: 'check(token)' }
const broken = (files: Record<string, string>) => brokenFile(MUTANT, new Map(Object.entries(files)))

test('a mutant finds its text after new formatting', () => {
  const words = { file: 'src/a.sql', find: ' and job.fence = :fence', replace: '' }
  expect(brokenFile(words, new Map([['src/a.sql', 'true\n  and job.fence=:fence;']])).text).toBe('true\n  ;')
  expect(broken({ 'src/a.ts': 'ok = check(\n  token,\n  fence,\n)\n' }).text).toBe('ok = check(token)\n')
})

test('a mutant follows its text to another file, but prefers its own', () => {
  expect(broken({ 'src/b.ts': MUTANT.find })).toEqual({ file: 'src/b.ts', text: MUTANT.replace })
  expect(broken({ 'src/b.ts': MUTANT.find, 'src/a.ts': 'check( token, fence )' }).file).toBe('src/a.ts')
})

test('a mutant is stale if its text occurs twice, or only as part of another name', () => {
  expect(() => broken({ 'src/b.ts': MUTANT.find, 'src/c.ts': MUTANT.find })).toThrow('2 times in src/b.ts, src/c.ts')
  expect(() => broken({ 'src/a.ts': `${MUTANT.find}\n${MUTANT.find}` })).toThrow('2 times in src/a.ts')
  expect(() => broken({ 'src/b.ts': `re${MUTANT.find}` })).toThrow('neither in src/a.ts nor elsewhere')
})

test('a mutant is stale if it breaks a function in a migration', () => {
  const text = 'create function :schema.claim() as $f$ body $f$;\ncreate trigger wake;'
  const breaking = (file: string, find: string) => brokenFile({ file, find, replace: '' }, new Map([[file, text]])).file
  expect(() => breaking('sql/0001.sql', 'body')).toThrow('a source file replaces its function')
  expect(breaking('sql/0001.sql', 'wake')).toBe('sql/0001.sql')
  expect(breaking('src/job.functions.sql', 'body')).toBe('src/job.functions.sql')
})

test('a mutant has lost its test if the name is gone, or stands only in another file', () => {
  const naming = (file: string, name: string) => ({ ...MUTANT, id: `${file} ${name}`, test: { file, name } })
  const assertionResults = [{ status: 'passed', fullName: 'on postgres a late owner is fenced' }]
  const report = { testResults: [{ name: '/clone/test/a.test.ts', status: 'passed', assertionResults }] }
  const lost = [naming('test/a.test.ts', 'is refused'), naming('test/b.test.ts', 'is fenced')]
  expect(withoutTest([naming('test/a.test.ts', 'is fenced'), ...lost], [report])).toEqual(lost)
})
