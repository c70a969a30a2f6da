/** Checks of the rule that a case passes, fails or is skipped by name. */
import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { brokerClaims } from '../../../tools/conformance/broker/index.ts'
import { pinnedSkips } from './skips.ts'
import { storeCases } from './store-cases.ts'

const names = [...storeCases, ...brokerClaims].map(({ name }) => name)

const QUIET_EXITS = [
  /\breturn( undefined| void .*)?( \/\/.*)?$/,
  // A call that may not happen, and whose result is not asserted.
  /^(?!\s*assert).*\?\.\(/,
  // A branch on a member that does not skip.
  /\bif \(!?([\w.]+\.)?(store|operations|jobs|inbox|outbox|progress|repairs|eraser|broker|source|subscription)(\??\.\w+)?( [!=]== undefined)?\)(?! skip\()/,
]

const isQuietExit = (line: string) => !/^\s*(\/\/|\/?\*)/.test(line) && QUIET_EXITS.some((exit) => exit.test(line))

test('no case returns early or branches on a member: it uses `requires` or `skip`', () => {
  const folder = 'tools/conformance'
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((file) =>
    /(\.cases|-setup)\.ts$/.test(file),
  )
  const lines = files.flatMap((file) =>
    readFileSync(`${folder}/${file}`, 'utf8')
      .split('\n')
      .map((line) => ({ file, line })),
  )
  expect(lines).not.toEqual([])
  expect(lines.filter(({ line }) => isQuietExit(line))).toEqual([])
})

test.each([
  'if (idsOf(claimed).includes(id)) return',
  'if (open.keepResults === undefined) return void (await open.rollback())',
  'await jobs.settlePrefetched?.([])',
  'if (repairs !== undefined) {',
  'if (opened.store.repairs) {',
])('the check finds `%s`', (line) => {
  expect(isQuietExit(line)).toBe(true)
})

test('each case has a name of its own', () => {
  expect(names.filter((name, index) => names.indexOf(name) !== index)).toEqual([])
})

test('each pinned skip names a case', () => {
  const lists = readdirSync(new URL('skips', import.meta.url)).map((file) => file.replace('.txt', ''))
  const pinned = [...pinnedSkips(lists).keys()].map((name) => name.replace(/ \[.*\]$/, ''))
  expect(pinned.filter((name) => !names.includes(name))).toEqual([])
})
