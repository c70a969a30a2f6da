/** The lists of the zoo agree with its files. `npm run drill:zoo` drills them. */
import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { pairs } from '../../../examples/zoo/pairs.ts'
import { CAUSES } from '../../../tools/drill/advice/failure.ts'

const SHARED = new Set(['README.md', 'pairs.ts', 'plumbing.ts', 'broker.ts', 'redis.ts', 'mailbox.ts'])

test('zoo: pairs.ts lists every mistake, and each has a twin', () => {
  const files = readdirSync('examples/zoo').filter((file) => !SHARED.has(file))
  expect(pairs.flatMap(({ name }) => [`${name}.ts`, `${name}.fixed.ts`]).sort()).toEqual(files.sort())
})

test('zoo: the advice of each mistake is a cause that the drill can name', () => {
  expect(CAUSES).toEqual(expect.arrayContaining(pairs.map(({ advice }) => advice)))
  expect(pairs.filter(({ advice }) => advice === 'no-known-cause')).toEqual([])
})

test('zoo: its README counts the pairs, and has a row with the verdict and the twin of each', () => {
  const page = readFileSync('examples/zoo/README.md', 'utf8')
  const rows = [...page.matchAll(/^\| \[.+?\]\((.+?)\) \| .+? \| (.+?) \| \[.+\]\((.+?)\) \|$/gm)]
  expect(rows.map((row) => row.slice(1).join(' ')).sort()).toEqual(
    pairs.map(({ name, verdict }) => `${name}.ts ${verdict} ${name}.fixed.ts`).sort(),
  )
  expect(page).toContain(`\n${pairs.length} handlers `)
})
