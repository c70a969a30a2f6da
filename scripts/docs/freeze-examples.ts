/**
 * `npm run build && npx tsx scripts/docs/freeze-examples.ts`: keeps the documented programs and the surface of this commit.
 *
 * Run it at each release, on the released commit. The tests in test/released hold every later version to what it writes
 * into `test/released/COMMIT`. ./freeze-data.ts does the same for stored data.
 *
 * - `run`: the programs in examples/snippets. `examples`: those of examples/frameworks.
 * - `starters`, `drills`: the starters, and the drills of the checkout.
 * - `projects`: the rest of examples/ without the zoo. `test`: the files of test/ that these import.
 * - `types`: the blocks of pages that no file holds. `docstrings`: the examples of docstrings.
 * - `surface`: exported names, members, commands and flags (./surface.ts).
 */
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { writeDocstringExamples } from './docstrings.ts'
import { writeExamples } from './examples.ts'
import { writeSurface } from './surface.ts'

const git = (...words: string[]): string => execFileSync('git', words, { encoding: 'utf8' }).trim()
const folder = join('test/released', git('rev-parse', '--short=7', 'HEAD'))

for (const part of ['run', 'starters', 'drills', 'examples', 'projects', 'test', 'surface']) {
  rmSync(join(folder, part), { recursive: true, force: true })
}
const blocks = [...writeExamples(join(folder, 'types')), ...writeDocstringExamples(join(folder, 'docstrings'))]
const files = git('ls-files', 'examples', ':!examples/zoo', ':!*.md', ':!examples/starters/*/package.json').split('\n')
for (const file of files) {
  cpSync(file, join(folder, placeOf(file.slice('examples/'.length))))
  for (const [, imported = ''] of readFileSync(file, 'utf8').matchAll(/ from '(?:\.\.\/)+(test\/[^']+)'/g)) {
    cpSync(imported, join(folder, imported))
  }
}
mkdirSync(join(folder, 'surface'))
await writeSurface('.', join(folder, 'surface'))
console.log(
  `${folder}: ${blocks.length} programs of pages and docstrings, ${files.length} files of examples, and the surface`,
)

function placeOf(path: string): string {
  if (/^snippets\/[^/]+\.(mjs|ts)$/.test(path)) return path.replace('snippets', 'run')
  if (path.startsWith('frameworks/')) return path.replace('frameworks', 'examples')
  // Vitest would collect a file with the ending .test.ts, but these are written for node:test.
  const renamed = path.replace(/\.test\.ts$/, '.suite.ts')
  // Snippets and drills import from the checkout.
  return /^(starters|drills\/checkout)\//.test(path) ? renamed : join('projects', renamed)
}
