/** The folder of reports: its names, and what it replaces. */
import { copyFileSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join, resolve } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { writeReports } from '../../../tools/drill/report/files.ts'
import { begun } from './results.ts'

let folder: string
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'reports-'))
})
afterEach(() => rmSync(folder, { recursive: true }))

const files = (): readonly string[] => readdirSync(folder).toSorted()
const written = (name: string, file = 'orders.drill.ts'): string =>
  basename(writeReports(begun({ name, path: resolve(file) }).result(), folder).html)

test('reports: a new folder ignores itself, and a name cannot lead out of it', () => {
  expect(written('../../Orders: "v2"/*')).toBe('Orders-v2.html')
  expect(files()).toEqual(['.gitignore', 'Orders-v2.html', 'Orders-v2.json', 'Orders-v2.xml'])
  expect(readFileSync(join(folder, '.gitignore'), 'utf8')).toBe('*\n')
  expect(written('..')).toBe('drill.html')
  expect(written('注文'.repeat(200))).toBe(`${'注文'.repeat(25)}.html`)
})

test('reports: two drill files with one name keep their own reports', () => {
  const names = ['a/x.ts', 'b/x.ts', 'a/x.ts', 'b/x.ts'].map((file) => written('x', file))
  expect(names).toEqual(['x.html', expect.stringMatching(/^x-\w{8}\.html$/), 'x.html', names[1]])
})

test('reports: files of the user are neither replaced, removed nor hidden from git', () => {
  writeFileSync(join(folder, 'package.json'), '{}')
  const stem = written('package').replace('.html', '')
  copyFileSync(join(folder, `${stem}.json`), join(folder, 'a-release.json'))
  written('renamed')
  expect(files()).toEqual(['a-release.json', 'package.json', 'renamed.html', 'renamed.json', 'renamed.xml'])
  expect(readFileSync(join(folder, 'package.json'), 'utf8')).toBe('{}')
})

test('R48: an error before the name of a drill is known replaces the reports under that name', () => {
  written('checkout')
  const broken = begun()
  broken.learn({ codeHash: '' })
  broken.fail(new Error('it cannot be compiled'))
  writeReports(broken.result(), folder)
  expect(files()).toEqual(['.gitignore', 'checkout.html', 'checkout.json', 'checkout.xml'])
  for (const name of files().slice(1)) expect(readFileSync(join(folder, name), 'utf8')).toContain('cannot be compiled')
  expect(written('checkout')).toBe('checkout.html')
})
